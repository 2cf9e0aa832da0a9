//go:build scenarios

package reconcile

import (
	"slices"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/tools/diff"
	"github.com/kolkstreams/kolk/topology"
)

func TestNudgeIsNoExcuseWhereOrderWasKept(t *testing.T) {
	deviate := func(m *meta.Meta) { m.Marks.Order.Disorder = meta.Some(1) }
	end := func(m *meta.Meta) { m.Marks.End.Goal = meta.Some(9) }
	for name, c := range map[string]struct {
		declare func(*topology.Builder)
		fact    func(*meta.Meta)
		want    diff.Verdict
	}{
		"not ordered":            {hourly, nil, diff.CannotTell},
		"order kept":             {ordered(hourly), nil, diff.Different},
		"record after the nudge": {ordered(hourly), deviate, diff.CannotTell},
		"end of the input":       {ordered(hourly), end, diff.CannotTell},
	} {
		s := newScene(t, allKeys, c.declare)
		s.Env.CloseIdle = 1
		nudge(s)
		if c.fact != nil {
			s.commit(c.fact)
		}
		if v, names := s.derive().verdict(probe{}); v != c.want {
			t.Errorf("%s: %v, with the doubts %q", name, v, names)
		}
	}
}

func TestOrderIsPromisedUpToItsExceptions(t *testing.T) {
	byValue := func(s stream, opts ...topology.GroupOption) {
		s.GroupBy(second, opts...).Reduce("r", few, second)
	}
	process := func(b *topology.Builder) {
		byValue(b.Stream(words).ProcessValues("p", func() idle { return idle{} }).Stream)
	}
	held := func(b *topology.Builder) stream { return b.Stream(words).InOrder("held", time.Minute) }
	deviate := func(s *scene) { s.commit(func(m *meta.Meta) { m.Marks.Order.Disorder = meta.Some(1) }) }
	punctuate := func(s *scene) {
		s.tasks[0].agenda = []clocks.Pending{{Kind: clocks.PeriodicTimers, Node: s.named("p")}}
	}
	for name, c := range map[string]struct {
		declare func(*topology.Builder)
		fact    func(*scene)
		want    diff.Verdict
	}{
		"join":                     {ordered(joined), nil, diff.Different},
		"join, with a deviation":   {ordered(joined), deviate, diff.CannotTell},
		"count, with a deviation":  {ordered(regrouped), deviate, diff.Different},
		"processor":                {ordered(process), nil, diff.Different},
		"punctuator":               {ordered(process), punctuate, diff.CannotTell},
		"held records":             {ordered(func(b *topology.Builder) { byValue(held(b)) }), nil, diff.CannotTell},
		"held records in AnyOrder": {ordered(func(b *topology.Builder) { byValue(held(b), topology.AnyOrder()) }), nil, diff.Different},
		"unordered, one partition": {func(b *topology.Builder) { b.Stream(words).GroupByKey().Reduce("r", few, second) }, nil, diff.Different},
		"throttled rows": {ordered(func(b *topology.Builder) {
			rows := b.Table("rows", topic("rows"), few).Throttle("slow", time.Second)
			counts(b.Stream(words).JoinTable(rows, second))
		}), nil, diff.CannotTell},
		"unordered, several": {func(b *topology.Builder) { byValue(b.Stream(words)) }, nil, diff.CannotTell},
	} {
		s := newScene(t, allKeys, c.declare)
		if c.fact != nil {
			c.fact(s)
		}
		if v, names := s.derive().verdict(probe{}); v != c.want {
			t.Errorf("%s: %v, with the doubts %q", name, v, names)
		}
	}
}

func TestDelayedJoinAsOfIsInDoubtOnlyIfItIsNotCovered(t *testing.T) {
	row := func(key, value string, hour int64) func(*scene) {
		return func(s *scene) {
			s.fetched(firstRows, []engine.Record{{Key: []byte(key), Value: []byte(value), Time: hour * hourMs}})
		}
	}
	miss := func(hour int64) func(*scene) {
		return func(s *scene) {
			s.asOf.seeMiss(drops.Drop{Node: s.tables["rows"].joins[0].Name, Reason: "no_row", Time: hour * hourMs})
		}
	}
	type facts = []func(*scene)
	for name, c := range map[string]struct {
		facts     facts
		isInDoubt bool
	}{
		"rows in order":                  {nil, false},
		"miss within the history":        {facts{miss(4)}, false},
		"backdated first row":            {facts{row("b", "1", 4)}, false},
		"miss before the history":        {facts{miss(3)}, true},
		"backdated first row and a miss": {facts{row("b", "1", 4), miss(4)}, true},
		"backdated change":               {facts{row("a", "3", 4)}, true},
		"miss of the application":        {facts{loseRecord}, true},
	} {
		s := newScene(t, allKeys, ordered(func(b *topology.Builder) {
			rows := b.VersionedTable("rows", topic("rows"), few, time.Hour)
			b.Stream(words).InOrder("sorted", time.Minute).JoinAsOf(rows, second).
				MapValues(func(string) int64 { return 1 }).To(out)
		}))
		for _, fact := range append(facts{row("a", "1", 1), row("a", "2", 5)}, c.facts...) {
			fact(s)
		}
		v, names := s.derive().verdict(probe{of: "topic out"})
		if slices.Contains(names, openOrder.name) != c.isInDoubt || (v == diff.CannotTell) != c.isInDoubt {
			t.Errorf("%s: %v, with the doubts %q", name, v, names)
		}
	}
}
