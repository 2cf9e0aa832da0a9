package topology_test

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/avro"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

var commandsIn = topology.NewTopic("commands", serde.String(), serde.String())

func oneTransaction(t *testing.T, b *topology.Builder) *topologytest.Driver {
	t.Helper()
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	return topologytest.New(t, top, topologytest.ManualCommit())
}

// The program never changes defaults, and each aggregate has it once.
func TestDefaultsInAnAggregateAreNotShared(t *testing.T) {
	type cards map[string]map[string]int // limits by card
	defaults := map[string]int{"daily": 100}
	limits := topology.NewTopic("limits", serde.String(), serde.JSON[cards]())
	b := topology.NewUnordered()
	b.Stream(commandsIn).GroupByKey().Aggregate("cards", serde.JSON[cards](), store.FiniteKeys(10),
		func(_, command string, c cards) cards {
			switch command {
			case "open":
				c = cards{"debit": {"daily": 100}}
			case "add credit card":
				c["credit"] = defaults
			case "raise":
				c["credit"]["daily"] += 5000
			}
			return c
		}).OnCommit().To(limits)
	d := oneTransaction(t, b)
	in := d.Input(commandsIn)
	for _, command := range []string{"open", "add credit card", "raise"} {
		in.Send("ada", command)
	}
	d.Commit()
	in.Send("bob", "open")
	in.Send("bob", "add credit card")
	d.Commit()
	if got := d.Output(limits).Map()["bob"]["credit"]["daily"]; got != 100 {
		t.Errorf("the limit of bob is %d, want 100; the defaults are now %v", got, defaults)
	}
}

// The serde does not store Alert, so the function gets it as false each time.
func TestAFieldThatTheSerdeLeavesOutIsReset(t *testing.T) {
	type account struct {
		Owner string `avro:"owner"`
		Count int64  `avro:"count"`
		Alert bool   `avro:"-"`
	}
	alerts := topology.NewTopic("alerts", serde.String(), serde.String())
	b := topology.NewUnordered()
	b.Stream(commandsIn).GroupByKey().Aggregate("accounts", avro.SingleObject[account](), store.FiniteKeys(10),
		func(owner, _ string, a account) account {
			if a.Owner, a.Count = owner, a.Count+1; a.Count == 1100 {
				a.Alert = true
			}
			return a
		}).Stream().FilterValues(func(a account) bool { return a.Alert }).
		MapValues(func(a account) string { return fmt.Sprint("alert at ", a.Count) }).To(alerts)
	d := oneTransaction(t, b)
	for range 2000 {
		d.Input(commandsIn).Send("ada", "pay")
	}
	d.Commit()
	if got := len(d.Output(alerts).Take()); got != 1 {
		t.Errorf("%d alerts, want 1", got)
	}
}

// wholeUnits cuts off the fraction of a number.
var wholeUnits = serde.Func(func(dst []byte, v float64) ([]byte, error) {
	return serde.Float64().Encode(dst, math.Floor(v))
}, serde.Float64().Decode)

func byKey[V any](k string, _ V) string { return k }

func TestSerdeOfANumberRoundsAtEachRecord(t *testing.T) {
	type numbers = topology.Stream[string, float64]
	type sums = topology.Table[string, float64]
	keys, reduce := store.FiniteKeys(9), func(sum, v float64) float64 { return sum + v + 0.5 }
	add := func(_ string, v, sum float64) float64 { return sum + v }
	for name, declare := range map[string]func(numbers, ...topology.StateOption) sums{
		"stored": func(s numbers, opts ...topology.StateOption) sums {
			return s.GroupByKey().Aggregate("sums", wholeUnits, keys, add, opts...)
		},
		"partial": func(s numbers, opts ...topology.StateOption) sums {
			return s.GroupBy(byKey, topology.HotKeys()).AggregateWithMerge("sums", wholeUnits, keys, add, add, opts...)
		},
		"reduced": func(s numbers, opts ...topology.StateOption) sums {
			return s.WithValue(wholeUnits).GroupBy(byKey, topology.HotKeys()).Reduce("sums", keys, reduce, opts...)
		},
	} {
		total := func(commitEvery int, opts ...topology.StateOption) float64 {
			w := run(t, func(b *topology.Builder) {
				declare(b.Stream(visitsIn).MapValues(func(string) float64 { return 1.5 }), opts...)
			})
			for i := range 12 {
				if w.send("in", "k=x@5"); (i+1)%commitEvery == 0 {
					w.commit()
				}
			}
			log := w.changelogs["sums"]
			sum, _ := wholeUnits.Decode(log[len(log)-1].value)
			return sum
		}
		for _, commitEvery := range []int{1, 4, 12} {
			if got := total(commitEvery); got != 12 {
				t.Errorf("%s, a commit after %d records: the sum is %v, want 12", name, commitEvery, got)
			}
		}
		if got := total(12, store.KeepDecoded()); got < 18 {
			t.Errorf("%s: the sum is %v, so KeepDecoded has not spared the serde", name, got)
		}
	}
}

type limitSet struct {
	Limits map[string]int
	Alert  bool `json:"-"`
}

// limitSerdes has a serde whose trip is computed, and one that must be called.
var limitSerdes = []serde.Serde[limitSet]{
	serde.JSON[limitSet](), serde.Func(serde.JSON[limitSet]().Encode, serde.JSON[limitSet]().Decode),
}

func TestDefaultsInAPartialAggregateAreNotShared(t *testing.T) {
	for _, s := range limitSerdes {
		defaults := map[string]int{"daily": 100}
		w := run(t, func(b *topology.Builder) {
			b.Stream(visitsIn).GroupBy(byKey, topology.HotKeys()).AggregateWithMerge("all", s, store.FiniteKeys(9),
				func(_, command string, a limitSet) limitSet {
					if command == "open" {
						return limitSet{defaults, true}
					} else if !a.Alert {
						a.Limits["daily"] += 5000
					}
					return a
				}, func(_ string, _, later limitSet) limitSet { return later })
		})
		w.send("in", "ada=open@5", "ada=raise@5", "bob=open@5")
		w.commit()
		w.logged("all", `ada={"Limits":{"daily":5100}}@5 bob={"Limits":{"daily":100}}@5`)
	}
}

// Without a trip, the next add would get the program's map.
func TestPartialAggregateThatItsSerdeRefusesFailsAtOnce(t *testing.T) {
	w := run(t, func(b *topology.Builder) {
		b.Stream(visitsIn).GroupBy(byKey, topology.HotKeys()).AggregateWithMerge("all", serde.JSON[[]string](),
			store.FiniteKeys(9), func(_, v string, _ []string) []string { return []string{v} },
			func(_ string, _, later []string) []string { return later })
	})
	if err := w.try("in", "k=a@5", "k=\xff@5", "k=b@5"); err == nil || !strings.Contains(err.Error(), "UTF-8") {
		t.Errorf("got %v", err)
	}
}

func TestNoticeAboutCostlyPartialAggregatesNamesTheOption(t *testing.T) {
	var got notice.Notice
	w := run(t, func(b *topology.Builder) {
		keep := func(_ string, _, a []byte) []byte { return a }
		b.Stream(visitsIn).GroupBy(byKey, topology.HotKeys()).AggregateWithMerge("all", serde.Bytes(), store.FiniteKeys(9),
			func(_, _ string, a []byte) []byte { return append(a, make([]byte, 40<<10-len(a))...) }, keep)
	}, func(w *world) {
		w.env.Context = usertopic.WithNotices(context.Background(), func(n notice.Notice) { got = n })
	})
	w.send("in", slices.Repeat([]string{"k=x@5"}, 1100)...)
	if !strings.Contains(got.Problem, "partial aggregates") || !strings.Contains(got.Remedy, "store.KeepDecoded()") {
		t.Errorf("the notice is %+v", got)
	}
}

// merge returns the same map of the program each time, and the cache of slices keeps its results.
func TestMergedSlicesComeBackAsTheSerdeReadsThem(t *testing.T) {
	type counts map[string]int
	type tally struct{ Counts counts }
	for _, s := range []serde.Serde[tally]{serde.JSON[tally](), atEachAccess[tally]{serde.JSON[tally]()}} {
		scratch := counts{}
		w := run(t, func(b *topology.Builder) {
			b.Stream(visitsIn).GroupByKey().Sliced(hops(6, 2, 0)).Aggregate("all", s,
				func(_, _ string, a tally) tally { return tally{counts{"n": a.Counts["n"] + 1}} },
				func(_ string, a, b tally) tally { scratch["n"] = a.Counts["n"] + b.Counts["n"]; return tally{scratch} }).
				Final().ByKey(func(_ window.Key[string], a tally) string { return fmt.Sprint(a.Counts["n"]) }).To(visitsOut)
		})
		w.send("in", "a=x@20", "a=x@22", "a=x@24", "a=x@26", "a=x@28", "a=x@30", "b=x@40")
		w.wants("out", "a=1@20 a=2@22 a=3@24 a=3@26 a=3@28 a=3@30 a=2@30 a=1@30")
	}
}
