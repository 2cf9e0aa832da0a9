//go:build scenarios

package onelog

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/testing/tier"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

func rekeyed(b *topology.Builder) stream { return b.Stream(in).SelectKey(byRef).Repartition("by-ref") }
func byID(_ string, e event) string      { return e.ID }
func number(e event) string              { return text(e.N) }
func mix(a, b event) event               { b.N = (31*a.N + b.N) % 1_000_003; return b }
func withRow(e event, row *event) event {
	if row != nil {
		return mix(*row, e)
	}
	return e
}
func numbers(s stream) { s.MapValues(number).To(out) }
func moments(s stream) {
	s.MapValues(func(e event) string { return text(e.At.UnixMilli()) }).To(out)
}
func table(b *topology.Builder) topology.Table[string, event] { return b.Table("rows", rows, few) }

var shapes = map[string]job{
	"join": func(b *topology.Builder) { numbers(rekeyed(b).LeftJoinTable(table(b), withRow)) },
	"rekeyed table": func(b *topology.Builder) {
		numbers(b.Stream(in).LeftJoinTable(b.Stream(other).SelectKey(byRef).ToTable("t", few), withRow))
	},
	"both sides": func(b *topology.Builder) {
		numbers(rekeyed(b).LeftJoinTable(b.Table("rows", rows.Repartitioned(), store.TTL(20*second)), withRow))
	},
	"two joins of one table": func(b *topology.Builder) {
		t := table(b)
		numbers(rekeyed(b).LeftJoinTable(t, withRow).Merge(b.Stream(other).LeftJoinTable(t, withRow)))
	},
	"grouped table": func(b *topology.Builder) {
		n := table(b).GroupBy(func(_ string, e event) (string, event) { return e.Ref, e }).Count("n", few).
			MapValues(func(n int64) event { return event{N: n} })
		numbers(b.Stream(in).LeftJoinTable(n, withRow))
	},
	"two hops": func(b *topology.Builder) {
		rekeyed(b).LeftJoinTable(table(b), withRow).GroupBy(byID).Reduce("r", store.TTL(10*second), mix).
			MapValues(number).To(out)
	},
	"ttl": func(b *topology.Builder) {
		b.Stream(in).GroupBy(byRef).Count("n", store.TTL(10*second)).MapValues(text).To(out)
	},
	"timers": func(b *topology.Builder) { moments(unpaidByTimer(rekeyed(b), 10*second, processor.StreamTime)) },
	"timers of two paths": func(b *topology.Builder) {
		moments(unpaidByTimer(rekeyed(b).Merge(b.Stream(other)), 10*second, processor.StreamTime))
	},
	"sequence": func(b *topology.Builder) { numbers(unpaidBySequence(rekeyed(b), 10*second)) },
	"deduplicate": func(b *topology.Builder) {
		numbers(rekeyed(b).Deduplicate("d", 10*second, func(k string, e event) string { return k + e.Kind }))
	},
	"sessions": func(b *topology.Builder) {
		finals(b.Stream(in).GroupBy(byRef).Sessions(window.Sessions(8 * second).MaxLength(19 * second)).Count("s"))
	},
	"windows without grace": func(b *topology.Builder) {
		finals(b.Stream(in).GroupBy(byRef).Windowed(window.Tumbling(10 * second)).Count("w"))
	},
	"windows behind time-outs": func(b *topology.Builder) {
		finals(unpaidBySequence(rekeyed(b), 10*second).GroupBy(byID).
			Windowed(window.Tumbling(minute).Grace(5 * second)).Count("w"))
	},
	"results that meet again": func(b *topology.Builder) {
		s := b.Stream(in)
		s.SelectKey(byRef).Merge(s.MapValues(func(e event) event { return mix(e, e) })).Repartition("apart").
			GroupBy(byID).Reduce("r", few, mix).MapValues(number).To(out)
	},
	"windows behind a filter": func(b *topology.Builder) {
		finals(b.Stream(in).FilterValues(is("paid")).GroupByKey().Windowed(window.Tumbling(3 * second)).Count("w"))
	},
}

type logged struct {
	to topic
	event
}

// oneLog draws a log. A record with lag follows one of its key, so that its place is known.
func oneLog(seed uint64, kind string) (all []logged) {
	r, at := rand.New(rand.NewPCG(seed, 1)), time.Unix(1e9, 0)
	key := func() string { return fmt.Sprint("k", r.IntN(6)) }
	for i := range int64(150) {
		if kind != "ties" || r.IntN(4) == 0 {
			at = at.Add(time.Duration(1+r.IntN(2000)) * ms)
		}
		x := logged{[]topic{in, in, other, rows}[r.IntN(4)],
			event{key(), []string{"order", "paid"}[r.IntN(2)], key(), i, at}}
		if kind == "lag" && i > 0 && r.IntN(4) == 0 {
			x.to, x.ID, x.At = all[i-1].to, all[i-1].ID, all[i-1].At.Add(-time.Duration(r.IntN(4000))*ms)
		}
		all = append(all, x)
	}
	return all
}

// resultsOfLog numbers the results of each key, so that their order counts.
func resultsOfLog(t *testing.T, declare job, log []logged, opts ...topologytest.Option) (lines []string) {
	top := build(t, ordered(declare))
	d := topologytest.New(t, top, append(opts, topologytest.StartAt(log[0].At))...)
	for _, x := range log {
		if graph.GraphOf(top).Reads(topologytest.Application, x.to.Name()) {
			d.Input(x.to).SendAt(x.At, x.ID, x.event)
		}
	}
	d.End()
	counts := make(map[string]int)
	for _, r := range d.Records("out") {
		if r.Value != nil {
			counts[string(r.Key)]++
			lines = append(lines, fmt.Sprintf("%s#%d=%s", r.Key, counts[string(r.Key)], r.Value))
		}
	}
	return lines
}

// The reference has one partition, and takes each record through the whole topology. Ties go by
// partition, so there it is another seed.
func TestAnySpeedsGiveTheResultsOfOneLog(t *testing.T) {
	for name, declare := range shapes {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(tier.Pick(3, 24)) {
				kind := []string{"sorted", "lag", "ties"}[seed%3]
				log, n := oneLog(seed, kind), topologytest.Partitions(4-int(seed%4))
				var reference []topologytest.Option
				if kind == "ties" {
					reference = append(reference, n, topologytest.RandomSpeeds(seed+1000))
				}
				want := resultsOfLog(t, declare, log, reference...)
				got := resultsOfLog(t, declare, log, n, topologytest.RandomSpeeds(seed))
				if d := differences(got, want); d != "" || len(want) == 0 {
					t.Fatalf("seed %d, %s, %d results: %s", seed, kind, len(want), d)
				}
			}
		})
	}
}
