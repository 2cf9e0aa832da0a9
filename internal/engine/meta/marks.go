package meta

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/kolkstreams/kolk/internal/codec/wire"
)

// Marks say what a task holds, and how far the clocks are that belong to no operator. They are in
// an extension field, which release 0.3.0 skips, and drops at its next commit. So they are never
// stale. Times are event times in ms, unless their comments say otherwise.
type Marks struct {
	// HasCalls is set if results of calls in the background are not sent yet.
	HasCalls bool
	// HasTimers is set if the task has timers of stream time.
	HasTimers bool
	// HasLimits is set if the task has limits although progress.Plan.HasWatermark is false. The flag
	// keeps the marks from being left out.
	HasLimits bool
	// LacksTimes is set if the metadata had room only for the marks that other tasks go by. Without
	// those, a cycle of sub-topologies would wait for itself.
	LacksTimes bool

	Watermark Number // of the input, if it is an internal topic
	FirstCall Number // the first offset of the input whose call is under way
	Nudged    Number // the latest time to which a clock has moved without a record
	Advanced  Number // the wall clock when the input last had a record that was not old
	Trusted   Number // the trusted time of the input, if a tombstone has set the partition time
	Deleted   Number // the estimated time of a tombstone, if that is later than Trusted
	Imported  Number // the first timestamp of the tombstones since the rows last caught up with them
	LoadEnd   Number // the first offset of a table that is not loaded first
	// Lag and LagFrom are not used. Releases up to 0.7.0 have written them.
	Lag, LagFrom Number
	// Overtaken is only read. Up to 0.7.0 it said that the task had taken records which are later than
	// this time, while an operator's pause at offsets left earlier ones unread: see InOrderUntil.
	Overtaken Number
	End       End
	Order     Order

	owned map[uint32]ownedMark // by Mark.hash; it also has the marks of other releases
	// isCopy is set for marks that were decoded. They lose all numbers if there is no room, because
	// hashes do not tell which must stay. With keepsLoad, they keep LoadEnd.
	isCopy, keepsLoad bool
}

// End is the last round of the end of the input: see progress.Round.
type End struct{ Input, Goal, Depth, Planned Number }

// MarkKind is a mark that each topic, node or clock of a task can have.
type MarkKind uint8

// The owner of a mark is a topic, by its name without the application's; a node or a processor; or
// a clock, by the name of its store, or of its processor after a slash; or a store.
const (
	Hold        MarkKind = iota + 1 // topic: the oldest thing that its sinks have yet to send
	NewestTime                      // topic: the latest time sent to it
	NewestLag                       // topic: how far that record was behind its input
	NodeHold                        // node: the hold of its stored records, or of those that it sends back
	SentTime                        // processor: the latest time that it has chosen, if the task has read none as late
	SetBackTime                     // processor: the latest time that it has sent, if it sets times back
	LatestTime                      // processor: the latest time that it has sent, if a clock with a limit may follow
	LastTimer                       // processor: the latest timer that the end of the input waits for
	ClockTime                       // clock: its time, unless that is the task's stream time
	DueTime                         // clock: its first periodic timer or look for expired entries, if that is due
	IdleFrom                        // clock: the newest time of its sources, when idle time last counted for it
	IdleTo                          // clock: how far idle time has come since
	ClockLag                        // clock: how far its newest record was behind its input
	Estimated                       // clock: the newest record of another producer that ClockLag covers
	WholeStore                      // store: it has the contribution of each row; see state.Layout.HasContributions
	markKinds
)

// Mark identifies the mark of one owner. Marks never have the zero Mark.
type Mark struct {
	row   *row
	owner string
	hash  uint32
}

// Of returns the mark of an owner.
func (k MarkKind) Of(owner string) Mark { return markRows[k].markOf(owner) }

func (r *row) markOf(owner string) Mark { return Mark{r, owner, NameHash(r.prefix + owner)} }

// IsZero reports whether k is the zero Mark.
func (k Mark) IsZero() bool { return k.row == nil }

// IsStoredAs reports whether two marks share one stored number. For example, the ClockLag of a
// store "newest" and the NewestLag of a topic "time" have one name.
func (k Mark) IsStoredAs(other Mark) bool { return k.hash == other.hash }

type ownedMark struct {
	at   int64
	room room
}

// Get returns the mark of an owner. m may be nil.
func (m *Marks) Get(k Mark) Number {
	if m == nil || k.IsZero() {
		return Number{}
	}
	found, ok := m.owned[k.hash]
	return Number{found.at, ok}
}

// Set sets the mark of an owner.
func (m *Marks) Set(k Mark, at int64) { put(&m.owned, k.hash, ownedMark{at, k.row.room}) }

// Delete removes the mark of an owner.
func (m *Marks) Delete(k Mark) { delete(m.owned, k.hash) }

// HasNumbers reports whether there is more than flags.
func (m *Marks) HasNumbers() bool {
	return len(m.owned) > 0 || slices.ContainsFunc(markFields, func(r *row) bool { return r.markField(m).IsSet })
}

// Equal reports whether two Marks, which may be nil, have the same flags and numbers.
func (m *Marks) Equal(other *Marks) bool {
	if m == nil || other == nil {
		return m == other
	}
	isSameFlag := func(a, b *bool) bool { return *a == *b }
	isSameNumber := func(a, b ownedMark) bool { return a.at == b.at }
	differs := func(r *row) bool { return *r.markField(m) != *r.markField(other) }
	return slices.EqualFunc(m.flags(), other.flags(), isSameFlag) &&
		maps.EqualFunc(m.owned, other.owned, isSameNumber) && !slices.ContainsFunc(markFields, differs)
}

func (m *Marks) clone() *Marks {
	if m == nil {
		return nil
	}
	c := *m
	c.owned = maps.Clone(m.owned)
	return &c
}

// HasMarks reports whether the offset has marks. If not, 0.3.0 or an earlier release has
// committed it, or the rest of the metadata implies them. m may be nil.
func (m *Meta) HasMarks() bool { return m != nil && m.Marks != nil }

// Marked returns the marks for reading; all are absent if there are none. m may be nil.
func (m *Meta) Marked() Marks {
	if !m.HasMarks() {
		return Marks{}
	}
	return *m.Marks
}

// The tags of the field. Releases 0.4.0 to 0.7.0 have also written formerMarksTag, with the same
// content.
const marksTag, formerMarksTag = 1, 2

// lacksTimesFlag is the bit of LacksTimes in flags.
const lacksTimesFlag = 1 << 3

func (m *Marks) flags() []*bool {
	return []*bool{&m.HasCalls, &m.HasTimers, &m.HasLimits, &m.LacksTimes}
}

// hashed is a number as the marks store it.
type hashed struct {
	hash  uint32
	value int64
}

// appendNumbers appends the numbers to an empty list, in the order of their hashes.
func (m *Marks) appendNumbers(all []hashed, hasRoom bool) []hashed {
	for _, r := range markFields {
		n := r.markField(m)
		isNeeded := r.room == stays && !m.isCopy || m.keepsLoad && n == &m.LoadEnd
		if n.IsSet && (hasRoom || isNeeded) {
			all = append(all, hashed{r.hash, n.Value})
		}
	}
	for hash, n := range m.owned {
		if isNeeded := n.room == stays && !m.isCopy; hasRoom || isNeeded {
			all = append(all, hashed{hash, n.at})
		}
	}
	slices.SortFunc(all, func(a, b hashed) int { return cmp.Compare(a.hash, b.hash) })
	return all
}

// append appends the field: flags (1), and for each number the hash (4) and the difference to base.
func (m *Marks) append(b []byte, base int64, hasRoom bool) []byte {
	field := make([]byte, 1, 128)
	for bit, is := range m.flags() {
		if *is {
			field[0] |= 1 << bit
		}
	}
	if !hasRoom {
		field[0] |= lacksTimesFlag
	}
	for _, n := range m.appendNumbers(make([]hashed, 0, 16), hasRoom) {
		field = binary.AppendVarint(binary.BigEndian.AppendUint32(field, n.hash), n.value-base)
	}
	return appendField(b, marksTag, field)
}

func decodeMarksField(field []byte, base int64) (m *Marks, ok bool) {
	d := wire.Reader{Rest: field}
	m = &Marks{isCopy: true}
	flags := d.Byte()
	for bit, is := range m.flags() {
		*is = flags&(1<<bit) != 0
	}
	for len(d.Rest) > 0 && !d.IsBad {
		hash, at := uint32(d.Int32()), base+d.Varint()
		if i := slices.IndexFunc(markFields, func(r *row) bool { return r.hash == hash }); i >= 0 {
			*markFields[i].markField(m) = Some(at)
		} else {
			put(&m.owned, hash, ownedMark{at: at})
		}
	}
	return m, !d.IsBad
}
