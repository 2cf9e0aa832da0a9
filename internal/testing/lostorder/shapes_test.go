//go:build scenarios

package lostorder

import (
	"context"
	"time"

	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// A cause is the first half of a program, and a timed operator the second.
type (
	cause    = func(*builder) stream
	operator = func(*builder, stream) stream
)

var within = window.Following(15 * second).Grace(5 * second)

func called(s stream) stream {
	return s.LookUpAsync("calls", topology.Calls{AtOnce: 4, Timeout: second},
		func(_ context.Context, _ string, e event) (event, error) { return e, nil })
}

func windows(b *builder) topology.WindowTable[string, event] {
	return b.Stream(in).GroupByKey().Windowed(window.Tumbling(5*second).Grace(20*second)).
		Reduce("windows", func(_, e event) event { return e })
}

func ofWindow(_ window.Key[string], e event) event { return e }

// holds has the causes whose results have the keys and times of their records.
var holds = map[string]operator{
	"InOrder": func(_ *builder, s stream) stream { return s.InOrder("held", 20*second) },
	"WaitFor": func(b *builder, s stream) stream {
		return s.LeftJoinAsOf(b.VersionedTable("users", users, few, hour), keep, topology.WaitFor("held", 20*second))
	},
	"JoinTableWithin": func(b *builder, s stream) stream {
		return s.LeftJoinTableWithin("held", b.Table("users", users, few), 20*second, keep)
	},
}

func heldBy(name string) cause {
	return func(b *builder) stream { return holds[name](b, b.Stream(in)) }
}

var causes = map[string]cause{
	"nothing":         func(b *builder) stream { return b.Stream(in) },
	"InOrder":         heldBy("InOrder"),
	"WaitFor":         heldBy("WaitFor"),
	"JoinTableWithin": heldBy("JoinTableWithin"),
	"LeftJoin":        func(b *builder) stream { return b.Stream(in).LeftJoin("held", b.Stream(other), within, keep) },
	"Join": func(b *builder) stream {
		return b.Stream(in).Join("pairs", b.Stream(other), within, func(e, _ event) event { return e })
	},
	"Final":   func(b *builder) stream { return windows(b).Final().ByKey(ofWindow) },
	"timeout": func(b *builder) stream { return unpaid("held", b.Stream(in), 10*second) },
	"Sequence": func(b *builder) stream {
		paid := topology.First("order", is("order")).Then("paid", is("paid")).Within(40 * second)
		return b.Stream(in).Sequence("open", paid, func(_ string, m topology.Match[event]) event { return m.At("order") })
	},
	"timers": func(b *builder) stream { return silences("silent", b.Stream(in), 10*second) },
	"calls":  func(b *builder) stream { return called(b.Stream(in)) },
	"TTL":    func(b *builder) stream { return b.Stream(in).ToTable("latest", store.TTL(9*second)).Stream() },
	"own topic": func(b *builder) stream {
		b.Stream(in).To(own)
		return b.Stream(own)
	},
	"one table twice": func(b *builder) stream {
		table := b.Table("users", users, few)
		return b.Stream(in).LeftJoinTable(table, keep).SelectKey(byRef).Repartition("back").
			LeftJoinAsOf(b.VersionedTable("history", users, few, hour), keep)
	},
}

func sum(total, e event) event { return event{N: total.N + e.N} }

func joinTable(b *builder, s stream) stream {
	return s.LeftJoinTable(b.Table("rows", rows, few), withRow)
}

func joinAsOf(b *builder, s stream) stream {
	return s.LeftJoinAsOf(b.VersionedTable("rows-history", rows, few, hour), withRow)
}

// operators returns the timed operators, with a TTL or timeout of some length.
func operators(span time.Duration) map[string]operator {
	return map[string]operator{
		"JoinTable": joinTable,
		"TTL":       func(_ *builder, s stream) stream { return s.GroupByKey().Reduce("sums", store.TTL(span), sum).Stream() },
		"timers":    func(_ *builder, s stream) stream { return silences("watch", s, span) },
		"timeout":   func(_ *builder, s stream) stream { return unpaid("unpaid", s, span) },
	}
}

func rekeyed(next operator) operator {
	return func(b *builder, s stream) stream { return next(b, s.SelectKey(byRef).Repartition("by-ref")) }
}

func sorted(next operator) operator {
	return func(b *builder, s stream) stream { return next(b, s.InOrder("sorted", ms)) }
}

func program(first cause, next operator) job {
	return func(b *builder) { next(b, first(b)).To(out) }
}
