//go:build scenarios

package regrouping_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

type table = topology.Table[string, int64]

var (
	many                  = store.FiniteKeys(10_000)
	in, factors           = topic("in"), topic("factors")
	sums, maxima, members = topic("sums"), topic("maxima"), topic("members")
)

func topic(name string) topology.Topic[string, int64] {
	return topology.NewTopic(name, serde.String(), serde.Int64())
}

func plus(a, b int64) int64  { return a + b }
func minus(a, b int64) int64 { return a - b }
func same(v int64) int64     { return v }

func build(t testing.TB, declare func(*topology.Builder)) *topology.Topology {
	t.Helper()
	b := topology.NewStrict(0)
	declare(b)
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	return top
}

func upgrade(t *testing.T, d *topologytest.Driver, declare func(*topology.Builder)) {
	t.Helper()
	if err := d.Upgrade(build(t, declare)); err != nil {
		t.Fatal(err)
	}
}

func withoutZeros(m map[string]int64) map[string]int64 {
	maps.DeleteFunc(m, func(_ string, v int64) bool { return v == 0 })
	return m
}

func expect(t *testing.T, d *topologytest.Driver, out topology.Topic[string, int64], want map[string]int64) {
	t.Helper()
	if got := withoutZeros(d.Output(out).Map()); !maps.Equal(got, withoutZeros(want)) {
		t.Fatalf("%s has %v, want %v", out.Name(), got, want)
	}
}

// version stands for the functions of a build.
type version struct{ skips, groups, factor int64 }

func (x version) keeps(_ string, v int64) bool { return v%x.skips != 0 }
func (x version) scale(v int64) int64          { return v * x.factor }

func (x version) group(_ string, v int64) (string, int64) { return fmt.Sprint("g", v%x.groups), v }

// shapes are ways from the input to a grouping.
var shapes = map[string]func(*topology.Builder, version) table{
	"table": func(b *topology.Builder, x version) table {
		return b.Table("rows", in, many).Filter(x.keeps).MapValues(x.scale)
	},
	"SourceIsChangelog": func(b *topology.Builder, x version) table {
		return b.Table("rows", in, many, topology.SourceIsChangelog()).Filter(x.keeps).MapValues(x.scale)
	},
	"ToTable": func(b *topology.Builder, x version) table {
		return b.Stream(in).ToTable("rows", many).Filter(x.keeps).MapValues(x.scale)
	},
	"versioned": func(b *topology.Builder, x version) table {
		return b.VersionedTable("rows", in, many, time.Hour).Filter(x.keeps).MapValues(x.scale)
	},
	"OnCommit": func(b *topology.Builder, x version) table {
		return b.Table("rows", in, many).Filter(x.keeps).OnCommit().MapValues(x.scale)
	},
	"join": func(b *topology.Builder, x version) table {
		return b.Table("rows", in, many).Filter(x.keeps).
			LeftJoin(b.Table("factors", factors, many), func(v int64, _ *int64) int64 { return x.scale(v) })
	},
}

// Each row counts as the build that has last updated it says.
func TestRowsLeaveTheGroupsThatTheyHaveJoined(t *testing.T) {
	for name, shape := range shapes {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(2) {
				runHistory(t, rand.New(rand.NewPCG(seed, 6)), shape, seed%2 == 0)
			}
		})
	}
}

func runHistory(t *testing.T, random *rand.Rand, shape func(*topology.Builder, version) table, isShared bool) {
	var x version
	var opts []topology.GroupOption
	if isShared {
		opts = append(opts, topology.Shared("groups"))
	}
	next := func(b *topology.Builder) {
		x = version{2 + random.Int64N(3), 1 + random.Int64N(4), 1 + random.Int64N(3)}
		rows := shape(b, x)
		groups := rows.GroupBy(x.group, opts...)
		groups.Reduce("sum", many, plus, minus).To(sums)
		groups.Max("max", many, same).To(maxima)
		rows.GroupBy(x.group).CountDistinct("members", many, same).To(members)
	}
	d := topologytest.New(t, build(t, next), topologytest.Partitions(2))
	type share struct {
		group string
		value int64
	}
	shares := make(map[string]share)
	for range 100 {
		key, v := strconv.Itoa(random.IntN(12)), 1+random.Int64N(30)
		switch n := random.IntN(20); {
		case n == 0:
			upgrade(t, d, next)
		case n == 1:
			d.Restart()
		case n < 5:
			d.Input(in).SendNull(key)
			delete(shares, key)
		default:
			d.Input(in).Send(key, v)
			delete(shares, key)
			if x.keeps(key, v) {
				group, value := x.group(key, x.scale(v))
				shares[key] = share{group, value}
			}
		}
		sum, most, distinct, seen := map[string]int64{}, map[string]int64{}, map[string]int64{}, map[share]bool{}
		for _, s := range shares {
			sum[s.group], most[s.group] = sum[s.group]+s.value, max(most[s.group], s.value)
			if !seen[s] {
				seen[s] = true
				distinct[s.group]++
			}
		}
		expect(t, d, sums, sum)
		expect(t, d, maxima, most)
		expect(t, d, members, distinct)
	}
}

func counting(keeps func(int64) bool, opts ...topology.GroupOption) func(*topology.Builder) {
	return func(b *topology.Builder) {
		b.Table("rows", in, store.TTL(time.Hour)).Filter(func(_ string, v int64) bool { return keeps(v) }).
			GroupBy(func(_ string, v int64) (string, int64) { return "all", v }, opts...).Count("n", many).To(sums)
	}
}

func isAny(int64) bool    { return true }
func isEven(v int64) bool { return v%2 == 0 }

func TestRowThatANewFilterSkipsLeavesWhenItExpires(t *testing.T) {
	d := topologytest.New(t, build(t, counting(isAny)), topologytest.Partitions(1))
	d.Input(in).Send("a", 1)
	upgrade(t, d, counting(isEven))
	d.Input(in).SendAt(d.At(3*time.Hour), "b", 2)
	expect(t, d, sums, map[string]int64{"all": 1})
	if log := d.Changelog("n-contributions"); len(log) != 3 {
		t.Errorf("the store has got %v, want two rows and a delete", log)
	}
}

// Shared gives the grouping another topic, and so a new store.
func TestNewStoreIsFilledFromTheTable(t *testing.T) {
	const rows = 2500 // more than a scan reads
	d := topologytest.New(t, build(t, counting(isAny)), topologytest.Partitions(1))
	for i := range int64(rows) {
		d.Input(in).Send(fmt.Sprint(i), i)
	}
	upgrade(t, d, counting(isAny, topology.Shared("groups")))
	upgrade(t, d, counting(isEven, topology.Shared("groups")))
	expect(t, d, sums, map[string]int64{"all": rows})
	for i := range int64(rows) {
		d.Input(in).Send(fmt.Sprint(i), 2*i+1)
	}
	expect(t, d, sums, map[string]int64{})
}

func TestRowThatTheFillCannotGroupStopsNothingAndLeavesLater(t *testing.T) {
	const dormant = 13
	type faults struct{ filter, group int64 } // the value for which each fails
	declare := func(fails faults, opts ...topology.GroupOption) func(*topology.Builder) {
		check := func(v, refused int64) int64 {
			if v == refused {
				panic("an old row")
			}
			return v
		}
		return func(b *topology.Builder) {
			b.Table("rows", in, many).
				Filter(func(_ string, v int64) bool { return check(v, fails.filter) > 0 }).
				GroupBy(func(_ string, v int64) (string, int64) { return "all", check(v, fails.group) }, opts...).
				Reduce("sum", many, plus, minus).To(sums)
		}
	}
	for name, fails := range map[string]faults{"filter": {filter: dormant}, "GroupBy": {group: dormant}} {
		t.Run(name, func(t *testing.T) {
			d := topologytest.New(t, build(t, declare(faults{})), topologytest.Partitions(1))
			d.Input(in).Send("a", dormant)
			d.Input(in).Send("b", 100)
			upgrade(t, d, declare(fails, topology.Shared("groups")))
			d.Input(in).Send("b", 200)
			expect(t, d, sums, map[string]int64{"all": 200 + dormant})
			upgrade(t, d, declare(faults{}, topology.Shared("groups")))
			d.Input(in).SendNull("a")
			expect(t, d, sums, map[string]int64{"all": 200})
		})
	}
}

func summing[V any](value func(int64) V, cents func(V) int64) func(*topology.Builder) {
	return func(b *topology.Builder) {
		b.DefaultJSON()
		b.Table("rows", in, many).GroupBy(func(_ string, v int64) (string, V) { return "all", value(v) }).
			Aggregate("sum", serde.Int64(), many,
				func(_ string, v V, sum int64) int64 { return sum + cents(v) },
				func(_ string, v V, sum int64) int64 { return sum - cents(v) }).To(sums)
	}
}

func TestValuesOfAnotherTypeAreComputedAgain(t *testing.T) {
	type before struct{ Cents int64 }
	type renamed struct{ Amount int64 }
	d := topologytest.New(t, build(t, summing(same, same)))
	for _, next := range []func(*topology.Builder){
		summing(func(v int64) float64 { return float64(v) }, func(v float64) int64 { return int64(v) }),
		summing(func(v int64) before { return before{v} }, func(v before) int64 { return v.Cents }),
		summing(func(v int64) renamed { return renamed{v} }, func(v renamed) int64 { return v.Amount }),
	} {
		d.Input(in).Send("a", 500)
		upgrade(t, d, next)
		d.Input(in).Send("a", 7)
		expect(t, d, sums, map[string]int64{"all": 7})
	}
}
