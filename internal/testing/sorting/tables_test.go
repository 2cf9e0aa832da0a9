//go:build scenarios

package sorting

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/testing/tier"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

// Rows and tombstones of a few keys come in any order within the delay, and tasks crash while rows wait.
// The topic is a stream too, which must get all rows.
func TestTableEndsWithTheLastRowOfItsLog(t *testing.T) {
	kept := topology.JSONTopic[amount]("kept")
	for name, topic := range map[string]topology.Topic[string, amount]{"sorting topic": rows, "Repartitioned": rows.Repartitioned()} {
		top := build(t, func(b *builder) {
			table := b.Table("rows", topic, few)
			table.To(kept)
			b.Stream(in).JoinTable(table, withRow)
			send(b.Stream(topic))
		})
		for seed := range tier.Seeds(tier.Pick[uint64](5, 30)) {
			r := rand.New(rand.NewPCG(seed, 0))
			d := topologytest.New(t, top, topologytest.Partitions(2), topologytest.MaxIdle(2*time.Second),
				topologytest.ManualCommit())
			want, sent := map[string]int{}, 0
			for i := range 80 {
				key, now := fmt.Sprint("k", r.IntN(6)), time.Duration(i)*100*time.Millisecond
				if r.IntN(8) == 0 {
					d.Input(rows).SendNullAt(d.At(now), key)
					delete(want, key)
				} else {
					took := time.Duration(r.IntN(2000)) * time.Millisecond
					d.Input(rows).SendAt(d.At(now), key, amount{N: i, At: d.At(now - took), ID: fmt.Sprint(i)})
					want[key] = i
					sent++
				}
				d.Advance(100 * time.Millisecond)
				switch r.IntN(8) {
				case 0:
					d.Crash()
				case 1, 2, 3, 4:
					d.Commit()
				}
			}
			d.End()
			d.Commit()
			got := map[string]int{}
			for key, row := range d.Output(kept).Map() {
				got[key] = row.N
			}
			if !maps.Equal(got, want) {
				t.Errorf("%s, seed %d: the rows are %v, want %v", name, seed, got, want)
			}
			if n := len(d.Output(out).Take()); n != sent {
				t.Errorf("%s, seed %d: the stream has %d of %d rows", name, seed, n, sent)
			}
		}
	}
}

func TestSkippedRowStillMovesEventTime(t *testing.T) {
	kept := topology.JSONTopic[amount]("kept")
	d := topologytest.New(t, build(t, func(b *builder) { b.Table("rows", rows, store.TTL(5*time.Second)).To(kept) }),
		topologytest.Partitions(1))
	d.Input(rows).Send("old", amount{N: 1, At: d.At(4500 * time.Millisecond)})
	d.Input(rows).Send("new", amount{N: 2, At: d.At(10 * time.Second)})
	d.Input(rows).Send("new", amount{N: 3, At: d.At(9 * time.Second)})
	if got := d.Output(kept).Map(); len(got) != 1 || got["new"].N != 3 {
		t.Errorf("the rows are %v, want only the last one of the log", got)
	}
}
