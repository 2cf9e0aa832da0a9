//go:build scenarios

package onelog

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

func final(s topology.WindowStream[string, int64]) {
	s.ByKey(func(_ window.Key[string], n int64) string { return text(n) }).To(out)
}

func aSecondEarlier(r processor.Record[string, event]) processor.Record[string, event] {
	r.Time = r.Time.Add(-second)
	return r
}

// The task of a count may get a record long before its clock has come to the record's place.
func TestRecordPastItsGracePeriodIsLateAtAnySpeed(t *testing.T) {
	tumbling, hopping := window.Tumbling(minute).Grace(minute), window.Hopping(2*minute, minute).Grace(minute)
	for _, c := range []struct {
		name  string
		count func(stream)
		want  []string // one for each window that the old record misses
	}{
		{"tumbling", func(s stream) { final(s.GroupBy(byRef).Windowed(tumbling).Count("n").Final()) }, []string{"a=10"}},
		{"hopping", func(s stream) { final(s.GroupBy(byRef).Windowed(hopping).Count("n").Final()) },
			[]string{"a=10", "a=10"}},
		{"two topics", func(s stream) {
			final(repartitionedByRef(s).GroupBy(byRef).Windowed(tumbling).Count("n").Final())
		}, []string{"a=10"}},
		{"hot keys", func(s stream) {
			final(repartitionedByRef(s).GroupBy(byRef, topology.HotKeys()).Windowed(tumbling).Count("n").Final())
		}, []string{"a=10"}},
		{"earlier times in another branch", func(s stream) {
			s.MapRecord(aSecondEarlier).To(other)
			final(s.GroupBy(byRef).Windowed(tumbling).Count("n").Final())
		}, []string{"a=10"}},
		{"distinct", func(s stream) {
			id := func(e event) string { return e.ID }
			final(s.GroupBy(byRef).Windowed(tumbling).CountDistinct("n", id).Final())
		}, []string{"a=10"}},
		{"slices", func(s stream) { final(s.GroupBy(byRef).Sliced(hopping).Count("n").Final()) }, []string{"a=10", "a=10"}},
		{"sessions", func(s stream) {
			final(s.GroupBy(byRef).Sessions(window.Sessions(minute).Grace(minute)).Count("n").Final())
		}, []string{"a=10"}},
		{"sliding", func(s stream) {
			final(s.GroupBy(byRef).Windowed(window.Sliding(minute).Grace(minute)).Count("n").Final().
				Filter(func(_ window.Key[string], n int64) bool { return n >= 10 }))
		}, []string{"a=10"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			top := build(t, ordered(func(b *topology.Builder) { c.count(b.Stream(in)) }))
			for seed := range uint64(10) {
				got, late := resultsWithAnOldRecord(withSpeeds(t, top, seed))
				if d := differences(got, c.want); d != "" || late != len(c.want) {
					t.Errorf("seed %d: %d records are late; %s", seed, late, d)
				}
			}
		})
	}
}

// The reader then finds a cursor, and keeps the queue of a sorted topic.
func TestRecordPastItsGracePeriodIsLateAfterADeployEndsTheSorting(t *testing.T) {
	counting := func(isSorted bool) *topology.Topology {
		return build(t, ordered(func(b *topology.Builder) {
			s := repartitionedByRef(b.Stream(in))
			if isSorted {
				s.To(other)
			}
			final(s.GroupByKey().Windowed(window.Tumbling(minute).Grace(minute)).Count("n").Final())
		}))
	}
	for seed := range uint64(10) {
		d := withSpeeds(t, counting(true), seed)
		d.Input(in).SendAt(d.At(0), "first", event{ID: "first", Ref: "a", At: d.At(0)})
		d.CatchUp()
		if err := d.Upgrade(counting(false)); err != nil {
			t.Fatal(err)
		}
		if got, late := resultsWithAnOldRecord(d); !slices.Equal(got, []string{"a=11"}) || late != 1 {
			t.Errorf("seed %d: got %q, and %d late records", seed, got, late)
		}
	}
}

func withSpeeds(t *testing.T, top *topology.Topology, seed uint64) *topologytest.Driver {
	return topologytest.New(t, top, topologytest.Partitions(3), topologytest.RandomSpeeds(seed))
}

// Such records are far behind their places, although their producer has sent them in time.
func TestRecordsThatOperatorsDelayAreNotLate(t *testing.T) {
	ask := func(s stream) stream {
		return s.LookUpAsync("ask", topology.Calls{AtOnce: 50, Timeout: hour},
			func(_ context.Context, _ string, e event) (event, error) { return e, nil })
	}
	for name, delay := range map[string]func(stream) topology.Grouped[string, event]{
		"calls":              func(s stream) topology.Grouped[string, event] { return ask(s).GroupBy(byRef) },
		"calls and hot keys": func(s stream) topology.Grouped[string, event] { return ask(s).GroupBy(byRef, topology.HotKeys()) },
		"calls after a topic": func(s stream) topology.Grouped[string, event] {
			return ask(repartitionedByRef(s)).GroupByKey()
		},
		"deletes of sessions": func(s stream) topology.Grouped[string, event] {
			return s.GroupByKey().Sessions(window.Sessions(30 * minute)).Count("visits").
				Changes(func(window.Key[string], topology.Change[int64]) event { return event{Ref: "a"} }).
				ByKey(func(_ window.Key[string], e event) event { return e }).GroupBy(byRef)
		},
	} {
		t.Run(name, func(t *testing.T) {
			top := build(t, ordered(func(b *topology.Builder) {
				final(delay(b.Stream(in)).Windowed(window.Tumbling(minute).Grace(minute)).Count("n").Final())
			}))
			for seed := range uint64(5) {
				d := topologytest.New(t, top, topologytest.Partitions(3), topologytest.RandomSpeeds(seed), topologytest.DelayCalls())
				for i := range time.Duration(30) {
					id := fmt.Sprint("k", i%4)
					d.Input(in).SendAt(d.At(i*5*minute), id, event{ID: id, Ref: "a", At: d.At(i * 5 * minute)})
				}
				d.CatchUp()
				d.End()
				if late, results := len(d.Drops(processor.Late)), len(d.Records("out")); late > 0 || results != 30 {
					t.Errorf("seed %d: %d records are late, and %d of 30 windows have results", seed, late, results)
				}
			}
		})
	}
}

// resultsWithAnOldRecord returns the results of the key "a". One partition has ten records of it.
// Another has one for the same window, behind a record that is ten minutes newer.
func resultsWithAnOldRecord(d *topologytest.Driver) (lines []string, late int) {
	send := func(partition int, ref string, at time.Duration) {
		id := keyIn(fmt.Sprint(ref, at), partition, 3)
		d.Input(in).SendAt(d.At(at), id, event{ID: id, Ref: ref, At: d.At(at)})
	}
	for i := range time.Duration(10) {
		send(0, "a", i*second)
	}
	for i := range time.Duration(20) {
		send(1, "b", 10*minute+i*second)
	}
	send(1, "a", 4500*ms)
	d.CatchUp()
	d.End()
	for _, r := range d.Records("out") {
		if string(r.Key) == "a" {
			lines = append(lines, "a="+string(r.Value))
		}
	}
	return lines, len(d.Drops(processor.Late))
}
