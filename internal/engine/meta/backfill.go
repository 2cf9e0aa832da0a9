package meta

import (
	"maps"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
)

// BackfillClock has the stamp of a store's last backfill: the wall clock at its pause, in ms.
func BackfillClock(d *state.Decl) Clock { return filledClock.of(hashText(d.Full())) }

// IsBackfilled reports whether some offsets have a BackfillClock. Part.Since of the store then
// holds alone, however new the repartition topics upstream are.
func IsBackfilled(d *state.Decl, offsets []Committed) bool { return BackfillStamp(d, offsets) > 0 }

// BackfillStamp returns the BackfillClock of a store at some offsets; 0 if they have none.
func BackfillStamp(d *state.Decl, offsets []Committed) (stamp int64) {
	clock := BackfillClock(d)
	for i := range offsets {
		stamp = max(stamp, offsets[i].Meta.Clocks[clock])
	}
	return stamp
}

// RecomputedAt returns the stamp of the last `backfill --all`; 0 if there was none. It is the
// BackfillClock without a store, since a task may have none.
func (m *Meta) RecomputedAt() int64 { return m.Clocks[BackfillClock(new(state.Decl))] }

// RecomputedAt returns the latest one of some offsets.
func RecomputedAt(offsets []Committed) int64 { return BackfillStamp(new(state.Decl), offsets) }

// InPlaceOf returns the metadata of a recomputation for a savepoint that replaces all state. It
// gets from that of the application what no recomputation can know.
func (m Meta) InPlaceOf(live Meta, next, stamp int64, stores []*state.Decl) Meta {
	m.Clocks, m.Lost, m.Marks = maps.Clone(m.Clocks), maps.Clone(m.Lost), m.Marks.clone()
	readings := m.Source.Readings // they say which copies of replayed records are still to be taken
	m.Source, m.Chosen, m.Wrong = live.Source, live.Chosen, nil
	m.Source.Offset, m.Source.Readings = Some(next), readings
	if redated, ok := live.Lost[Redated]; ok { // the outputs keep those times
		if m.Lost == nil {
			m.Lost = make(map[string]Lost)
		}
		m.Lost[Redated] = redated
	}
	m.SetClock(BackfillClock(new(state.Decl)), stamp)
	for _, d := range stores {
		if m.Part(NameHash(d.Full())) != nil {
			m.SetClock(BackfillClock(d), stamp)
		}
		if m.HasMarks() { // the savepoint has no contributions
			m.Marks.Delete(WholeStore.Of(d.Full()))
		}
	}
	return m
}

// Backfill describes what a backfill has replaced in a task.
type Backfill struct {
	Stamp  int64 // for BackfillClock
	Stores []Filled
	// Outputs are the task's topics downstream of the stores.
	Outputs []*graph.Output
	// Contributions are the task's stores that say what the replaced aggregates had got.
	Contributions []*state.Decl
}

// Filled is a store with recomputed rows.
type Filled struct {
	Decl   *state.Decl
	Since  int64                     // the new Part.Since
	Clocks [len(ClockSuffixes)]int64 // those of the recomputation
	Open   state.OpenWindows         // likewise
}

func (f Filled) partIn(m *Meta) *Part { return m.Part(NameHash(f.Decl.Full())) }

// Backfilled returns the metadata that fits the new rows. Stores that m does not list are ignored.
func (m Meta) Backfilled(by Backfill) Meta {
	m.Parts, m.Marks = slices.Clone(m.Parts), m.Marks.clone()
	m.Clocks, m.Finals = maps.Clone(m.Clocks), maps.Clone(m.Finals)
	by.Stores = slices.DeleteFunc(slices.Clone(by.Stores), func(f Filled) bool { return f.partIn(&m) == nil })
	for _, f := range by.Stores {
		part := f.partIn(&m)
		part.Since, part.Open = f.Since, f.Open
		for i, at := range f.Clocks {
			part.Clocks[i] = max(part.Clocks[i], at)
		}
	}
	for _, r := range rows {
		if r.backfill != nil {
			r.backfill(&m, r, &by)
		}
	}
	return m
}

func backfillStamps(m *Meta, _ *row, by *Backfill) {
	for _, f := range by.Stores {
		m.SetClock(BackfillClock(f.Decl), by.Stamp)
	}
}

func backfillFinals(m *Meta, _ *row, by *Backfill) {
	for _, f := range by.Stores {
		if sent := f.partIn(m).Clocks[0]; sent >= 0 && !m.V1 {
			m.SetFinal(f.Decl.Name, sent)
		}
	}
}

// backfillHolds makes tasks downstream wait until the owner has looked: the new rows may be open
// windows.
func backfillHolds(m *Meta, r *row, by *Backfill) {
	for _, out := range by.Outputs {
		if hold := r.markOf(out.Full("")); m.Marks.Get(hold).IsSet {
			m.Marks.Set(hold, -1)
		}
	}
}

func backfillContributions(m *Meta, r *row, by *Backfill) {
	for _, d := range by.Contributions {
		if m.HasMarks() {
			m.Marks.Delete(r.markOf(d.Full()))
		}
	}
}
