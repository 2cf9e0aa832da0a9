//go:build scenarios

package hosting

import (
	"os"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/topology"
)

func countEvents(b *topology.Builder) { countInto("totals", b.Stream(textTopic("events"))) }

func TestRestartKeepsItsDiskWithoutTopicIDs(t *testing.T) {
	onProfile(t, apptest.Redpanda24, 1, func(w *rented) {
		w.declare = countEvents
		c := w.config()
		instance := w.start(c)
		w.send(2, 1)
		w.expect("start", "totals")
		replays := w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Fetch}, Observe: true, Count: -1,
			When: func(req kmsg.Request) bool {
				return slices.ContainsFunc(req.(*kmsg.FetchRequest).Topics, func(t kmsg.FetchRequestTopic) bool {
					return t.Topic == "app-totals-changelog" && t.Partitions[0].FetchOffset == 0
				})
			}})
		for _, isEmpty := range []bool{false, true} {
			w.OK(instance.Stop())
			if isEmpty {
				c = w.config()
			}
			instance = w.start(c)
			w.send(2, 1)
			w.expect("restart", "totals")
			if n := replays.Hits(); (n > 0) != isEmpty {
				w.T.Errorf("the changelog was read from its start %d times; the disk was empty: %v", n, isEmpty)
			}
		}
	})
}

func TestCommandsThatRecreateChangelogsSayWhatOldDisksDo(t *testing.T) {
	const comesBack, isSetAside = "or their old state comes back: these brokers have no topic ids", "sets their stores aside"
	for _, test := range []struct {
		profile     apptest.Profile
		says, lacks string
	}{{apptest.Redpanda24, comesBack, isSetAside}, {apptest.Redpanda25, isSetAside, comesBack}} {
		onProfile(t, test.profile, 1, func(w *rented) {
			w.declare = countEvents
			c, dir, lacksIDs := w.config(), w.T.TempDir(), test.says == comesBack
			startAndCount := func(step string) {
				if lacksIDs {
					w.OK(os.RemoveAll(c.StateDir))
				}
				instance := w.start(c)
				w.send(2, 1)
				w.expect(step, "totals")
				w.OK(instance.Stop())
			}
			startAndCount("start")
			w.run("savepoint create --execute", dir)
			for _, command := range []struct{ line, done string }{
				{"reset", "app is reset."}, {"savepoint restore --replace " + dir, "app is restored."},
			} {
				plan, result := w.run(command.line).Lacks(test.lacks), w.run(command.line+" --output json").Lacks(test.lacks)
				done := w.run(command.line+" --execute").Says(command.done, test.says).Lacks(test.lacks)
				if lacksIDs {
					plan.Says(comesBack)
					result.Says(comesBack)
					done.Says(command.done + " Delete all its state directories before the next start")
				}
				startAndCount(command.line)
			}
		})
	}
}
