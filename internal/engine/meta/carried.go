package meta

import "strings"

// Clock identifies a number in Meta.Clocks. A task takes the latest value of its inputs, and
// commits it again with each, also if its release does not know the clock. So a stale value must be
// safe.
type Clock struct{ name string }

// clockKind stands for a row of the table whose numbers are in Meta.Clocks.
type clockKind uint8

const (
	sentClock clockKind = iota + 1
	idleClock
	dueClock
	laterStepClock
	bookmarkClock
	restoredClock
	filledClock
	movedClock
	absentClock
	behindClock
	unreadClock
	changelogClock
	copiedClock
	truncatedClock
	startClock
	removedClock
	lostClock
	olderClock
	inheritedClock
	loadClock
	deletesClock
	lockClock
	paddingClock
	otherClock
	clockKinds
)

func (k clockKind) of(owner string) Clock { return Clock{clockRows[k].prefix + owner} }

func (k clockKind) ownerOf(c Clock) (owner string, ok bool) {
	return strings.CutPrefix(c.name, clockRows[k].prefix)
}

// OperatorClock returns the clock that an operator has named: see carried.Facts.OperatorClock.
func OperatorClock(name string) Clock { return otherClock.of(name) }

// String returns the name of an OperatorClock. For other clocks, it is only for people.
func (c Clock) String() string { return c.name }

// MarshalText is String.
func (c Clock) MarshalText() ([]byte, error) { return []byte(c.name), nil }

// IsCarried reports whether a task commits the clock again. It is false for the notes on a single
// commit that other releases have.
func (c Clock) IsCarried() bool { return c.row().as == carriedClock }

func (c Clock) row() *row {
	for _, r := range clockRows[1:otherClock] {
		if r.matches(c.name) {
			return r
		}
	}
	return clockRows[otherClock]
}

// SetClock sets a number in Clocks.
func (m *Meta) SetClock(c Clock, at int64) {
	if m.Clocks == nil {
		m.Clocks = make(map[Clock]int64)
	}
	m.Clocks[c] = at
}

// SentClock has the largest event time that the task has sent to other tasks. It is set only if
// this time is later than all trusted times that the task has read.
func SentClock() Clock { return sentClock.of("") }

// IdleClock has the stream time of an idle task, as 598abfd committed it.
func IdleClock() Clock { return idleClock.of("") }
