package topology_test

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

// rankEvent is a record of the models. Its time is in ms after the start.
type rankEvent struct {
	key       string
	value, at int64
}

var rankIn = topology.NewTopic("in", serde.String(), serde.Int64())

// rankScore has ties and negative results, and fails for some values.
func rankScore(v int64) int64 {
	if rankFails(v) {
		panic("bad value")
	}
	return v/10 - 5
}

func rankFails(v int64) bool { return v%13 == 12 }

func rankByScore(a, b rankEvent) int {
	return cmp.Or(cmp.Compare(b.value/10, a.value/10), cmp.Compare(a.at, b.at), cmp.Compare(a.value, b.value))
}

func rankByTime(a, b rankEvent) int {
	return cmp.Or(cmp.Compare(b.at, a.at), cmp.Compare(a.value, b.value))
}

// rankInto returns the best n of kept and e, and whether e is among them.
func rankInto(kept []rankEvent, e rankEvent, n int, order func(a, b rankEvent) int) ([]rankEvent, bool) {
	if len(kept) == n && order(e, kept[n-1]) >= 0 {
		return kept, false
	}
	kept = append(kept, e)
	slices.SortFunc(kept, order)
	return kept[:min(n, len(kept))], true
}

func rankValues(events []rankEvent) (values []int64) {
	for _, e := range events {
		values = append(values, e.value)
	}
	return values
}

// rankRun sends the records of a model, and sometimes loses a transaction, a process or a disk.
// Records that fail are skipped.
type rankRun struct {
	*topologytest.Driver
	*rand.Rand
	t   *testing.T
	now int64
}

func newRankRun(t *testing.T, rnd *rand.Rand, b *topology.Builder, opts ...topologytest.Option) *rankRun {
	t.Helper()
	b.Default(serde.JSON[[]int64]())
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	for _, sub := range graph.GraphOf(top).Subs {
		for _, n := range sub.Nodes {
			n.OnError.Kind = graph.Skip
		}
	}
	return &rankRun{topologytest.New(t, top, append(opts, topologytest.ManualCommit())...), rnd, t, 100}
}

func (r *rankRun) send(e rankEvent) {
	r.Input(rankIn).SendAt(r.At(time.Duration(e.at)*time.Millisecond), e.key, e.value)
}

// event returns a record that may be out of order. All times are multiples of ten. If time moves
// on, a negative value says so first.
func (r *rankRun) event(keys, perTick int) rankEvent {
	if r.IntN(perTick) == 0 || r.now == 100 {
		r.now += 10
		r.send(rankEvent{"tick", -1, r.now})
	}
	return rankEvent{fmt.Sprint("k", r.IntN(keys)), r.Int64N(100), r.now - 10*max(0, r.Int64N(10)-5)}
}

// disturb reports whether all is committed.
func (r *rankRun) disturb(rarity int) bool {
	switch r.IntN(rarity) {
	case 0:
		r.Abort()
		return false
	case 1:
		r.Crash()
	case 2:
		r.Restart()
	case 3, 4:
		r.Commit()
	default:
		return false
	}
	return true
}

func (r *rankRun) same(what string, got, want any) {
	r.t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		r.t.Fatalf("%s at %d:\n got %v\nwant %v", what, r.now, got, want)
	}
}

// rankSeen is what a topic says about a table: its rows, and the number of its updates.
type rankSeen struct {
	out     *topologytest.Output[string, string]
	rows    map[string]string
	updates int
}

// rankWatch sends the changes of a table to a topic, as old and new value.
func rankWatch[K comparable, V any](t topology.Table[K, V], name string) {
	t.Changes(func(_ K, c topology.Change[V]) string { return rankText(c.Old) + "|" + rankText(c.New) }).
		SelectKey(func(k K, _ string) string { return fmt.Sprint(k) }).To(rankTopic(name))
}

func rankTopic(name string) topology.Topic[string, string] {
	return topology.NewTopic(name, serde.String(), serde.String())
}

func rankText[V any](v *V) string {
	if v == nil {
		return ""
	}
	return fmt.Sprint(*v)
}

// read takes the new updates. The old value of each must be the row so far.
func (r *rankRun) read(seen map[string]*rankSeen, name string) *rankSeen {
	r.t.Helper()
	if seen[name] == nil {
		seen[name] = &rankSeen{out: r.Output(rankTopic(name)), rows: map[string]string{}}
	}
	s := seen[name]
	for _, got := range s.out.Take() {
		bar := slices.Index([]byte(got.Value), '|')
		r.same(name+": old value of "+got.Key, got.Value[:bar], s.rows[got.Key])
		if s.rows[got.Key] = got.Value[bar+1:]; s.rows[got.Key] == "" {
			delete(s.rows, got.Key)
		} else {
			s.updates++
		}
	}
	return s
}

// rankBound returns a bound, and its TTL or one that never ends. With 35 ms, what has expired is
// deleted at the next tick.
func rankBound(expires bool) (store.Bound, int64) {
	if expires {
		return store.TTL(35 * time.Millisecond), 35
	}
	return store.FiniteKeys(1000), 1 << 40
}

func TestRankingsByKeyEqualALoop(t *testing.T) {
	for seed := range uint64(20) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			n, isLast := []int{1, 3, 16, 17, 260}[seed%5], seed/5%2 == 1
			bound, ttl := rankBound(seed >= 10)
			b := topology.NewUnordered()
			in := b.Stream(rankIn).Filter(func(_ string, v int64) bool { return v >= 0 }).GroupByKey()
			var top topology.Ranking[string, int64]
			order := rankByScore
			if isLast {
				top, order = topology.Last(in, "top", bound, n), rankByTime
			} else {
				top = topology.Top(in, "top", bound, n, rankScore)
			}
			rankWatch(top.Slots(), "slots")
			rankWatch(top.Lists(), "lists")
			slots, lists := top.Slots().Store(), top.Lists().Store()
			r := newRankRun(t, rand.New(rand.NewPCG(seed, 2)), b)
			kept, seen, entered, refused := map[string][]rankEvent{}, map[string]*rankSeen{}, 0, 0
			for range 150 + 4*n {
				e := r.event(2, 3+n)
				r.send(e)
				for k := range kept {
					kept[k] = slices.DeleteFunc(kept[k], func(x rankEvent) bool { return x.at+ttl <= r.now })
				}
				var enters bool
				if e.at+ttl <= r.now || !isLast && rankFails(e.value) {
					refused++
				} else if kept[e.key], enters = rankInto(kept[e.key], e, n, order); enters {
					entered++
				}
				if !r.disturb(20 + n) {
					continue
				}
				r.Commit()
				r.same("updates of slots", r.read(seen, "slots").updates, entered)
				r.same("drops", len(r.Drops(processor.Skipped, processor.Expired)), refused)
				want, stored := map[string]string{}, map[string][]int64{}
				for row, err := range r.Store(slots).All(t.Context()) {
					r.same("error", err, nil)
					stored[row.Key.Key] = append(stored[row.Key.Key], row.Value)
				}
				for k, events := range kept {
					list, _, _ := r.Store(lists).Get(t.Context(), k)
					r.same("stored list", list, rankValues(events))
					r.same("stored slots", slices.Sorted(slices.Values(stored[k])), slices.Sorted(slices.Values(list)))
					if len(events) > 0 {
						want[k] = fmt.Sprint(list)
					}
				}
				r.same("lists", r.read(seen, "lists").rows, want)
			}
		})
	}
}

// rankTally is an aggregate with two distinct counts. The second count has a filter.
type rankTally struct{ Records, All, Odd int64 }

// rankAdd fails after it has added to the sets, and only for some aggregates.
func rankAdd(_ string, v int64, a rankTally, sets topology.Sets[int64]) rankTally {
	return a.add(v, sets.Add)
}

func (a rankTally) add(v int64, add func(set int, member int64) int64) rankTally {
	if a.All += add(0, v/10); v%2 == 1 {
		a.Odd += add(63, v/10)
	}
	if a.fails(v) {
		panic("bad value")
	}
	a.Records++
	return a
}

func (a rankTally) fails(v int64) bool { return (a.Records+v)%7 == 0 }

// rankSets is the model of an AggregateDistinct for one key and window.
type rankSets struct {
	tally rankTally
	at    int64
	in    map[[2]int64]bool // set and member
	seen  map[int64]int64   // when a member was last added
}

func (s *rankSets) add(e rankEvent) {
	if s.in == nil {
		s.in, s.seen = map[[2]int64]bool{}, map[int64]int64{}
	}
	s.at = max(s.at, e.at)
	s.tally = s.tally.add(e.value, func(set int, m int64) (grown int64) {
		if !s.in[[2]int64{int64(set), m}] {
			grown = 1
		}
		s.in[[2]int64{int64(set), m}], s.seen[m] = true, max(s.seen[m], e.at)
		return grown
	})
}

func TestDistinctCountsByKeyEqualALoop(t *testing.T) {
	for seed := range uint64(8) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			bound, ttl := rankBound(seed%2 == 1)
			b := topology.NewUnordered()
			in := b.Stream(rankIn).Filter(func(_ string, v int64) bool { return v >= 0 }).GroupByKey()
			rankWatch(in.CountDistinct("count", bound, rankScore), "counts")
			rankWatch(in.AggregateDistinct("tally", serde.JSON[rankTally](), bound, rankAdd), "tallies")
			r := newRankRun(t, rand.New(rand.NewPCG(seed, 3)), b)
			members, sets, seen := map[rankEvent]int64{}, map[string]*rankSets{}, map[string]*rankSeen{}
			for range 200 {
				e := r.event(4, 4)
				e.at = max(e.at, r.now-30)
				r.send(e)
				maps.DeleteFunc(members, func(_ rankEvent, at int64) bool { return at+ttl <= r.now })
				maps.DeleteFunc(sets, func(_ string, s *rankSets) bool {
					maps.DeleteFunc(s.in, func(x [2]int64, _ bool) bool { return s.seen[x[1]]+ttl <= r.now })
					return s.at+ttl <= r.now
				})
				if m := (rankEvent{key: e.key, value: e.value / 10}); !rankFails(e.value) {
					members[m] = max(members[m], e.at)
				}
				if s := cmp.Or(sets[e.key], &rankSets{}); !s.tally.fails(e.value) {
					s.add(e)
					sets[e.key] = s
				}
				if !r.disturb(12) {
					continue
				}
				counts, tallies := map[string]int{}, map[string]rankTally{}
				for m := range members {
					counts[m.key]++
				}
				for k, s := range sets {
					tallies[k] = s.tally
				}
				r.same("counts", r.read(seen, "counts").rows, counts)
				r.same("tallies", r.read(seen, "tallies").rows, tallies)
				if seed%2 == 0 {
					r.same("updates of counts", seen["counts"].updates, len(members))
				}
			}
		})
	}
}

// rankFinal sends final results to a topic, as text.
func rankFinal[V any](s topology.WindowStream[string, V], name string) {
	s.Map(func(k window.Key[string], v V) (string, string) {
		return fmt.Sprint(k.Key, " ", k.Start().UnixMilli()%1e6), "|" + fmt.Sprint(v)
	}).To(rankTopic(name))
}

func TestRankingsAndDistinctCountsInWindowsEqualALoop(t *testing.T) {
	for seed := range uint64(18) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			n, size, grace := []int{1, 4, 20}[seed%3], 20*int64(1+seed/3%3), 20*int64(seed/9)
			b := topology.NewUnordered()
			in := b.Stream(rankIn).GroupByKey().Windowed(
				window.Hopping(time.Duration(size)*time.Millisecond,
					20*time.Millisecond).Grace(time.Duration(grace) * time.Millisecond))
			rankFinal(topology.WindowTop(in, "top", n, rankScore).Final(), "top")
			rankFinal(topology.WindowLast(in, "last", n).Final(), "last")
			rankFinal(in.CountDistinct("count", rankScore).Final(), "count")
			rankFinal(in.AggregateDistinct("tally", serde.JSON[rankTally](), rankAdd).Final(), "tally")
			r := newRankRun(t, rand.New(rand.NewPCG(seed, 4)), b, topologytest.StartAt(time.UnixMilli(1e6)))
			top, last, sets := map[string][]rankEvent{}, map[string][]rankEvent{}, map[string]*rankSets{}
			members := map[string]map[int64]bool{}
			for range 300 {
				e := r.event(2, 4+n)
				r.send(e)
				r.disturb(60)
				var open []string
				for start := e.at - e.at%20; start+size > max(e.at, r.now-grace); start -= 20 {
					open = append(open, fmt.Sprint(e.key, " ", start))
				}
				fails := slices.ContainsFunc(open, func(w string) bool { return cmp.Or(sets[w], &rankSets{}).tally.fails(e.value) })
				for _, w := range open {
					if last[w], _ = rankInto(last[w], e, n, rankByTime); !fails {
						sets[w] = cmp.Or(sets[w], &rankSets{})
						sets[w].add(e)
					}
					if !rankFails(e.value) {
						if top[w], _ = rankInto(top[w], e, n, rankByScore); members[w] == nil {
							members[w] = map[int64]bool{}
						}
						members[w][e.value/10] = true
					}
				}
			}
			r.send(rankEvent{"tick", -1, 100_000})
			r.Commit()
			rankCompare(r, "top", top, func(x []rankEvent) any { return rankValues(x) })
			rankCompare(r, "last", last, func(x []rankEvent) any { return rankValues(x) })
			rankCompare(r, "count", members, func(x map[int64]bool) any { return len(x) })
			rankCompare(r, "tally", sets, func(x *rankSets) any { return x.tally })
		})
	}
}

// rankCompare compares final results with a model. A second result for a window has a wrong old
// value.
func rankCompare[T any](r *rankRun, name string, model map[string]T, result func(T) any) {
	r.t.Helper()
	got, want := r.read(map[string]*rankSeen{}, name).rows, map[string]any{}
	maps.DeleteFunc(got, func(k, _ string) bool { return k[0] == 't' }) // ticks
	for w, x := range model {
		want[w] = result(x)
	}
	r.same(name, got, want)
}

func TestMinimumAndMaximumEqualALoop(t *testing.T) {
	for seed := range uint64(6) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			b := topology.NewUnordered()
			groups := b.Table("rows", rankIn, store.FiniteKeys(20)).
				GroupBy(func(_ string, v int64) (string, int64) { return fmt.Sprint("g", v%3), v }, topology.Shared("groups"))
			rankWatch(groups.Min("min", store.FiniteKeys(100), rankScore), "min")
			rankWatch(groups.Max("max", store.TTL(time.Hour), rankScore), "max")
			r := newRankRun(t, rand.New(rand.NewPCG(seed, 5)), b, topologytest.Partitions(1+int(seed%3)))
			rows, seen := map[string]int64{}, map[string]*rankSeen{}
			for range 200 {
				e := rankEvent{fmt.Sprint("k", r.IntN(3+3*int(seed))), r.Int64N(100), 0}
				if rows[e.key] = e.value; r.IntN(4) > 0 {
					r.send(e)
				} else {
					delete(rows, e.key)
					r.Input(rankIn).SendNullAt(r.At(0), e.key)
				}
				if !r.disturb(12) {
					continue
				}
				scores, least, most := map[string][]int64{}, map[string]int64{}, map[string]int64{}
				for _, v := range rows {
					if g := fmt.Sprint("g", v%3); !rankFails(v) {
						scores[g] = append(scores[g], rankScore(v))
						least[g], most[g] = slices.Min(scores[g]), slices.Max(scores[g])
					}
				}
				r.same("minima", r.read(seen, "min").rows, least)
				r.same("maxima", r.read(seen, "max").rows, most)
			}
		})
	}
}
