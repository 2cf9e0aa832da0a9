package topology_test

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// The types of aggregates. A serde needs its type at compile time, so types that are drawn at
// random are in the tests of package jsonplan.
type (
	mixedParts struct {
		Sets       [2]map[int]bool
		Counts     map[string]int
		Run, Best  []int
		Rare       []int          `json:",omitempty"`
		Tags       map[string]int `json:",omitzero"`
		Means      []float64
		Times      []time.Time
		Last       time.Time
		Sign       float64 `json:",omitzero"`
		Name, Note string
	}
	nestedParts struct {
		Latest, First *cardParts
		Cards         map[string]*cardParts
		Lists         [][]int
		Limits        map[string]map[string]int
		Own           map[string]int
	}
	cardParts struct {
		Limits map[string]int
		Uses   []int   `json:",omitempty"`
		Owner  *string `json:",omitempty"`
	}
	omittedParts struct {
		Counts map[string]int
		Alert  int `json:"-"`
		Run    []int
	}
	roundedParts struct {
		Run  []int
		Sums map[string]roundedSum
		Sum  roundedSum
	}
	roundedSum float64

	plainNumbers struct {
		Counts [3]int
		Most   int8 `json:",omitzero"`
		Sum    float64
		Last   struct{ Low, High float64 }
	}
	floatNumbers struct {
		Means [2]float64
		Sign  float64 `json:",omitzero"`
	}
	omittedNumbers struct {
		Count int
		Alert int `json:"-"`
	}
	roundedNumbers struct {
		Count int
		Sum   roundedSum
	}
)

// MarshalJSON rounds only large sums, so most samples come back as they were.
func (s roundedSum) MarshalJSON() ([]byte, error) {
	if s > 4 {
		s = roundedSum(math.Floor(float64(s)))
	}
	return strconv.AppendFloat(nil, float64(s), 'f', -1, 64), nil
}

// visible returns all that a function can see of a value, except capacities and addresses.
func visible(v reflect.Value) string {
	var parts []string
	switch k := v.Kind(); {
	case v.Type() == reflect.TypeFor[time.Time]():
		return fmt.Sprint(v.Interface())
	case (k == reflect.Pointer || k == reflect.Slice || k == reflect.Map) && v.IsNil():
		return "nil"
	case k == reflect.Pointer:
		return "&" + visible(v.Elem())
	case k == reflect.Struct:
		for _, f := range v.Fields() {
			parts = append(parts, visible(f))
		}
	case k == reflect.Slice || k == reflect.Map || k == reflect.Array:
		for key, e := range v.Seq2() {
			parts = append(parts, fmt.Sprint(key)+":"+visible(e))
		}
		slices.Sort(parts)
	default:
		return fmt.Sprint(v)
	}
	return "[" + strings.Join(parts, " ") + "]"
}

// changer changes aggregates as functions do. What it does depends only on its seed and the value.
type changer struct {
	*rand.Rand
	defaults map[reflect.Type]reflect.Value // memory of the program
	mayFail  bool
}

func (c *changer) oneOf(values ...any) reflect.Value {
	return reflect.ValueOf(values[c.IntN(len(values))])
}

// fresh returns a new value.
func (c *changer) fresh(t reflect.Type) reflect.Value {
	v := reflect.New(t).Elem()
	switch isRefused := c.mayFail && c.IntN(12) == 0; {
	case t == reflect.TypeFor[time.Time]():
		at := time.Unix(c.Int64N(99), 0)
		v.Set(c.oneOf(at, at.UTC(), at.In(time.FixedZone("named", 3600))))
	case v.CanFloat() && isRefused:
		v.SetFloat(c.oneOf(math.NaN(), math.Inf(1)).Float())
	case v.CanFloat():
		v.SetFloat(c.oneOf(math.Copysign(0, -1), 0.5, 1.5, 2.5, 4.5).Float())
	case t.Kind() == reflect.String && isRefused:
		v.SetString("\xff")
	case t.Kind() == reflect.String:
		v.SetString(c.oneOf("", "a", "b").String())
	case v.CanInt():
		v.SetInt(c.Int64N(4))
	case t.Kind() == reflect.Pointer:
		v.Set(c.fresh(t.Elem()).Addr())
	case t.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(t, c.IntN(3), 4))
	case t.Kind() == reflect.Map:
		v.Set(reflect.MakeMap(t))
	}
	return v
}

// change makes one change somewhere in v. met has the variables that it has passed, by type.
func (c *changer) change(v reflect.Value, met map[reflect.Type]reflect.Value) {
	t, kind, n := v.Type(), v.Kind(), c.IntN(12)
	isReference := kind == reflect.Pointer || kind == reflect.Slice || kind == reflect.Map
	switch {
	case kind == reflect.Struct && t != reflect.TypeFor[time.Time]():
		for _, f := range v.Fields() {
			if !met[f.Type()].IsValid() {
				met[f.Type()] = f
			}
		}
		c.change(v.Field(c.IntN(v.NumField())), met)
	case kind == reflect.Array:
		met[t.Elem()] = v.Index(0)
		c.change(v.Index(c.IntN(v.Len())), met)
	case !isReference || n == 0 || v.IsNil() && n > 4:
		v.Set(c.fresh(t))
	case n == 1:
		v.SetZero()
	case n <= 3 && met[t].IsValid() && c.IntN(2) == 0:
		v.Set(met[t])
	case n <= 3:
		if !c.defaults[t].IsValid() {
			c.defaults[t] = c.fresh(t)
		}
		v.Set(c.defaults[t])
	case v.IsNil():
	case kind == reflect.Pointer:
		c.change(v.Elem(), met)
	case kind == reflect.Map:
		key, e := c.fresh(t.Key()), c.fresh(t.Elem())
		if old := v.MapIndex(key); old.IsValid() {
			e.Set(old)
		}
		if c.change(e, met); n == 4 {
			e = reflect.Value{}
		}
		v.SetMapIndex(key, e)
	case n == 4:
		v.SetLen(v.Len() / 2)
	case n == 5: // shows what the spare capacity has
		v.Grow(1)
		v.SetLen(v.Len() + 1)
	case n < 9 || v.Len() == 0:
		v.Set(reflect.Append(v, c.fresh(t.Elem())))
	default:
		c.change(v.Index(c.IntN(v.Len())), met)
	}
}

// aggregateCase is one way to run an aggregation.
type aggregateCase struct {
	seed, shape             uint64
	onCommit, skips, spoils bool
	opts                    []topology.StateOption
}

// The shapes below aggregateShapes keep all their aggregates in a store.
const aggregateShapes, hotShape, slicedShape = 8, 8, 9

// declareAggregate declares one of the operators that keep aggregates.
func declareAggregate[A any](b *topology.Builder, c aggregateCase, s serde.Serde[A], add func(string, string, A) A,
	take func(key string, old, next *A)) {
	in := b.Stream(topology.NewTopic("in", serde.String(), serde.String()))
	g, keys := in.GroupByKey(), store.FiniteKeys(9)
	var table topology.Table[string, A]
	var windows topology.WindowTable[string, A]
	later := func(_ string, _, later A) A { return later }
	switch c.shape {
	case 0, 1:
		table = g.Aggregate("all", s, keys, add, c.opts...)
	case 2:
		table = g.Cogroup(add).Aggregate("all", s, keys, c.opts...)
	case 3:
		table = in.ToTable("rows", keys).GroupBy(func(_, v string) (string, string) { return "k", v }).
			Aggregate("all", s, keys, add, add, c.opts...)
	case 4:
		windows = g.Windowed(window.Hopping(time.Second, time.Second/2)).Aggregate("all", s, add, c.opts...)
	case 5:
		windows = g.Windowed(window.Sliding(50*time.Millisecond)).Aggregate("all", s, add, c.opts...)
	case 6:
		windows = g.Cogroup(add).Windowed(window.Tumbling(time.Second)).Aggregate("all", s, c.opts...)
	case hotShape:
		table = in.GroupBy(func(k, _ string) string { return k }, topology.HotKeys()).
			AggregateWithMerge("all", s, keys, add, later, c.opts...)
	case slicedShape:
		merges := 0
		merge := func(k string, earlier, _ A) A { merges++; return add(k, strconv.Itoa(merges), earlier) }
		g.Sliced(window.Hopping(400*time.Millisecond, 50*time.Millisecond)).Aggregate("all", s, add, merge, c.opts...).
			Final().ByKey(func(k window.Key[string], a A) string { take(fmt.Sprint(k), nil, &a); return "" })
	default:
		windows = g.Sessions(window.Sessions(time.Second)).Aggregate("all", s, add, later, c.opts...)
	}
	if c.onCommit {
		table, windows = table.OnCommit(), windows.OnCommit()
	}
	table.Changes(func(k string, u topology.Change[A]) string { take(k, u.Old, u.New); return "" })
	windows.Changes(func(k window.Key[string], u topology.Change[A]) string {
		take(fmt.Sprint(k), u.Old, u.New)
		return ""
	})
}

// story runs a case, and tells all that the program sees: what the function gets, the updates, the
// changelog, and the program's own memory. It commits about once in commitEvery records.
func story[A any](t *testing.T, c aggregateCase, s serde.Serde[A], commitEvery int) (lines []string) {
	ch := &changer{defaults: map[reflect.Type]reflect.Value{}, mayFail: c.skips}
	show := func(a *A) string { return visible(reflect.ValueOf(a)) }
	add := func(key, seed string, a A) A {
		lines = append(lines, key+" gets "+show(&a))
		n, _ := strconv.ParseUint(seed, 10, 64)
		ch.Rand = rand.New(rand.NewPCG(n, 0))
		if ch.change(reflect.ValueOf(&a).Elem(), map[reflect.Type]reflect.Value{}); c.skips && ch.IntN(10) == 0 {
			panic("half done")
		}
		return a
	}
	var updates []*A
	take := func(key string, old, next *A) {
		lines = append(lines, key+" from "+show(old)+" to "+show(next))
		for _, a := range []*A{old, next} {
			if updates = append(updates, a); a != nil && c.spoils {
				ch.change(reflect.ValueOf(a).Elem(), map[reflect.Type]reflect.Value{})
			}
		}
	}
	w := run(t, func(b *topology.Builder) { declareAggregate(b, c, s, add, take) }, func(w *world) {
		if c.skips {
			w.env.OnProcess.Kind = graph.Skip
		}
	})
	records, commits := rand.New(rand.NewPCG(c.seed, 1)), rand.New(rand.NewPCG(c.seed, 2))
	for i := range 80 {
		at := 600 + i*i/100*20
		err := w.try("in", fmt.Sprintf("%c=%d@%d", 'a'+records.IntN(4)/3, records.Uint64(), at))
		if err != nil {
			t.Fatalf("%+v: %v", c, err)
		}
		if commits.IntN(commitEvery) == 0 {
			w.commit()
		}
	}
	w.commit()
	for _, a := range updates {
		lines = append(lines, "an update ends as "+show(a))
	}
	for _, e := range w.changelogs["all"] {
		lines = append(lines, "the changelog gets "+e.String())
	}
	for _, typ := range slices.SortedFunc(maps.Keys(ch.defaults), func(a, b reflect.Type) int {
		return strings.Compare(a.String(), b.String())
	}) {
		lines = append(lines, "the program has "+visible(ch.defaults[typ]))
	}
	return lines
}

func sameStories(t *testing.T, c aggregateCase, got, want []string) {
	t.Helper()
	for i := range max(len(got), len(want)) {
		if i >= min(len(got), len(want)) {
			t.Fatalf("%+v: %d lines, want %d", c, len(got), len(want))
		} else if got[i] != want[i] {
			t.Fatalf("%+v, line %d:\n got %s\nwant %s", c, i, got[i], want[i])
		}
	}
}

// atEachAccess is a serde that a store must use at each access: it might write any value as null.
type atEachAccess[A any] struct{ serde.Serde[A] }

func (atEachAccess[A]) IsNull(A) bool { return false }
func (atEachAccess[A]) Null() (a A)   { return a }

func equalsATrip[A any](t *testing.T) {
	isNoCall := func(line string) bool { return !strings.HasPrefix(line[1:], " gets ") }
	for seed := range uint64((slicedShape + 1) * 8) {
		c := aggregateCase{seed: seed, shape: seed >> 3, onCommit: seed&1 != 0, skips: seed&2 != 0, spoils: seed&4 != 0}
		c.skips = c.skips && c.shape != hotShape // a refused partial aggregate is an error of the sink
		s := serde.JSON[A]()
		got := story(t, c, s, 30)
		sameStories(t, c, got, story[A](t, c, atEachAccess[A]{s}, 30))
		// Commits decide where partial aggregates end, and when OnCommit lets others change the program's memory.
		if c.shape != hotShape && !(c.onCommit && c.spoils) {
			other := story(t, c, s, 1+int(seed%3)*2)
			sameStories(t, c, slices.DeleteFunc(got, isNoCall), slices.DeleteFunc(other, isNoCall))
		}
	}
}

func TestRandomFunctionsSeeWhatATripThroughTheSerdeGives(t *testing.T) {
	t.Run("maps and slices", equalsATrip[mixedParts])
	t.Run("nested", equalsATrip[nestedParts])
	t.Run("pointer", equalsATrip[*cardParts])
	t.Run("omitted field", equalsATrip[omittedParts])
	t.Run("rounding marshaler", equalsATrip[roundedParts])
	t.Run("plain numbers", equalsATrip[plainNumbers])
	t.Run("floats", equalsATrip[floatNumbers])
	t.Run("numbers with an omitted field", equalsATrip[omittedNumbers])
	t.Run("numbers with a rounding marshaler", equalsATrip[roundedNumbers])
}

// privateSet has no plan: only its serde can copy it.
type privateSet struct{ members map[string]bool }

func TestKeepDecodedSparesTheSerdeAndChangesNoResult(t *testing.T) {
	texts, trips := serde.JSON[map[string]bool](), 0
	encode := func(dst []byte, m map[string]bool) ([]byte, error) { trips++; return texts.Encode(dst, m) }
	add := func(_, v string, m map[string]bool) map[string]bool {
		if m == nil {
			m = map[string]bool{}
		}
		m[v] = !m[v]
		return m
	}
	private := serde.Func(func(dst []byte, a privateSet) ([]byte, error) { return encode(dst, a.members) },
		func(src []byte) (a privateSet, err error) { a.members, err = texts.Decode(src); return a, err })
	for i := range uint64(aggregateShapes * 4) {
		c := aggregateCase{shape: i >> 2, onCommit: i&1 != 0}
		isPlain := i&2 != 0
		tell := func() (lines []string) {
			var updates []map[string]bool
			take := func(key string, values ...*map[string]bool) {
				for _, m := range values {
					if m != nil {
						lines, updates = append(lines, fmt.Sprint(key, *m)), append(updates, *m)
						(*m)["spoiled"] = true
					}
				}
			}
			members := func(a *privateSet) *map[string]bool {
				if a == nil {
					return nil
				}
				return &a.members
			}
			w := run(t, func(b *topology.Builder) {
				if isPlain {
					declareAggregate(b, c, serde.Func(encode, texts.Decode), add,
						func(k string, old, next *map[string]bool) { take(k, old, next) })
					return
				}
				declareAggregate(b, c, private, func(k, v string, a privateSet) privateSet {
					return privateSet{add(k, v, a.members)}
				}, func(k string, old, next *privateSet) { take(k, members(old), members(next)) })
			})
			trips = 0
			for i := range 100 {
				if w.send("in", fmt.Sprintf("k=%d@%d", i%7, 600+i/30)); i%50 == 49 {
					w.commit()
				}
			}
			return append(lines, fmt.Sprint(updates), fmt.Sprint(w.changelogs["all"]))
		}
		want := tell()
		allTrips := trips
		c.opts = []topology.StateOption{store.KeepDecoded()}
		sameStories(t, c, tell(), want)
		if isSpared := isPlain || c.onCommit && c.shape != 5; allTrips < 100 || isSpared && trips > allTrips/4 {
			t.Errorf("%+v, plain data %t: encoded %d times, and %d times without the option", c, isPlain, trips, allTrips)
		}
	}
}

func TestJoinGetsACopyOfAnAggregateThatOnlyItsSerdeCanCopy(t *testing.T) {
	texts := serde.JSON[map[string]bool]()
	private := serde.Func(func(dst []byte, a privateSet) ([]byte, error) { return texts.Encode(dst, a.members) },
		func(src []byte) (a privateSet, err error) { a.members, err = texts.Decode(src); return a, err })
	w := run(t, func(b *topology.Builder) {
		sets := b.Stream(visitsIn).GroupByKey().AggregateFrom("all", private, store.FiniteKeys(9),
			func() privateSet { return privateSet{map[string]bool{}} },
			func(_, v string, a privateSet) privateSet { a.members[v] = true; return a }, store.KeepDecoded())
		b.Stream(topology.NewTopic("asks", serde.String(), serde.String())).
			JoinTable(sets, func(_ string, a privateSet) string {
				defer clear(a.members)
				return fmt.Sprint(len(a.members))
			}).To(visitsOut)
	})
	w.send("in", "k=a@5", "k=b@5", "k=c@5")
	w.send("asks", "k=?@5", "k=?@5")
	w.wants("out", "k=3@5 k=3@5")
}
