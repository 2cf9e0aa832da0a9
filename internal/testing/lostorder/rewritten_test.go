//go:build scenarios

package lostorder

import (
	"testing"

	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

var ownRows = timed("own")

func unchanged(s stream) stream { return s }

func repartitioned(s stream) stream { return s.Repartition("again") }

// priced takes the orders to the key of their product and back. Kind has their first key meanwhile.
func priced(b *builder, all stream, join operator) stream {
	orders := all.FilterValues(is("order")).Map(func(key string, e event) (string, event) {
		e.Kind = key
		return e.Ref, e
	})
	return join(b, orders.Repartition("to-rows")).Map(func(_ string, e event) (string, event) {
		key := e.Kind
		e.Kind = "order"
		return key, e
	})
}

// pricedPayments looks up the price of each payment's order.
func pricedPayments(join operator, before func(stream) stream) job {
	return func(b *builder) {
		all := b.Stream(in)
		open := priced(b, all, join).ToTable("open", store.TTL(hour))
		before(all.FilterValues(is("paid"))).LeftJoinTable(open, withRow).To(out)
	}
}

// pricedTimeouts finds the priced orders that are not paid.
func pricedTimeouts(before func(stream) stream) job {
	return func(b *builder) {
		all := b.Stream(in)
		orders := priced(b, all, joinAsOf).Repartition("back")
		unpaid("unpaid", orders.Merge(before(all.FilterValues(is("paid")))), 10*second).To(out)
	}
}

func withForeignRow(b *builder) topology.Table[string, event] {
	ref := func(_ string, e event) (string, bool) { return e.Ref, true }
	return b.Table("users", users, few).JoinForeign("fk", b.Table("rows", rows, few), ref,
		func(_, row event) event { return row }).Stored("joined")
}

func inner(e, row event) event { return withRow(e, &row) }

// rewritten has shapes that are wrong only in a backlog. So the reference is the refused program
// itself, in one partition, with each record taken through the whole topology.
var rewritten = map[string]struct {
	refused, remedy job
	says            string
}{
	"to another key and back, before a join": {pricedPayments(joinAsOf, unchanged), pricedPayments(joinAsOf, repartitioned),
		`write Repartition("name"), without a change of key, between the filter at rewritten_test.go:`},
	"to another key and back, before a timeout": {pricedTimeouts(unchanged), pricedTimeouts(repartitioned),
		"and the merge at rewritten_test.go:"},
	"JoinForeign before a join": {
		func(b *builder) { b.Stream(in).JoinTable(withForeignRow(b), inner).To(out) },
		func(b *builder) {
			b.Stream(in).JoinTable(b.Table("users", users, few), func(e, user event) event { e.Ref = user.Ref; return e }).
				Map(func(key string, e event) (string, event) { e.Kind = key; return e.Ref, e }).Repartition("to-rows").
				JoinTable(b.Table("rows", rows, few), inner).SelectKey(func(_ string, e event) string { return e.Kind }).To(out)
		}, "join the stream with the first table, and then"},
	"own topic before a join": {program(causes["own topic"], joinTable), program(continued, joinTable),
		`continue with Repartition("name")`},
	"own topic before a TTL": {program(causes["own topic"], operators(10 * second)["TTL"]),
		program(continued, operators(10 * second)["TTL"]), `continue with Repartition("name")`},
	"own topic before timers": {program(causes["own topic"], rekeyed(operators(10 * second)["timers"])),
		program(continued, rekeyed(operators(10 * second)["timers"])), `continue with Repartition("name")`},
	"own topic as a table": {
		func(b *builder) {
			b.Stream(rows).To(ownRows)
			b.Stream(in).LeftJoinTable(b.Table("rows", ownRows, few), withRow).To(out)
		},
		func(b *builder) {
			written := b.Stream(rows)
			written.To(ownRows)
			b.Stream(in).LeftJoinTable(written.ToTable("rows", few), withRow).To(out)
		}, "or with ToTable of that stream"},
	"calls before a new key and a join": {program(causes["calls"], rekeyed(joinTable)),
		program(causes["nothing"], rekeyed(func(b *builder, s stream) stream { return joinTable(b, called(s)) })),
		"move LookUpAsync behind the last Repartition"},
}

func continued(b *builder) stream {
	s := b.Stream(in)
	s.To(own)
	return s.Repartition("continued")
}

func TestRewrittenShapeIsExactAndKeepsTheState(t *testing.T) {
	for name, c := range rewritten {
		t.Run(name, func(t *testing.T) {
			expectRefusal(t, c.refused, c.says)
			log, old := drawLog(3), build(t, topology.NewUnordered(), c.refused)
			want := run(t, old, log)
			expectExact(t, c.remedy, log, want)
			if n := wrong(upgraded(t, old, build(t, topology.New(), c.remedy), log, 3), want); n > 0 {
				t.Errorf("with a deploy, %d results differ from the %d of the reference", n, len(want))
			}
		})
	}
}

// The call cannot move behind a Repartition by a key that it has yet to find.
func TestJoinByTheAnswerOfACallNamesNewUnordered(t *testing.T) {
	expectRefusal(t, program(causes["calls"], rekeyed(joinTable)),
		"if the key of the join comes from the answer, build the topology with NewUnordered()")
}

// Both joins are in the cycle, and one Repartition ends it.
func TestEachJoinInACycleNamesTheSamePlace(t *testing.T) {
	_, err := declared(topology.New(), pricedPayments(joinTable, unchanged)).Build()
	if faults, _ := err.(topology.Faults); len(faults) != 2 || faults[0].Remedy != faults[1].Remedy {
		t.Errorf("Build returns %v", err)
	}
	log := drawLog(3)
	want := run(t, build(t, topology.NewUnordered(), pricedPayments(joinTable, unchanged)), log)
	expectExact(t, pricedPayments(joinTable, repartitioned), log, want)
}

// The remedy gives the repartition topic another name.
func TestSortedGroupingKeepsItsSums(t *testing.T) {
	sums := func(group func(stream) topology.Grouped[string, event]) job {
		return func(b *builder) { group(causes["WaitFor"](b)).Reduce("sums", store.TTL(hour), sum).To(out) }
	}
	refused := sums(func(s stream) topology.Grouped[string, event] { return s.GroupBy(byRef) })
	remedy := sums(func(s stream) topology.Grouped[string, event] {
		return s.SelectKey(byRef).InOrder("sorted", ms).GroupByKey()
	})
	expectRefusal(t, refused, `SelectKey(f).InOrder("name", time.Millisecond).GroupByKey() in place of GroupBy(f)`)
	log, got, want := drawLog(3), map[string]int64{}, map[string]int64{}
	for _, r := range upgraded(t, build(t, topology.NewUnordered(), refused), build(t, topology.New(), remedy), log, 3) {
		got[r.key] = max(got[r.key], r.N)
	}
	for _, r := range log {
		if r.topic == "in" {
			want[r.Ref] += r.N
		}
	}
	for key := range want {
		if got[key] != want[key] {
			t.Errorf("%s has %d, want %d", key, got[key], want[key])
		}
	}
}

func joinedWith(table cause) job {
	return func(b *builder) { b.Stream(rows).LeftJoinTable(table(b).ToTable("table", few), withRow).To(out) }
}

func TestTableWithoutItsInOrderIsExact(t *testing.T) {
	refused, remedy := joinedWith(causes["InOrder"]), joinedWith(causes["nothing"])
	expectRefusal(t, refused, "records would overtake their rows", "leave InOrder out")
	log := drawLog(3)
	expectExact(t, remedy, log, run(t, build(t, topology.NewUnordered(), remedy), log))
}

func TestShapeWithoutAnExactRemedyNamesNewUnordered(t *testing.T) {
	byGroup := func(_ string, e event) (string, event) { return e.Ref, e }
	for name, declare := range map[string]job{
		"final results as rows":     joinedWith(causes["Final"]),
		"unmatched records as rows": joinedWith(causes["LeftJoin"]),
		"JoinForeign before a TTL":  func(b *builder) { withForeignRow(b).GroupBy(byGroup).Count("n", store.TTL(hour)) },
		"held records meet an aggregate": func(b *builder) {
			causes["WaitFor"](b).LeftJoinTable(b.Stream(rows).GroupByKey().Reduce("sums", few, sum), withRow).To(out)
		},
	} {
		t.Run(name, func(t *testing.T) { expectRefusal(t, declare, "NewUnordered()") })
	}
}

// delivery is a service for food orders. sort prepares its events, and apart the sides of its joins.
func delivery(sort func(stream) stream, apart func(string, stream) stream) job {
	return func(b *builder) {
		events := sort(b.Stream(in))
		events.ToTable("status", store.TTL(hour))
		events.GroupByKey().Reduce("newest", store.TTL(hour), func(_, e event) event { return e })
		unpaid("ignored", events, 2*minute).To(out)
		hours := window.Following(hour)
		delivered := priced(b, events, joinAsOf).Join("commissions", apart("delivered", events.FilterValues(is("paid"))), hours, inner)
		delivered.GroupBy(byRef).Reduce("owed", few, sum)
		delivered.GroupBy(byRef).Windowed(window.Tumbling(5*minute)).Reduce("revenue", sum).Final().ByKey(ofWindow).To(out)
		payments := b.Stream(other).Deduplicate("seen", hour, func(_ string, e event) int64 { return e.N })
		payments.LeftJoin("orphans", apart("placed", events.FilterValues(is("order"))), hours, keep).To(out)
	}
}

func TestOrdinaryProgramsNearTheRefusedOnesBuild(t *testing.T) {
	byGroup := func(_ string, e event) (string, event) { return e.Ref, e }
	for name, declare := range map[string]job{
		"delivery with InOrder": delivery(func(s stream) stream { return s.InOrder("sorted", 5*second) },
			func(_ string, s stream) stream { return s }),
		"delivery with its joins apart": delivery(unchanged, func(name string, s stream) stream { return s.Repartition(name) }),
		"a join before a hold":          func(b *builder) { joinTable(b, b.Stream(in)).InOrder("held", minute).To(out) },
		"both sides behind one InOrder": func(b *builder) {
			all := causes["InOrder"](b)
			all.FilterValues(is("paid")).LeftJoinTable(all.FilterValues(is("order")).ToTable("open", few), withRow).To(out)
		},
		"two joins that wait for rows": func(b *builder) {
			causes["JoinTableWithin"](b).JoinTableWithin("also", b.Table("rows", rows, few), minute, inner).To(out)
		},
		"a join that waits for held rows": func(b *builder) {
			b.Stream(rows).JoinTableWithin("early", causes["LeftJoin"](b).ToTable("table", few), minute, inner).To(out)
		},
		"a join beside JoinForeign": func(b *builder) {
			table := b.Table("users", users, few)
			ref := func(_ string, e event) (string, bool) { return e.Ref, true }
			table.JoinForeign("fk", b.Table("rows", rows, few), ref, inner).To(own)
			b.Stream(in).JoinTable(table, inner).To(out)
		},
		"JoinForeign before a count": func(b *builder) { withForeignRow(b).GroupBy(byGroup).Count("n", few) },
		"a hold before a count":      func(b *builder) { causes["Final"](b).GroupBy(byRef).Count("n", few) },
		"a hold before rows with a TTL": func(b *builder) {
			causes["LeftJoin"](b).SelectKey(byRef).ToTable("latest", store.TTL(hour))
		},
		"a hold before a global table": func(b *builder) {
			ref := func(_ string, e event) (string, bool) { return e.Ref, true }
			causes["Final"](b).JoinGlobal(b.GlobalTable("rows", rows, few), ref, inner).To(out)
		},
		"HotKeys with a TTL": func(b *builder) { b.Stream(in).GroupBy(byRef, topology.HotKeys()).Count("n", store.TTL(hour)) },
		"a throttled table": func(b *builder) {
			table := b.Table("rows", rows, few).Throttle("slow", second)
			table.GroupBy(byGroup).Count("n", store.TTL(hour))
			b.Stream(in).JoinTable(table, inner).To(out)
		},
		"a join with an aggregate of its own stream": func(b *builder) {
			all := b.Stream(in)
			all.SelectKey(byRef).Repartition("by-ref").JoinTable(all.GroupBy(byRef).Reduce("sums", few, sum), inner).To(out)
		},
		"retries through an own topic": func(b *builder) {
			tried := joinTable(b, b.Stream(in).Merge(b.Stream(own)))
			silences("watch", tried, minute).To(own)
			tried.GroupBy(byRef).Count("tries", store.TTL(hour))
		},
		"a join that writes its own rows": func(b *builder) {
			b.Stream(in).LeftJoinTable(b.Table("rows", ownRows, few), withRow).To(ownRows)
		},
	} {
		if _, err := declared(topology.New(), declare).Build(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
