package topologytest_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

// counter is an operator that counts the records of each key or of each value. There are several
// kinds, which all give the same numbers, as text.
type counter struct {
	slot  int    // number of its output topic
	name  string // name of its store
	old   string // old name, if the version declares a renaming
	fresh bool
	kind  int
	span  time.Duration // grace or TTL
	v     int           // store.Version
}

const (
	byKey = iota
	byKeyTTL
	byWindow
	byText // the store has another format
	byValue
	kinds
)

// id returns the name under which the state is found.
func (c counter) id() string {
	name := c.name
	if c.old != "" {
		name = c.old
	}
	return fmt.Sprint(name, "-v", c.v)
}

// format returns equal numbers for stores that can read each other's rows.
func (c counter) format() int {
	switch c.kind {
	case byKeyTTL, byValue:
		return byKey
	}
	return c.kind
}

func (c counter) String() string {
	return fmt.Sprintf("%d:%s(old %q fresh %v kind %d span %v v%d)", c.slot, c.name, c.old, c.fresh, c.kind, c.span, c.v)
}

var counted = topology.NewTopic("in", serde.String(), serde.String())

func slotTopic(slot int) topology.Topic[string, string] {
	return topology.NewTopic(fmt.Sprint("out-", slot), serde.String(), serde.String())
}

// declare builds a topology of counters, in their order.
func declare(t *rapid.T, counters []counter) *topology.Topology {
	b := topology.NewUnordered()
	in := b.Stream(counted)
	in.FilterValues(func(string) bool { return false }).To(slotTopic(9)) // every version reads the input
	text := func(_ string, n int64) string { return fmt.Sprint(n) }
	for _, c := range counters {
		opts := []topology.StateOption{}
		if c.v > 0 {
			opts = append(opts, store.Version(c.v))
		}
		if c.old != "" {
			opts = append(opts, store.Renamed(c.old))
		}
		if c.fresh {
			opts = append(opts, store.Renamed(""))
		}
		switch c.kind {
		case byKey:
			in.GroupByKey().Count(c.name, store.FiniteKeys(100), opts...).Stream().Map(func(k string, n int64) (string, string) { return k, text(k, n) }).To(slotTopic(c.slot))
		case byKeyTTL:
			in.GroupByKey().Count(c.name, store.TTL(c.span), opts...).Stream().Map(func(k string, n int64) (string, string) { return k, text(k, n) }).To(slotTopic(c.slot))
		case byValue:
			in.GroupBy(func(_, v string) string { return v }).Count(c.name, store.FiniteKeys(100), opts...).Stream().Map(func(k string, n int64) (string, string) { return k, text(k, n) }).To(slotTopic(c.slot))
		case byText:
			in.GroupByKey().Aggregate(c.name, serde.String(), store.FiniteKeys(100), func(_, _, sum string) string { return sum + "x" }, opts...).
				Stream().Map(func(k string, sum string) (string, string) { return k, fmt.Sprint(len(sum)) }).To(slotTopic(c.slot))
		case byWindow:
			in.GroupByKey().Windowed(window.Tumbling(24*time.Hour).Grace(c.span)).Count(c.name, opts...).Stream().
				Map(func(k window.Key[string], n int64) (string, string) { return k.Key, fmt.Sprint(n) }).To(slotTopic(c.slot))
		}
	}
	top, err := b.Build()
	if err != nil {
		t.Fatalf("%v: %v", counters, err)
	}
	return top
}

// kept is the contents of a store: counts by partition and key, and the partitions in which it has
// missed records.
type kept struct {
	format int
	counts map[int32]map[string]int
	missed map[int32]bool
	// through means that the last version that wrote the store had a repartition topic before it.
	through bool
}

const upgradePartitions = 3

// upgrades is a model of an application whose topology changes.
type upgrades struct {
	t      *rapid.T
	r      *rand.Rand
	d      *topologytest.Driver
	in     *topologytest.Input[string, string]
	outs   [4]*topologytest.Output[string, string] // by slot
	now    []counter
	stores map[string]*kept
	read   bool // any record was read
}

// change returns another version of the topology.
func (u *upgrades) change() []counter {
	next := slices.Clone(u.now)
	for range 1 + u.r.IntN(3) {
		switch u.r.IntN(5) {
		case 0: // add an operator, or bring one back
			slot := u.r.IntN(4)
			if !slices.ContainsFunc(next, func(c counter) bool { return c.slot == slot }) {
				next = append(next, counter{slot: slot, name: fmt.Sprint("store-", slot), kind: u.r.IntN(kinds), span: time.Duration(24+u.r.IntN(900)) * time.Hour})
			}
		case 1: // remove one
			if len(next) > 0 {
				i := u.r.IntN(len(next))
				next = slices.Delete(next, i, i+1)
			}
		case 2: // change the order
			u.r.Shuffle(len(next), func(i, k int) { next[i], next[k] = next[k], next[i] })
		case 3: // change the grace or TTL
			for i := range next {
				next[i].span = time.Duration(24+u.r.IntN(900)) * time.Hour
			}
		case 4: // rename one, and declare it
			if len(next) > 0 {
				c := &next[u.r.IntN(len(next))]
				if c.old == "" {
					c.old, c.fresh, c.name = c.name, false, c.name+"-new"
				} else {
					c.old, c.name = "", c.old
				}
			}
		}
	}
	return next
}

// wrong returns the counters that cannot go on with their state, each with the reason.
func (u *upgrades) wrong(next []counter) map[int]string {
	out := make(map[int]string)
	declared := make(map[string]bool)
	for _, c := range next {
		declared[c.id()] = true
	}
	for i, c := range next {
		s := u.stores[c.id()]
		if s == nil || len(s.counts) == 0 {
			for id, other := range u.stores {
				if !declared[id] && other.format == c.format() && !c.fresh && u.read && !strings.HasPrefix(id, c.name+"-v") {
					out[i] = "maybe renamed" // only while the offsets of a partition still list the other store
				}
			}
		}
		if s == nil {
			continue
		}
		if s.format != c.format() {
			out[i] = "format"
			if len(s.counts) == 0 { // may start, because there is no state to read
				out[i] = "other format, empty"
			}
			continue
		}
		if s.through && c.kind != byValue {
			out[i] = "fed by another topic" // even if all records of the old topic were read
		}
		for p, missed := range s.missed {
			if missed && (len(s.counts[p]) > 0 || c.kind == byValue && len(s.counts) > 0) {
				out[i] = "behind"
			}
		}
	}
	return out
}

// upgrade starts another version. If this is refused, it follows one of the remedies.
func (u *upgrades) upgrade(next []counter) {
	u.t.Helper()
	wrong := u.wrong(next)
	err := u.d.Upgrade(declare(u.t, next))
	u.t.Logf("upgrade to %v: wrong %v, error %v", next, wrong, err)
	must := 0
	for _, why := range wrong {
		if why == "behind" || why == "format" {
			must++
		}
	}
	switch {
	case err == nil && must > 0:
		u.t.Fatalf("started although %v", wrong)
	case err != nil && len(wrong) == 0:
		u.t.Fatalf("refused for no reason")
	case err != nil:
		if u.r.IntN(3) == 0 {
			return // going back means to change nothing
		}
		var opts []topologytest.Option
		gaps := u.r.IntN(2) == 0
		if gaps {
			opts = append(opts, topologytest.AllowMovedOffsets())
		}
		for i, why := range wrong {
			switch {
			case why == "maybe renamed":
				next[i].fresh = true
			case strings.Contains(why, "format") || !gaps:
				for u.stores[next[i].id()] != nil {
					next[i].v++
				}
			}
		}
		if err = u.d.Upgrade(declare(u.t, next), opts...); err != nil {
			u.t.Fatalf("the remedy is refused: %v, for %v", err, next)
		}
		u.t.Logf("remedied to %v, gaps %v", next, gaps)
	}
	u.now = next
	for _, c := range next {
		s := u.stores[c.id()]
		if s == nil {
			s = &kept{format: c.format(), counts: make(map[int32]map[string]int)}
			u.stores[c.id()] = s
		}
		if s.missed = make(map[int32]bool); len(s.counts) == 0 {
			s.format = c.format()
		}
	}
}

func (u *upgrades) send(key, value string) {
	u.t.Logf("send %s=%s", key, value)
	u.in.Send(key, value)
	u.read = true
	partition := graph.Partition([]byte(key), upgradePartitions)
	running := make(map[string]bool)
	for _, c := range u.now {
		running[c.id()] = true
		s, at, k := u.stores[c.id()], partition, key
		if c.kind == byValue {
			at, k = graph.Partition([]byte(value), upgradePartitions), value
		}
		if s.counts[at] == nil {
			s.counts[at] = make(map[string]int)
		}
		s.counts[at][k]++
		s.through = c.kind == byValue
		want := fmt.Sprint(k, "=", s.counts[at][k])
		for i, got := range u.outs[c.slot].Take() {
			if got := fmt.Sprint(got.Key, "=", got.Value); i > 0 || got != want {
				u.t.Fatalf("%v: result %d is %s, want %s", c, i, got, want)
			}
			want = "none"
		}
		if want != "none" {
			u.t.Fatalf("%v: no result, want %s", c, want)
		}
	}
	for id, s := range u.stores {
		if !running[id] {
			s.missed[partition] = true
		}
	}
}

// GroupBy sends records through a topic that is named after the store. So a store with another name
// has new inputs too.
func TestStoreBehindATopicOfItsNameIsNotRenamedInSilence(t *testing.T) {
	totals := topology.NewTopic("totals", serde.String(), serde.Int64())
	counting := func(name string, opts ...topology.StateOption) *topology.Topology {
		b := topology.NewUnordered()
		b.Stream(counted).GroupBy(func(_, v string) string { return v }).Count(name, store.FiniteKeys(100), opts...).To(totals)
		top, err := b.Build()
		if err != nil {
			t.Fatal(err)
		}
		return top
	}
	d := topologytest.New(t, counting("first"), topologytest.Partitions(upgradePartitions))
	if err := d.Upgrade(counting("words")); err != nil {
		t.Errorf("nothing was read, and the new name is refused: %v", err)
	}
	in, out := d.Input(counted), d.Output(totals)
	in.Send("k", "a")
	out.Next("a", 1)
	if err := d.Upgrade(counting("counts")); err == nil || !strings.Contains(err.Error(), `store.Renamed("words")`) {
		t.Errorf("the new name gives %v", err)
	}
	if err := d.Upgrade(counting("counts", store.Renamed("words"))); err != nil {
		t.Fatal(err)
	}
	in.Send("k", "a")
	out.Next("a", 2)
	if err := d.Upgrade(counting("others", store.Renamed(""))); err != nil {
		t.Fatal(err)
	}
	in.Send("k", "a")
	out.Next("a", 1)
}

// After a rollback, the error names ways out. Each of them must work as it is written there.
func TestWaysOutOfARefusedRollback(t *testing.T) {
	totals := topology.NewTopic("totals", serde.String(), serde.Int64())
	counting := func(name string, opts ...topology.StateOption) *topology.Topology {
		b := topology.NewUnordered()
		b.Stream(counted).GroupByKey().Count(name, store.FiniteKeys(100), opts...).To(totals)
		top, err := b.Build()
		if err != nil {
			t.Fatal(err)
		}
		return top
	}
	for name, c := range map[string]struct {
		text string
		next *topology.Topology
		opts []topologytest.Option
		want int64 // count of the next record
	}{
		"another version":    {"#after-a-rollback", counting("words", store.Version(1)), nil, 1},
		"the version before": {"#after-a-rollback", counting("others", store.Renamed("")), nil, 3},
		"to accept the missing": {"start once with Config.AllowMovedOffsets", counting("words"),
			[]topologytest.Option{topologytest.AllowMovedOffsets()}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			d := topologytest.New(t, counting("words"))
			in, out := d.Input(counted), d.Output(totals)
			in.Send("k", "a")
			out.Next("k", 1)
			if err := d.Upgrade(counting("others", store.Renamed(""))); err != nil {
				t.Fatal(err)
			}
			in.Send("k", "a")
			in.Send("k", "a")
			out.Next("k", 1)
			out.Next("k", 2)
			if err := d.Upgrade(counting("words")); err == nil || !strings.Contains(err.Error(), c.text) {
				t.Fatalf("refused with %v, want %q", err, c.text)
			}
			if err := d.Upgrade(c.next, c.opts...); err != nil {
				t.Fatal(err)
			}
			if err := d.Upgrade(c.next); err != nil {
				t.Errorf("the start after that is refused: %v", err)
			}
			in.Send("k", "a")
			out.Next("k", c.want)
		})
	}
}

// Version 1 of the store was used, so another format takes version 2.
func TestErrorNamesAVersionOfTheStoreThatWasNotUsed(t *testing.T) {
	out, values := slotTopic(0), serde.String()
	texts := func(opts ...topology.StateOption) *topology.Topology {
		b := topology.NewUnordered()
		b.Stream(counted).GroupByKey().Aggregate("words", values, store.FiniteKeys(100),
			func(_, v, sum string) string { return sum + v }, opts...).To(out)
		top, err := b.Build()
		if err != nil {
			t.Fatal(err)
		}
		return top
	}
	d := topologytest.New(t, texts())
	in := d.Input(counted)
	in.Send("k", "a")
	if err := d.Upgrade(texts(store.Version(1))); err != nil {
		t.Fatal(err)
	}
	in.Send("k", "b")
	if err := d.Upgrade(texts(), topologytest.AllowMovedOffsets()); err != nil {
		t.Fatal(err)
	}
	in.Send("k", "c")
	values = serde.JSON[string]()
	if err := d.Upgrade(texts()); err == nil || !strings.Contains(err.Error(), "declare store.Version(2)") {
		t.Errorf("refused with %v", err)
	}
}

// These versions lose the store "words" and have a store of the same format that is empty in most
// partitions. The store is no renamed one.
func TestStoreThatIsLostIsNotTakenForAnother(t *testing.T) {
	other := topology.NewTopic("other", serde.String(), serde.String())
	byValue := func(_, v string) string { return v }
	version := func(declare func(b *topology.Builder, in topology.Stream[string, string])) *topology.Topology {
		b := topology.NewUnordered()
		declare(b, b.Stream(counted))
		top, err := b.Build()
		if err != nil {
			t.Fatal(err)
		}
		return top
	}
	for name, next := range map[string]func(b *topology.Builder, in topology.Stream[string, string]){
		"it goes on": func(_ *topology.Builder, in topology.Stream[string, string]) {
			in.GroupBy(byValue).Count("values", store.FiniteKeys(100))
		},
		"it has a new input": func(_ *topology.Builder, in topology.Stream[string, string]) {
			in.Repartition("new").GroupByKey().Count("keys", store.FiniteKeys(100))
		},
		"it reads another topic from the start": func(b *topology.Builder, in topology.Stream[string, string]) {
			in.FilterValues(func(string) bool { return false }).To(slotTopic(9))
			b.Stream(other).GroupBy(byValue).Count("others", store.FiniteKeys(100))
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := topologytest.New(t, version(func(_ *topology.Builder, in topology.Stream[string, string]) {
				in.GroupBy(byValue).Count("words", store.FiniteKeys(100))
				in.GroupBy(byValue).Count("values", store.FiniteKeys(100))
				in.GroupByKey().Count("keys", store.FiniteKeys(100))
			}), topologytest.Partitions(upgradePartitions))
			d.Input(counted).Send("k", "a")
			if err := d.Upgrade(version(next)); err != nil {
				t.Error(err)
			}
		})
	}
}

// The topology changes at random between records. Operators are added, removed, reordered and
// renamed, change their spans and formats, and are rolled back. Each start either goes on with the
// right numbers, or is refused with a remedy that works. Use -rapid.checks=2000 for a longer test.
func TestTopologyChangesAtRandom(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		u := &upgrades{t: t, r: rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 1)), stores: make(map[string]*kept)}
		u.d = topologytest.New(t, declare(t, nil), topologytest.Partitions(upgradePartitions))
		u.in = u.d.Input(counted)
		for slot := range u.outs {
			u.outs[slot] = u.d.Output(slotTopic(slot))
		}
		for range 6 {
			u.upgrade(u.change())
			if u.r.IntN(4) == 0 {
				u.t.Log("restart without disk")
				u.d.Restart()
			}
			for range u.r.IntN(8) {
				u.send(string(rune('a'+u.r.IntN(6))), string(rune('a'+u.r.IntN(4))))
			}
		}
	})
}
