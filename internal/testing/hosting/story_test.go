//go:build scenarios

package hosting

import (
	"errors"
	"maps"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/commandtest"
	"github.com/kolkstreams/kolk/internal/testing/tier"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// The cells of the table in docs/requirements.md.
const (
	works    = "works"
	noticed  = "notice"
	refused  = "refused"
	notTried = ""
)

// Without the request, kolk cannot raise the limit. It needs no higher one for records of today.
func TestStartDoesNotNeedToRaiseALimitOfTimestamps(t *testing.T) {
	onProfile(t, apptest.WarpStream, 1, func(w *rented) {
		w.DefaultTopicSetting("message.timestamp.after.max.ms", "3600000")
		w.declare = countEvents
		w.start(w.config()).Ready()
		w.send(1, 1)
		w.expect("start", "totals")
	})
}

// Each profile must have the results that its row in the manual names.
func TestHostedServices(t *testing.T) {
	page, err := os.ReadFile("../../../docs/requirements.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range tier.Pick([]apptest.Profile{apptest.MSKServerless, apptest.EventHubs}, apptest.Profiles) {
		t.Run(p.Name, func(t *testing.T) {
			t.Parallel()
			cells := []string{notTried, notTried, notTried, notTried, notTried}
			onProfile(t, p, 2, func(w *rented) { cells[0], cells[1] = w.story() })
			if cells[0] == works {
				onProfile(t, p, 1, func(w *rented) { cells[2] = w.tryWindow() })
				onProfile(t, p, 1, func(w *rented) { cells[3] = w.tryVersions(0) })
			}
			if cells[3] == works || cells[3] == noticed {
				onProfile(t, p, 1, func(w *rented) { cells[4] = w.tryVersions(threeDays) })
			}
			_, row, _ := strings.Cut(string(page), "\n| "+p.Name+" |")
			row, _, _ = strings.Cut(row, "\n")
			want := strings.Join(strings.Fields("| "+strings.Join(cells, " | ")+" |"), " ")
			if !strings.HasSuffix(row, want) {
				t.Errorf("the results are %s, and docs/requirements.md has: %s", want, row)
			}
		})
	}
}

// story returns its result, and whether the repartition topic was purged.
func (w *rented) story() (result, purge string) {
	const keys = 12
	hasAdded := false
	w.declare = func(b *topology.Builder) {
		events := b.Stream(textTopic("events")).Repartition("again")
		countInto("totals", events)
		events.GroupByKey().Windowed(window.Tumbling(time.Minute).Grace(time.Minute)).Count("minutes")
		if hasAdded {
			countInto("added", events)
		}
	}
	count := func(step string, topics ...string) {
		w.T.Helper()
		w.send(keys, 1)
		w.expect(step, append(topics, "totals")...)
	}

	for range 3 {
		w.send(keys, 60_000) // more than one request may have
	}
	c := w.config()
	first := w.start(c)
	if err := first.Started(); err != nil {
		return w.refusal(err, "cannot be created", "cleanup.policy=compact"), notTried
	}
	count("start")

	w.send(keys, 1)
	first.Cable.Unplug()
	_ = first.Stop() // it cannot commit
	first = w.start(c).Ready()
	count("kill")

	w.OK(first.Stop())
	first = w.start(w.config()).Ready()
	count("restore")

	second := w.start(w.config()).Ready()
	if !w.Until(time.Minute, func() bool { return len(second.App.Health().Tasks) == 2 }) {
		w.T.Fatalf("the second instance has not got two of four tasks: %+v", second.App.Health())
	}
	count("scale out")

	w.run("pause --execute")
	before := maps.Clone(w.sent)
	w.send(keys, 1)
	w.Wait(5 * time.Second)
	w.Same("during the pause", w.Counts("totals"), before)
	w.run("resume --execute")
	w.expect("resume", "totals")

	w.OK(errors.Join(first.Stop(), second.Stop()))
	hasAdded = true
	first = w.start(w.config()).Ready()
	w.run("backfill added --no-save --execute")
	count("backfill", "added")

	dir := w.T.TempDir()
	w.run("savepoint create --execute", dir)
	count("after the savepoint", "added")
	w.OK(first.Stop())
	w.run("savepoint restore --replace --execute", dir)
	w.start(w.config()).Ready()
	count("savepoint", "added")

	w.Wait(time.Minute)
	if w.Fake.PartitionInfo("app-again-repartition", 0).LogStartOffset == 0 {
		return works, "no"
	}
	return works, "yes"
}

// refusal checks that an error is about a topic, and names a cause.
func (w *rented) refusal(err error, cause ...string) string {
	w.T.Helper()
	if _, ok := errors.AsType[*kolk.TopicError](err); !ok {
		w.T.Errorf("got no TopicError, but %v", err)
	}
	commandtest.Words(w.T, err.Error()).Says(cause...)
	return refused
}

const threeDays = 72 * time.Hour

func (w *rented) tryWindow() string {
	w.declare = func(b *topology.Builder) {
		events := b.Stream(textTopic("dated"))
		events.GroupByKey().Windowed(window.Tumbling(time.Minute).Grace(time.Minute)).Count("minutes")
		countInto("totals", events)
	}
	return w.tryRecord(threeDays, "retention.ms")
}

func (w *rented) tryVersions(age time.Duration) string {
	w.declare = func(b *topology.Builder) {
		rows := b.VersionedTable("rows", topology.NewTopic("dated", serde.String(), serde.String()), few, time.Hour)
		countInto("totals", rows.Stream())
	}
	return w.tryRecord(age, "min.compaction.lag.ms")
}

// tryRecord has a record of some age counted. An error or a notice must name the setting.
func (w *rented) tryRecord(age time.Duration, setting string) string {
	w.Create("dated", 1, "message.timestamp.type", "CreateTime", "retention.ms", "-1")
	w.SendN(1, func(int) *kgo.Record {
		return &kgo.Record{Topic: "dated", Key: []byte("k"), Value: []byte("x"), Timestamp: time.Now().Add(-age)}
	})
	w.sent["k"]++
	instance := w.start(w.config())
	for range 60 {
		w.Wait(5 * time.Second)
		if instance.App.Health().State == kolk.Failed {
			return w.refusal(instance.Stop(), setting)
		}
		if len(w.Counts("totals")) > 0 {
			break
		}
	}
	w.expect("a record of the age "+age.String(), "totals")
	health := instance.App.Health()
	if health.Degraded() {
		w.T.Errorf("a right program has warnings: %v", health.Notices)
	}
	for _, n := range health.AllNotices {
		if n.Kind == "lost-versions" {
			w.run("status").Says(setting) // and exits with 0
			return noticed
		}
	}
	return works
}
