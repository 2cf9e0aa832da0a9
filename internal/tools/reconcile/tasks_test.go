//go:build scenarios

package reconcile

import (
	"slices"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/tools/diff"
	"github.com/kolkstreams/kolk/topology"
)

// inSecondTask moves a row to the partition 1.
func inSecondTask(g *group) { g.cells[want][0].place, g.cells[got][0].place = 1<<16, 1<<16 }

func TestNudgeExcusesOnlyWhatItsTaskReaches(t *testing.T) {
	sortedFirst := func(b *topology.Builder) {
		counts(b.Stream(words).InOrder("sorted", time.Minute).Repartition("again"))
	}
	deviate := func(m *meta.Meta) { m.Marks.Order.Disorder = meta.Some(1) }
	end := func(m *meta.Meta) { m.Marks.End.Goal = meta.Some(9) }
	for name, c := range map[string]struct {
		declare    func(*topology.Builder)
		fact       func(*meta.Meta)
		own, other diff.Verdict
	}{
		"not ordered":            {hourly, nil, diff.CannotTell, diff.Different},
		"repartition downstream": {sortedFirst, nil, diff.CannotTell, diff.CannotTell},
		"order kept":             {ordered(hourly), nil, diff.Different, diff.Different},
		"record after the nudge": {ordered(hourly), deviate, diff.CannotTell, diff.Different},
		"end of the input":       {ordered(hourly), end, diff.CannotTell, diff.Different},
	} {
		s := newScene(t, allKeys, c.declare)
		s.Env.CloseIdle = 1
		nudge(s)
		if c.fact != nil {
			s.commit(c.fact)
		}
		own, _ := s.derive().verdict(probe{})
		other, _ := s.verdict(probe{edit: inSecondTask})
		if own != c.own || other != c.other {
			t.Errorf("%s: %v in the task and %v in another, want %v and %v", name, own, other, c.own, c.other)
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
		if slices.Contains(names, changedRows.name) != c.isInDoubt || (v == diff.CannotTell) != c.isInDoubt {
			t.Errorf("%s: %v, with the doubts %q", name, v, names)
		}
	}
}
