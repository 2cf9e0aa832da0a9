package topology_test

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

func rowGroup(v int64) string { return fmt.Sprint("g", v%2) }

// groupedRows has the rows of rankIn by rowGroup. The ticks of a rankRun have a group of their own.
func groupedRows(b *topology.Builder, bound store.Bound) topology.GroupedTable[string, int64] {
	return b.Table("rows", rankIn, bound).GroupBy(func(_ string, v int64) (string, int64) { return rowGroup(v), v })
}

// changeRow updates or deletes a row. It reports whether the row has a value now.
func (r *rankRun) changeRow(e rankEvent, deletes int) bool {
	if r.IntN(deletes) > 0 {
		r.send(e)
		return true
	}
	r.Input(rankIn).SendNullAt(r.At(time.Duration(e.at)*time.Millisecond), e.key)
	return false
}

// bestRows returns the best n values of some rows, and the number of their different scores.
func bestRows(rows []rankEvent, n int) (best []int64, members int) {
	rows = slices.DeleteFunc(rows, func(e rankEvent) bool { return rankFails(e.value) })
	slices.SortFunc(rows, func(a, b rankEvent) int {
		return cmp.Or(cmp.Compare(rankScore(b.value), rankScore(a.value)), cmp.Compare(a.key, b.key))
	})
	best = rankValues(rows[:min(n, len(rows))])
	isTied := func(a, b rankEvent) bool { return rankScore(a.value) == rankScore(b.value) }
	return best, len(slices.CompactFunc(rows, isTied))
}

func TestRankingsAndDistinctCountsOfATableEqualALoop(t *testing.T) {
	for seed := range uint64(24) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			n, keys, expires := []int{1, 3, 20}[seed%3], []int{6, 120}[seed/3%2], seed >= 12
			bound, ttl := rankBound(expires)
			b, partitions := topology.NewUnordered(), 1+int(seed/6%2)*2
			if expires {
				partitions = 1 // each task has its own time
			}
			rowBound, _ := rankBound(seed >= 18)
			groups := groupedRows(b, rowBound)
			top := topology.TableTop(groups, "top", bound, n, rankScore)
			rankWatch(top.Slots(), "slots")
			rankWatch(top.Lists(), "lists")
			rankWatch(groups.CountDistinct("count", bound, rankScore), "counts")
			r := newRankRun(t, rand.New(rand.NewPCG(seed, 6)), b, topologytest.Partitions(partitions))
			rows, seen := map[string]rankEvent{}, map[string]*rankSeen{}
			for i := range 600 {
				e := r.event(keys, keys/2)
				e.at = r.now
				if rows[e.key] = e; !r.changeRow(e, 1+i/150%2*4+i%2) { // groups grow and shrink
					delete(rows, e.key)
				}
				rows["tick"] = rankEvent{"tick", -1, r.now}
				maps.DeleteFunc(rows, func(_ string, e rankEvent) bool { return e.at+ttl <= r.now })
				if !r.disturb(40) {
					continue
				}
				r.Commit()
				groups, slots, lists, counts := map[string][]rankEvent{}, map[string]int64{}, map[string]any{}, map[string]int{}
				for _, e := range rows {
					groups[rowGroup(e.value)] = append(groups[rowGroup(e.value)], e)
				}
				for g, rows := range groups {
					best, members := bestRows(rows, n)
					for i, v := range best {
						slots[fmt.Sprint(topology.Slot[string]{Key: g, Index: i})], lists[g], counts[g] = v, best, members
					}
				}
				r.same("slots", r.read(seen, "slots").rows, slots)
				r.same("lists", r.read(seen, "lists").rows, lists)
				r.same("counts", r.read(seen, "counts").rows, counts)
			}
		})
	}
}

// The rows are the sums of windows. They rise and fall, change their groups, and leave a filter.
func TestRankingsAndDistinctCountsOfWindowedRowsEqualALoop(t *testing.T) {
	for seed := range uint64(18) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			n, size, b := []int{1, 4, 20}[seed%3], 20*int64(1+seed/3%3), topology.NewUnordered()
			sums := b.Stream(rankIn).GroupByKey().
				Windowed(window.Hopping(time.Duration(size)*time.Millisecond, 20*time.Millisecond).Grace(60*time.Millisecond)).
				Reduce("sums", func(sum, v int64) int64 { return (sum + v) % 100 }).
				Filter(func(_ window.Key[string], v int64) bool { return v > 0 && v%7 != 0 })
			if seed%2 == 1 {
				sums = sums.OnCommit()
			}
			groups := sums.Regroup(func(_ window.Key[string], v int64) (string, int64) { return rowGroup(v), v },
				topology.Partitions(1))
			rankFinal(topology.WindowTableTop(groups, "top", n, rankScore).Final(), "top")
			rankFinal(groups.CountDistinct("count", rankScore).Final(), "count")
			opts := []topologytest.Option{topologytest.StartAt(time.UnixMilli(1e6))}
			if seed >= 9 {
				opts = append(opts, topologytest.Partitions(3), topologytest.RandomSpeeds(seed))
			}
			r, rows := newRankRun(t, rand.New(rand.NewPCG(seed, 7)), b, opts...), map[rankEvent]int64{}
			for range 600 {
				e := r.event(4*n, 12*n)
				r.send(e)
				if r.disturb(60); seed%2 == 1 && r.IntN(5) == 0 {
					r.Commit()
				}
				for start := e.at - e.at%20; start+size > e.at; start -= 20 {
					row := rankEvent{key: e.key, at: start}
					rows[row] = (rows[row] + e.value) % 100
				}
			}
			r.Commit()
			for i := range 10 {
				r.send(rankEvent{fmt.Sprint("end", i), 1, 100_000})
			}
			r.CatchUp()
			r.Commit()
			inWindow, top, counts := map[string][]rankEvent{}, map[string]any{}, map[string]int{}
			for row, v := range rows {
				if w := fmt.Sprint(rowGroup(v), " ", row.at); v%7 != 0 {
					inWindow[w] = append(inWindow[w], rankEvent{key: row.key, value: v})
				}
			}
			for w, rows := range inWindow {
				if best, members := bestRows(rows, n); members > 0 {
					top[w], counts[w] = best, members
				}
			}
			r.same("top", r.read(map[string]*rankSeen{}, "top").rows, top)
			r.same("counts", r.read(map[string]*rankSeen{}, "count").rows, counts)
			r.same("drops", len(r.Drops(processor.Late, processor.Expired)), 0)
		})
	}
}

// expiring is the model of entries that have rows, and expire with all of them.
type expiring struct {
	of map[string]string // the entry that has a row
	at map[string]int64  // the time of an entry
}

func (x expiring) expire(upTo int64) {
	maps.DeleteFunc(x.at, func(_ string, at int64) bool { return at <= upTo })
	maps.DeleteFunc(x.of, func(_, entry string) bool { _, ok := x.at[entry]; return !ok })
}

func TestAggregatesWithATTLHaveOnlyRowsThatTheyWereGiven(t *testing.T) {
	for seed := range uint64(12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			bound, ttl := rankBound(true)
			b, group := topology.NewUnordered(), func(v int64) string { return fmt.Sprint("g", v%5) }
			var opts []topology.GroupOption
			if seed%2 == 1 {
				opts = append(opts, topology.Shared("groups"))
			}
			groups := b.Table("rows", rankIn, store.FiniteKeys(100)).
				GroupBy(func(_ string, v int64) (string, int64) { return group(v), v }, opts...)
			add, remove := func(sum, v int64) int64 { return sum + v }, func(sum, v int64) int64 { return sum - v }
			rankWatch(groups.Count("count", bound), "count")
			rankWatch(groups.Reduce("sum", bound, add, remove), "sum")
			rankWatch(groups.Aggregate("same", serde.Int64(), bound, func(_ string, v, sum int64) int64 { return sum + v },
				func(_ string, v, sum int64) int64 { return sum - v }), "same")
			rankWatch(groups.Min("min", bound, rankSame), "min")
			r, seen := newRankRun(t, rand.New(rand.NewPCG(seed, 8)), b), map[string]*rankSeen{}
			values := map[string]int64{}
			folds := expiring{map[string]string{}, map[string]int64{}}
			scores := expiring{map[string]string{}, map[string]int64{}}
			for range 500 {
				e := r.event(5+5*int(seed), 2)
				e.value, e.at = e.value%10, max(e.at, r.now-30)
				folds.expire(r.now - ttl)
				scores.expire(r.now - ttl)
				if g, ok := folds.of[e.key]; ok {
					folds.at[g] = max(folds.at[g], e.at)
				}
				score := scores.of[e.key]
				delete(folds.of, e.key)
				if delete(scores.of, e.key); !slices.Contains(slices.Collect(maps.Values(scores.of)), score) {
					delete(scores.at, score)
				}
				if g, score := group(e.value), fmt.Sprint(e.value); r.changeRow(e, 3) {
					values[e.key], folds.of[e.key], folds.at[g] = e.value, g, max(folds.at[g], e.at)
					scores.of[e.key], scores.at[score] = score, max(scores.at[score], e.at)
				}
				if !r.disturb(12) {
					continue
				}
				counts, sums, least := map[string]int64{"g-1": 1}, map[string]int64{"g-1": -1}, map[string]int64{"g-1": -1}
				for g := range folds.at {
					counts[g], sums[g] = 0, 0
				}
				for row, g := range folds.of {
					counts[g], sums[g] = counts[g]+1, sums[g]+values[row]
				}
				for row := range scores.of {
					if was, ok := least[group(values[row])]; !ok || values[row] < was {
						least[group(values[row])] = values[row]
					}
				}
				r.same("counts", r.read(seen, "count").rows, counts)
				r.same("reduced", r.read(seen, "sum").rows, sums)
				r.same("aggregated", r.read(seen, "same").rows, sums)
				r.same("minima", r.read(seen, "min").rows, least)
			}
		})
	}
}
