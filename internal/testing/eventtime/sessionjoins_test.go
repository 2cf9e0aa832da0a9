//go:build scenarios

package eventtime

import (
	"fmt"
	"hash/crc32"
	"maps"
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

type sessionTable = topology.WindowTable[string, string]

// followRows keeps the rows of a table in a map.
func followRows(x sessionTable) map[window.Key[string]]string {
	rows := map[window.Key[string]]string{}
	x.Changes(func(k window.Key[string], c topology.Change[string]) string {
		if delete(rows, k); c.New != nil {
			rows[k] = *c.New
		}
		return ""
	})
	return rows
}

// A merged session is stored before the deletes of its parts are sent. These deletes feed a cogroup,
// whose join with the sessions so finds the merged one early.
func TestRandomJoinsOfSessionsWithTheirCogroupsCountEachRowOnce(t *testing.T) {
	short := func(a, b string) string { return fmt.Sprint(crc32.ChecksumIEEE([]byte(a+"+"+b)) % 1000) }
	add := func(_, v, all string) string { return short(all, v) }
	for seed := range uint64(*joinSeeds / 2) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 1))
			spec := window.Sessions(3 * time.Second).Grace(time.Hour)
			if random.IntN(3) == 0 {
				spec = spec.MaxLength(5 * time.Second)
			}
			var left, right, joined map[window.Key[string]]string
			top := build(t, func(b *topology.Builder) {
				b.Default(serde.String())
				all := []sessionTable{b.Stream(in).GroupByKey().Sessions(spec).Reduce("t0", short)}
				for i := range 1 + random.IntN(2) {
					changes := all[i].Changes(func(window.Key[string], topology.Change[string]) string { return "c" }).
						ByKey(func(_ window.Key[string], v string) string { return v })
					all = append(all, b.Stream(other).GroupByKey().Cogroup(add).And(changes.GroupByKey(), add).
						Sessions(spec).Aggregate(fmt.Sprint("t", i+1), serde.String(), add))
				}
				random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
				both := all[0].Join(all[1], short)
				left, right, joined = followRows(all[0]), followRows(all[1]), followRows(both)
				both.GroupBy(func(_ window.Key[string], v string) (string, string) { return v, v }).Count("n", many).
					MapValues(func(n int64) string { return strconv.FormatInt(n, 10) }).To(out)
			})
			d := topologytest.New(t, top, topologytest.Partitions(1))
			for i := range 12 {
				d.Input([]topology.Topic[string, string]{in, in, other}[random.IntN(3)]).
					SendAt(second(2*random.IntN(8)), "k", fmt.Sprint(i))
				d.CatchUp()
				want, counts := map[window.Key[string]]string{}, map[string]int{}
				for k, l := range left {
					if r, ok := right[k]; ok {
						want[k] = short(l, r)
						counts[want[k]]++
					}
				}
				if !maps.Equal(joined, want) || countsIn(d) != fmt.Sprint(counts) {
					t.Fatalf("after record %d the join has %v with the counts %v, want %v", i, joined, countsIn(d), want)
				}
			}
		})
	}
}
