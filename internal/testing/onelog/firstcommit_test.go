//go:build scenarios

package onelog

import (
	"context"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
	"github.com/twmb/franz-go/pkg/kadm"
)

// These tests are about partitions that have no committed offset, while others have.

func rowOf(_, row event) event { return row }

func TestRestartLoadsOnlyThePartitionsOfTheFirstStart(t *testing.T) {
	declare := ordered(func(b *topology.Builder) {
		numbers(rekeyed(b).JoinTable(b.Table("rows", rows.LoadFirst().Repartitioned(), few), rowOf))
	})
	inWorld(t, 2, func(w *world) {
		old, moved := keyIn("old", 1, 4), keyIn("moved", 2, 4)
		w.send(rows, event{ID: moved, N: 1})
		r := w.start(kolk.Config{}, declare)
		w.Wait(2 * second)
		w.OK(r.Stop())
		// As if the task of this partition had not reached its first commit.
		_, err := w.Admin.DeleteOffsets(w.T.Context(), "app", kadm.TopicsSet{"rows": {1: {}}})
		w.OK(err)
		w.growTopics(4, "rows")
		for _, key := range []string{old, moved} {
			w.SendAtOnce(record(in, event{ID: "o", Ref: key, At: w.at(second)}),
				record(rows, event{ID: key, N: 2, At: w.at(2 * second)}))
		}
		w.start(kolk.Config{}, declare)
		w.Wait(2 * second)
		w.expect(old+"=2", moved+"=1")
	})
}

// slowInit delays the first commit of its task.
type slowInit struct{ takes time.Duration }

func (p slowInit) Init(*processor.Context[string, event]) error {
	<-time.After(p.takes)
	return nil
}

func (slowInit) Process(*processor.Context[string, event], processor.Record[string, event]) error {
	return nil
}

func TestCatchUpReadsATableWhoseTasksHaveNeverCommitted(t *testing.T) {
	for name, c := range map[string]struct {
		prices    topic
		isOrdered bool
		want      string
	}{
		"Ordered":            {rows, true, "tea=1"},
		"LoadFirst":          {rows.LoadFirst(), false, "tea=2"},
		"LoadFirst, ordered": {topology.JSONTopic[event]("rows").LoadFirst(), true, "tea=2"},
	} {
		opensIn := func(d time.Duration) job {
			return func(b *topology.Builder) {
				if c.isOrdered {
					apptest.Strict(b)
				}
				priced := rekeyed(b).JoinTable(b.Table("rows", c.prices, few), rowOf)
				priced.Process("slow", func() slowInit { return slowInit{d} })
				numbers(priced)
			}
		}
		t.Run(name, func(t *testing.T) {
			inWorld(t, 1, func(w *world) {
				w.send(rows, event{ID: "tea", N: 1, At: w.at(-3 * hour)}, event{ID: "tea", N: 2, At: w.at(-hour)})
				w.send(in, event{ID: "o", Ref: "tea", At: w.at(-2 * hour)})
				r := w.Start(builder(opensIn(5*second)), w.Config("app"))
				w.Wait(3 * second)
				w.OK(r.Stop())
				w.eachOffset("app", func(o kadm.Offset, _ meta.Meta) {
					if o.Topic != "in" || o.At != 1 {
						w.T.Fatalf("%s is committed at %d; want only the order", o.Topic, o.At)
					}
				})
				w.verb(0, opensIn(0), "savepoint catch-up --execute")
				w.start(kolk.Config{}, opensIn(0))
				w.Wait(2 * second)
				w.expect(c.want)
			})
		})
	}
}

// The first build stops with a call in flight. In the second, another task has that call.
func TestWindowWaitsForACallThatADeployHasMoved(t *testing.T) {
	counting := func(isFirst bool) job {
		call := func(ctx context.Context, _ string, e event) (event, error) {
			if isFirst && e.Kind == "slow" {
				<-ctx.Done()
			}
			return e, ctx.Err()
		}
		return func(b *topology.Builder) {
			s := b.Stream(in)
			if !isFirst {
				s = s.Repartition("moved")
			}
			s.Process("slow", func() slowInit { return slowInit{5 * second} })
			s = s.LookUpAsync("call", topology.Calls{AtOnce: 1, Timeout: minute}, call)
			finals(s.SelectKey(byRef).Repartition("by-ref").GroupByKey().Windowed(window.Tumbling(minute)).Count("n"))
		}
	}
	inWorld(t, 2, func(w *world) {
		events := []event{
			{ID: keyIn("k", 0, 2), Ref: "tea", At: w.at(-hour), Kind: "slow"},
			{ID: keyIn("k", 1, 2), Ref: "tea", At: w.at(-hour)},
			{ID: keyIn("k", 1, 2), Ref: "tea", At: w.at(-hour / 2)},
		}
		w.send(in, events...)
		r := w.start(kolk.Config{}, counting(true))
		w.Wait(2 * second)
		w.OK(r.Stop())
		w.start(kolk.Config{}, counting(false))
		w.Wait(5 * second)
		w.expect(batchFinals(events[:2], minute)...)
	})
}
