package rows

import (
	"cmp"
	"errors"
	"reflect"

	"github.com/kolkstreams/kolk/internal/codec/deep"
)

// Keeper keeps the aggregates of a store in cells, although they have maps, slices or strings. Its
// rule is that a function gets what it would get if each write encoded the aggregate. Where the
// keeper has a doubt, the write does encode it.
//
// The typed front has two variables, now and before, through which it passes values to the keeper.
type Keeper struct {
	// IsSent is set if operators downstream see each update. Then the store keeps a copy.
	IsSent bool
	// IsGuarded is set if the task goes on after a failed function. Then the function gets a copy.
	IsGuarded bool
	// IsJSON is set if the keeper knows which values the serde refuses.
	IsJSON bool
	// Slow is called once if much is copied for each record, with the average in bytes.
	Slow func(bytes int64)

	m           *Memory
	codec       Codec
	plan        *deep.Plan // nil if the type is not plain data
	now, before reflect.Value
	cells       []keptCell
	held        int64
	writes      uint64
	unsettled   error // why Settle has left a cell
	isLossy     bool  // the serde has given back another value than it got
	isTangled   bool  // references may lead to the same memory, which only a copy separates
	isLent      bool  // a function has a cell, or has failed with it
	skipsCopy   bool
	hasRead     bool
	copied      struct{ bytes, records int64 }
}

type keptCell struct {
	size         int64
	writes, next int64 // the cell is measured again at the write with the number next
}

const (
	probation = 64 // so many first writes are compared with what the serde makes of them
	// Slow is called if slowRecords in a row copy slowBytes on average. That takes ten times as
	// long as the rest of a record's way, or more.
	slowRecords = 1000
	slowBytes   = 32 << 10
)

// NewKeeper returns the keeper of a store. now and before point to the variables of the front.
func NewKeeper(m *Memory, value Codec, now, before any) *Keeper {
	k := &Keeper{m: m, codec: value, now: reflect.ValueOf(now).Elem(), before: reflect.ValueOf(before).Elem()}
	if k.plan = deep.For(k.now.Type()); k.plan != nil {
		k.isTangled = k.plan.HasTwins()
	}
	return k
}

// IsOff reports whether each write encodes, because of the type or the serde.
func (k *Keeper) IsOff() bool { return k.plan == nil || k.isLossy || k.m.encodes || k.MustTry() }

// MustTry reports whether only the serde can tell that a record has to be skipped. The commit would
// be too late for that: operators downstream would have the value, and fail with it.
func (k *Keeper) MustTry() bool {
	return k.IsGuarded && k.plan != nil && (!k.IsJSON || k.plan.HasOwnRules())
}

// IsInPlace reports whether a function changes the cell itself, and nothing is copied.
func (k *Keeper) IsInPlace() bool { return !k.IsOff() && !k.IsSent && !k.IsGuarded && !k.isTangled }

// HasNested reports whether aggregates can keep references in places that the keeper does not look
// at for each record. Then the caller must give the function a copy of the record's value.
func (k *Keeper) HasNested() bool { return k.plan != nil && k.plan.HasNested() }

// SkipOld says that the next read is for the old value of an update. A cell needs no copy for that
// while nothing is sent: it was written since the last Settle, so OnCommit has an older value.
// k may be nil.
func (k *Keeper) SkipOld() {
	if k != nil {
		k.skipsCopy = !k.IsSent
	}
}

// Read is called for each read but that of Lend. If the value is from a cell, the front has put it
// into now, and Read makes it a copy. Otherwise size is the length of the encoded value.
func (k *Keeper) Read(cell int32, size int) {
	if cell == NoCell {
		k.copied.bytes += int64(size)
	} else if !k.skipsCopy {
		k.copy(cell)
	}
	k.skipsCopy, k.hasRead = false, k.hasRead || cell != NoCell || size > 0
}

func (k *Keeper) copy(cell int32) {
	if k.plan.HasReferences() {
		k.plan.Copy(k.now)
		k.copied.bytes += k.cells[cell].size
	}
}

// Lend is Read for the function of an aggregation. Wrote must follow, unless it panics.
func (k *Keeper) Lend(cell int32, size int) {
	if cell != NoCell && !k.IsGuarded && k.m.open.loops == 0 {
		k.isLent = true
		return
	}
	k.Read(cell, size)
}

// Takes reports whether now may go into the entry's cell, and makes now the store's own. If not,
// the front must encode the value. existed says that the function has got the value in before.
func (k *Keeper) Takes(e *Entry, existed bool) bool {
	k.count()
	if k.IsOff() || !existed {
		return false
	}
	if k.IsInPlace() && k.m.open.loops == 0 {
		return k.plan.Adopt(k.now, k.before) && k.isFaithful()
	}
	// A copy does not pay for an entry that is written only once.
	return (e.row.Has(open) || !k.plan.HasReferences()) && !k.plan.HasEmptied(k.now, k.before) && k.takesCopy()
}

// TakesMoved is Takes for a session, which is written under another name than it was read.
func (k *Keeper) TakesMoved() bool {
	k.count()
	hasRead := k.hasRead
	k.hasRead = false
	return hasRead && !k.IsOff() && k.takesCopy()
}

func (k *Keeper) takesCopy() bool {
	if k.plan.HasNilMap(k.now) || k.IsGuarded && !k.plan.IsValid(k.now) || !k.isFaithful() {
		return false
	}
	k.plan.Copy(k.now)
	return true
}

// isFaithful reports whether the serde gives back what now has, as far as the keeper knows.
func (k *Keeper) isFaithful() bool {
	if k.plan.IsEmpty(k.now) { // the serde may write it as null, which is a delete
		return false
	}
	if k.writes++; k.writes > probation && k.writes&(k.writes-1) != 0 {
		return true
	}
	b, err := k.codec.Encode(k.now.Interface())
	if err != nil || b == nil {
		k.isLossy = err == nil || k.IsGuarded
		return false
	}
	back, err := k.codec.Decode(b)
	if err == nil && k.plan.Equal(k.now, reflect.ValueOf(back)) {
		return true
	}
	k.isLossy = k.isLossy || err == nil
	return false
}

// Wrote is called when now has gone into a cell, or with NoCell after any other write.
func (k *Keeper) Wrote(cell int32) {
	if k.isLent = false; cell == NoCell {
		return
	}
	if int(cell) == len(k.cells) {
		k.cells = append(k.cells, keptCell{})
	}
	c := &k.cells[cell]
	if c.writes++; c.writes >= c.next {
		// Measuring takes time in proportion to the size, so large cells are measured less often.
		k.resize(c, k.plan.Size(k.now))
		c.next = c.writes + max(1, min(c.writes, c.size/512))
		if k.IsInPlace() && k.plan.HasNested() && (!k.plan.IsTree(k.now) || k.plan.HasNilMap(k.now)) {
			k.isTangled = true
			_ = k.m.settle(cell) // the commit tries again
		}
	}
	if !k.IsInPlace() && k.plan.HasReferences() {
		k.copied.bytes += c.size
	}
}

func (k *Keeper) resize(c *keptCell, size int64) {
	delta := size - c.size
	c.size, k.held, k.m.open.bytes = size, k.held+delta, k.m.open.bytes+delta
	if delta > longRow {
		k.m.account()
	}
}

func (k *Keeper) count() {
	c := &k.copied
	if c.records++; c.records < slowRecords {
		return
	}
	if c.bytes >= slowBytes*slowRecords && k.Slow != nil {
		k.Slow(c.bytes / c.records)
		k.Slow = nil
	}
	c.bytes, c.records = 0, 0
}

// Keeper returns the keeper of the store, and makes it at the first call. It may return nil.
func (t *Types) Keeper() *Keeper {
	if t.keeper == nil && t.NewKeeper != nil {
		t.keeper = t.NewKeeper()
	}
	return t.keeper
}

// Settle encodes the cells that were changed in place, so that the values that OnCommit holds are
// its own. If that fails, the next Flush fails too.
func (t *Types) Settle() {
	if k := t.keeper; k != nil && len(k.cells) > 0 && !k.IsSent {
		k.unsettled = cmp.Or(k.unsettled, k.m.settle(NoCell))
	}
}

// settle encodes one cell, or all of them if only is NoCell.
func (m *Memory) settle(only int32) error {
	for i := m.open.sent; i < len(m.open.list); i++ {
		c := &m.open.list[i]
		if c.cell == NoCell || only != NoCell && c.cell != only || c.isOld {
			continue
		}
		if err := m.encodeCell(int32(i), c); err != nil {
			return err
		}
		m.cells.Drop(c.cell)
		c.cell = NoCell
	}
	return nil
}

// Err returns an error if a cell may be damaged: a function has failed while it had the cell, or
// OnCommit has sent it. For this method and the next ones, k may be nil.
func (k *Keeper) Err() error {
	switch {
	case k == nil:
		return nil
	case k.isLent:
		return errors.New("a function has failed after it may have changed the aggregate")
	}
	return k.unsettled
}

// Drop is called for a cell that is no longer needed.
func (k *Keeper) Drop(cell int32) {
	if k != nil {
		k.resize(&k.cells[cell], 0)
	}
}

// Reset is called at the end of a transaction.
func (k *Keeper) Reset() {
	if k != nil {
		k.cells, k.held, k.isLent, k.unsettled = Emptied(k.cells), 0, false, nil
	}
}

// Held returns the memory that the cells lead to, in bytes.
func (k *Keeper) Held() int64 {
	if k == nil {
		return 0
	}
	return k.held
}
