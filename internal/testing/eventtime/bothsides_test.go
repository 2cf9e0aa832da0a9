//go:build scenarios

package eventtime

import (
	"cmp"
	"flag"
	"fmt"
	"hash/crc32"
	"maps"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

type rowTable = topology.Table[string, string]

// cogroupOf has the rows of a table as its second input.
func cogroupOf(b *topology.Builder, name string, rows rowTable) rowTable {
	add := func(_, v, all string) string { return all + v }
	return b.Stream(other).GroupByKey().Cogroup(add).And(rows.Stream().GroupByKey(), add).
		Aggregate(name, serde.String(), many)
}

func concat(a, b string) string { return a + "+" + b }

// countValues sends how many rows have each value.
func countValues(rows rowTable, name string) {
	rows.GroupBy(func(_, v string) (string, string) { return v, v }).Count(name, many).
		MapValues(func(n int64) string { return strconv.FormatInt(n, 10) }).To(out)
}

// countsIn prints those counts that are not 0.
func countsIn(d *topologytest.Driver) string {
	counts := d.Output(out).Map()
	maps.DeleteFunc(counts, func(_, n string) bool { return n == "0" })
	return fmt.Sprint(counts)
}

// An update of the table reaches the join through both sides.
func TestJoinOfACogroupWithItsSecondInputCountsARowOnce(t *testing.T) {
	same := func(v string) string { return v }
	for name, join := range map[string]func(b *topology.Builder, rows rowTable) rowTable{
		"left": func(b *topology.Builder, rows rowTable) rowTable {
			return cogroupOf(b, "both", rows).Join(rows, concat)
		},
		"right": func(b *topology.Builder, rows rowTable) rowTable {
			return rows.Join(cogroupOf(b, "both", rows), func(a, b string) string { return concat(b, a) })
		},
		"stored": func(b *topology.Builder, rows rowTable) rowTable {
			return cogroupOf(b, "both", rows).Join(rows, concat).Stored("joined")
		},
		"mapped": func(b *topology.Builder, rows rowTable) rowTable {
			return cogroupOf(b, "both", rows).Join(rows.MapValues(same), concat)
		},
		"two cogroups": func(b *topology.Builder, rows rowTable) rowTable {
			first, second := cogroupOf(b, "first", rows), cogroupOf(b, "second", rows)
			return first.Join(rows, concat).Join(second, func(a, b string) string { return b + a[len(b):] })
		},
		"two cogroups, table first": func(b *topology.Builder, rows rowTable) rowTable {
			side := rows.MapValues(same)
			first, second := cogroupOf(b, "first", rows), cogroupOf(b, "second", rows)
			return first.Join(side, concat).Join(second, func(a, b string) string { return b + a[len(b):] })
		},
		"both mapped": func(b *topology.Builder, rows rowTable) rowTable {
			rows = rows.MapValues(same)
			return cogroupOf(b, "both", rows).Join(rows, concat)
		},
	} {
		top := build(t, func(b *topology.Builder) {
			b.Default(serde.String())
			countValues(join(b, b.Table("rows", in, many)), "n")
		})
		d := topologytest.New(t, top, topologytest.Partitions(1))
		feed(d, record("in", "k", "x", past), record("in", "k", "y", past), record("other", "k", "z", past))
		if got := countsIn(d); got != "map[xyz+y:1]" {
			t.Errorf("%s: the counts of one row are %v", name, got)
		}
	}
}

// The table's update comes to one join directly first, and to the other through its cogroup first.
func TestTwoJoinsWithCogroupsCountARowOnce(t *testing.T) {
	top := build(t, func(b *topology.Builder) {
		b.Default(serde.String())
		rows := b.Table("rows", in, many)
		upper, lower := rows.MapValues(strings.ToUpper), rows.MapValues(strings.ToLower)
		countValues(cogroupOf(b, "upper", upper).Join(lower, concat), "a")
		countValues(cogroupOf(b, "lower", lower).Join(upper, concat), "b")
	})
	d := topologytest.New(t, top, topologytest.Partitions(1))
	feed(d, record("in", "k", "x", past), record("in", "k", "y", past))
	if got := countsIn(d); got != "map[XY+y:1 xy+Y:1]" {
		t.Errorf("the counts are %v", got)
	}
}

func TestJoinWithACogroupTakesOutARowWhoseFunctionFails(t *testing.T) {
	inWorld(t, 1, func(w world) {
		config := w.Config("app")
		config.OnProcessError = topology.Skip
		w.SendAtOnce(record("in", "k", "x", past), record("in", "k", "bad", past))
		w.Start(builder(func(b *topology.Builder) {
			b.Default(serde.String())
			rows := b.Table("rows", in, many)
			countValues(cogroupOf(b, "both", rows).Join(rows, func(a, b string) string {
				if strings.Contains(a+b, "bad") {
					panic("a bad row")
				}
				return concat(a, b)
			}), "n")
		}), config)
		if w.Wait(20 * time.Second); !strings.HasSuffix(w.valuesOf("x+x"), "1 0") {
			w.T.Errorf("the counts of the first row are %q", w.valuesOf("x+x"))
		}
	})
}

func TestJoinWithACogroupLetsFunctionsChangeOldRows(t *testing.T) {
	changeOldRows(t, func(v []string) string { v[0] += "!"; return v[0] })
	changeOldRows(t, func(v []any) string { v[0] = fmt.Sprint(v[0], "!"); return v[0].(string) }) // not plain data
}

func changeOldRows[V any](t *testing.T, mark func(V) string) {
	top := build(t, func(b *topology.Builder) {
		b.Default(serde.String())
		rows := b.Table("rows", topology.NewTopic("in", serde.String(), serde.JSON[V]()), many)
		marked := rows.MapValues(mark)
		countValues(marked, "marked")
		countValues(cogroupOf(b, "both", rows.MapValues(func(V) string { return "c" })).Join(marked, concat), "n")
	})
	d := topologytest.New(t, top, topologytest.Partitions(1))
	feed(d, record("in", "k", `["x"]`, past), record("in", "k", `["y"]`, past))
	if countsIn(d) != "map[cc+y!:1 y!:1]" {
		t.Errorf("%T: the counts are %v", mark, countsIn(d))
	}
}

func TestJoinWithACogroupSendsNoDeleteOfARowThatItNeverHad(t *testing.T) {
	top := build(t, func(b *topology.Builder) {
		b.Default(serde.String())
		rows := b.Table("rows", in, many)
		cogroupOf(b, "both", rows).Join(rows, concat).
			Changes(func(string, topology.Change[string]) string { return "changed" }).To(out)
	})
	d := topologytest.New(t, top, topologytest.Partitions(1))
	d.Input(in).SendNullAt(past, "absent")
	if feed(d, record("in", "k", "x", past)); fmt.Sprint(d.Output(out).Map()) != "map[k:changed]" {
		t.Errorf("the changes are %v", d.Output(out).Map())
	}
}

// looseKey cannot be compared with ==, if its field holds a slice.
type looseKey struct{ Parts any }

func TestJoinWithACogroupTakesKeysThatOnlyTheirBytesTellApart(t *testing.T) {
	top := build(t, func(b *topology.Builder) {
		b.Default(serde.String())
		b.Default(serde.JSON[looseKey]())
		add, loose := func(_ looseKey, v, all string) string { return all + v }, serde.JSON[looseKey]()
		rows := b.Table("rows", topology.NewTopic("in", loose, serde.String()), many)
		both := b.Stream(topology.NewTopic("other", loose, serde.String())).GroupByKey().Cogroup(add).
			And(rows.Stream().GroupByKey(), add).Aggregate("both", serde.String(), many)
		both.Join(rows, concat).GroupBy(func(_ looseKey, v string) (string, string) { return v, v }).Count("n", many).
			MapValues(func(n int64) string { return strconv.FormatInt(n, 10) }).To(out)
	})
	d := topologytest.New(t, top, topologytest.Partitions(1))
	feed(d, record("in", `{"Parts":[1]}`, "x", past), record("in", `{"Parts":[1]}`, "y", past))
	if got := countsIn(d); got != "map[xy+y:1]" {
		t.Errorf("the counts are %v", got)
	}
}

func TestJoinOfAWindowedCogroupWithItsSecondInputCountsARowOnce(t *testing.T) {
	top := build(t, func(b *topology.Builder) {
		b.Default(serde.String())
		add, hours := func(_, v, all string) string { return all + v }, window.Tumbling(time.Hour)
		rows := b.Stream(in).GroupByKey().Windowed(hours).Reduce("rows", func(_, v string) string { return v })
		topology.WindowKeyedTable(rows) // it shares the outlet
		updates := rows.Stream().ByKey(func(_ window.Key[string], v string) string { return v })
		b.Stream(other).GroupByKey().Cogroup(add).And(updates.GroupByKey(), add).Windowed(hours).
			Aggregate("both", serde.String()).Join(rows, concat).
			GroupBy(func(_ window.Key[string], v string) (string, string) { return v, v }).Count("n", many).
			MapValues(func(n int64) string { return strconv.FormatInt(n, 10) }).To(out)
	})
	d := topologytest.New(t, top, topologytest.Partitions(1))
	feed(d, record("in", "k", "x", past), record("in", "k", "y", past))
	if got := countsIn(d); got != "map[xy+y:1]" {
		t.Errorf("the counts are %v", got)
	}
}

// The delete of a row changes the cogroup, before or after it has reached the join.
func TestExpiredRowLeavesItsJoinWithACogroup(t *testing.T) {
	for name, keep := range map[string]func(rowTable) rowTable{
		"computed": func(x rowTable) rowTable { return x },
		"stored":   func(x rowTable) rowTable { return x.Stored("joined") },
		"mapped":   func(x rowTable) rowTable { return x.Stored("joined") },
	} {
		for _, isJoinFirst := range []bool{false, true} {
			top := build(t, func(b *topology.Builder) {
				b.Default(serde.String())
				rows := b.Table("rows", in, store.TTL(time.Minute))
				side := rows
				if isJoinFirst {
					side = rows.MapValues(strings.ToLower)
				}
				add := func(_, v, all string) string { return all + v }
				changes := rows.Changes(func(string, topology.Change[string]) string { return "c" })
				both := b.Stream(other).GroupByKey().Cogroup(add).And(changes.GroupByKey(), add).
					Aggregate("both", serde.String(), many)
				if name == "mapped" {
					both = both.MapValues(strings.ToLower)
				}
				countValues(keep(both.Join(side, concat)), "n")
			})
			d := topologytest.New(t, top, topologytest.Partitions(1))
			feed(d, record("in", "k", "x", second(1)), record("in", "later", "y", second(100)))
			if got := countsIn(d); got != "map[c+y:1]" {
				t.Errorf("%s, join first: %v: the counts are %v", name, isJoinFirst, got)
			}
		}
	}
}

func TestBuildAcceptsJoinsWithACogroupThatWereRight(t *testing.T) {
	build(t, func(b *topology.Builder) {
		b.Default(serde.String())
		add, rows := func(_, v, all string) string { return all + v }, b.Table("rows", in, store.TTL(time.Hour))
		both := b.Stream(other).GroupByKey().Cogroup(add).And(rows.Stream().GroupByKey(), add).
			Aggregate("both", serde.String(), many)
		first := func(a string, _ *string) string { return a }
		third := b.Table("third", topology.NewTopic("third", serde.String(), serde.String()), many)
		both.Join(rows, func(a, _ string) string { return a }).LeftJoin(third, first).To(out)
		b.Stream(topology.NewTopic("fourth", serde.String(), serde.String())).
			JoinTableWithin("waits", both, time.Second, func(v, _ string) string { return v }).
			GroupByKey().Reduce("last", many, func(_, v string) string { return v }).LeftJoin(rows, first).To(out)
	})
}

// drawnTable is a table of a random topology. want computes a row from those of earlier tables.
type drawnTable struct {
	rowTable
	want func(rows []string) string // "" is no row; nil if the table has rows of its own
}

// drawTable adds a table that comes from some of the earlier ones.
func drawTable(b *topology.Builder, random *rand.Rand, all []drawnTable) (drawnTable, string) {
	i, j, name := random.IntN(len(all)), random.IntN(len(all)), fmt.Sprint("t", len(all))
	short := func(s string) string { return fmt.Sprint(crc32.ChecksumIEEE([]byte(s)) % 1000) }
	isKept := func(_, v string) bool { return len(v) > 0 && v[len(v)-1]%3 > 0 }
	pair := func(l, r *string) string { return short(*cmp.Or(l, new("")) + "+" + *cmp.Or(r, new(""))) }
	joined := func(keepsLeft, keepsRight bool) func([]string) string {
		return func(rows []string) string {
			if rows[i]+rows[j] == "" || rows[i] == "" && !keepsRight || rows[j] == "" && !keepsLeft {
				return ""
			}
			return pair(&rows[i], &rows[j])
		}
	}
	from, kind := all[i].rowTable, random.IntN(8)
	story := fmt.Sprintf("%s = kind %d of t%d, t%d", name, kind, i, j)
	switch kind {
	case 0:
		return drawnTable{from.Filter(isKept), func(rows []string) string {
			if !isKept("", rows[i]) {
				return ""
			}
			return rows[i]
		}}, story
	case 1, 2, 3:
		changes := from.Changes(func(_ string, c topology.Change[string]) string { return pair(c.New, nil) })
		if kind > 1 {
			changes = from.Stream()
		}
		add := func(_, v, all string) string { return short(all + v) }
		return drawnTable{rowTable: b.Stream(other).GroupByKey().Cogroup(add).And(changes.GroupByKey(), add).
			Aggregate(name, serde.String(), many)}, story
	case 4:
		return drawnTable{from.LeftJoin(all[j].rowTable, func(l string, r *string) string { return pair(&l, r) }),
			joined(true, false)}, story
	case 5:
		return drawnTable{from.OuterJoin(all[j].rowTable, pair), joined(true, true)}, story
	}
	inner := from.Join(all[j].rowTable, func(l, r string) string { return pair(&l, &r) })
	return drawnTable{inner, joined(false, false)}, story
}

// Each table must end with the rows that follow from those before it, and each row must count once.
func TestRandomJoinsWithCogroupsEndWithTheRightRows(t *testing.T) {
	accepted := 0
	for seed := range uint64(*joinSeeds) {
		b, random := topology.NewUnordered(), rand.New(rand.NewPCG(seed, 0))
		b.Default(serde.String())
		var first rowTable
		if b.Stream(other).To(topic("events")); seed%2 == 0 {
			first = b.Table("t0", in, many)
		} else {
			first = b.Table("t0", in, store.TTL(time.Minute))
		}
		all, stories := []drawnTable{{rowTable: first}}, []string(nil)
		for range 2 + random.IntN(4) {
			next, story := drawTable(b, random, all)
			all, stories = append(all, next), append(stories, story)
		}
		for i, x := range all {
			x.To(topic(fmt.Sprint("rows", i)))
		}
		isCounted := random.IntN(4) > 0
		if isCounted {
			countValues(all[len(all)-1].rowTable, "n")
		}
		top, err := b.Build()
		if err != nil {
			continue
		}
		accepted++
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			d, at := topologytest.New(t, top, topologytest.Partitions(1)), 0
			for range 20 {
				at += []int{1, 1, 1, 70}[random.IntN(4)]
				switch key := fmt.Sprint(random.IntN(2)); random.IntN(6) {
				case 0:
					d.Input(in).SendNullAt(second(at), key)
				case 1, 2:
					d.Input(other).SendAt(second(at), key, fmt.Sprint(at))
				default:
					d.Input(in).SendAt(second(at), key, fmt.Sprint(at))
				}
				d.CatchUp()
			}
			counts := map[string]int{}
			for _, key := range []string{"0", "1"} {
				var rows []string
				for i, x := range all {
					rows = append(rows, d.Output(topic(fmt.Sprint("rows", i))).Map()[key])
					if x.want != nil && x.want(rows) != rows[i] {
						t.Fatalf("%q: the rows of key %s are %q, want %q last", stories, key, rows, x.want(rows))
					}
				}
				counts[rows[len(rows)-1]]++
			}
			if delete(counts, ""); isCounted && countsIn(d) != fmt.Sprint(counts) {
				t.Errorf("%q: the counts are %v, want %v", stories, countsIn(d), counts)
			}
		})
	}
	if accepted < *joinSeeds/4 {
		t.Errorf("Build accepts only %d of %d topologies", accepted, *joinSeeds)
	}
}

var joinSeeds = flag.Int("joins", 400, "how many random topologies with joins of tables are drawn")
