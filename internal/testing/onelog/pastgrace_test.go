//go:build scenarios

package onelog

import (
	"fmt"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

// The task of a count may get a record long before its clock has come to the record's place.
func TestRecordPastItsGracePeriodIsLateAtAnySpeed(t *testing.T) {
	tumbling, hopping := window.Tumbling(minute).Grace(minute), window.Hopping(2*minute, minute).Grace(minute)
	final := func(s topology.WindowStream[string, int64]) {
		s.ByKey(func(_ window.Key[string], n int64) string { return text(n) }).To(out)
	}
	for _, c := range []struct {
		name  string
		count func(stream)
		want  []string // for the records of 0:00 to 0:09, and not for the old one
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
				got, late := resultsWithAnOldRecord(t, top, seed)
				if d := differences(got, c.want); d != "" || late == 0 {
					t.Errorf("seed %d: %d records are late; %s", seed, late, d)
				}
			}
		})
	}
}

// resultsWithAnOldRecord returns the results of the key "a". One partition has ten records of it.
// Another has one for the same window, behind a record that is ten minutes newer.
func resultsWithAnOldRecord(t *testing.T, top *topology.Topology, seed uint64) (lines []string, late int) {
	d := topologytest.New(t, top, topologytest.Partitions(3), topologytest.RandomSpeeds(seed))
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
