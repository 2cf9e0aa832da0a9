package rows

import (
	"bytes"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/packed"
)

// A disk serves many reads at a time, and a task asks for one. So when a store has waited for the
// row of its record's key, it guesses that the queued records need the like rows of their keys, and
// lets the backend begin those reads. No operator takes part, and a wrong guess only costs a read.

// ahead is what a store knows of its guesses.
type ahead struct {
	backend  state.Prefetcher // nil if the store does not read ahead
	waits    int64            // of the backend, at the last look
	credit   int              // how many rows are read ahead before the next wait
	lanes    []lane           // the newest last
	from, to []byte
}

// lane says how far the records of an input were looked at, for rows of one place in time.
type lane struct {
	input int
	tail  uint64 // hash of what follows the key in a name, or the segment of a range
	until int64  // see state.Queue.Place
}

const (
	aheadCredit = 256  // rows for each wait. Without waits, the page cache has the rows.
	aheadRows   = 32   // are begun at a time, when the task is as many records before the last one
	aheadLook   = 1024 // records
	mostLanes   = 128  // a record may be in many windows
)

// readAhead is called after the backend was asked for a name in a segment, or for the range from
// there up to to. isNeeded says whether it would be asked for another key and its name.
func (m *Memory) readAhead(s state.Segment, name, to []byte, isNeeded func(key, name []byte) bool) {
	a, queue := &m.ahead, m.env.Queue
	if a.backend == nil || queue == nil {
		return
	}
	if waits := a.backend.Waits(); waits != a.waits {
		a.waits, a.credit = waits, aheadCredit
	}
	input, taken := queue.Place()
	if a.credit <= 0 || input < 0 {
		return
	}
	own, ok := queue.Key(0)
	if !ok || len(own) == 0 || !bytes.HasPrefix(name, own) || to != nil && !bytes.HasPrefix(to, own) {
		return
	}
	tail := uint64(s.Number)
	if to == nil {
		tail = packed.Hash(name[len(own):])
	}
	l := a.lane(input, tail)
	if l == nil {
		return
	}
	if l.until < taken || l.until > taken+aheadLook { // the second after a rollback
		l.until = taken
	}
	if l.until-taken >= aheadRows {
		return
	}
	// aim sets from and to for the nth record after the present one.
	aim := func(n int) (key []byte, ok bool) {
		key, ok = queue.Key(n)
		if a.from = append(append(a.from[:0], key...), name[len(own):]...); to == nil {
			a.to = nil
		} else {
			a.to = append(append(a.to[:0], key...), to[len(own):]...)
		}
		return key, ok
	}
	again := make([]int, 0, aheadRows)
	for begun := 0; begun < aheadRows && l.until-taken < aheadLook; l.until++ {
		n := int(l.until-taken) + 1
		if key, ok := aim(n); !ok {
			break
		} else if !isNeeded(key, a.from) {
			continue
		}
		if !a.backend.Prefetch(s, m.segments != nil, a.from, a.to, false) {
			again = append(again, n)
		}
		begun, a.credit = begun+1, a.credit-1
	}
	for _, n := range again { // the reads of their indexes overlap too
		aim(n)
		a.backend.Prefetch(s, m.segments != nil, a.from, a.to, true)
	}
}

// lane returns nil at first: a tail that does not repeat, as that of a session, is no good guess.
func (a *ahead) lane(input int, tail uint64) *lane {
	for i := range a.lanes {
		if l := &a.lanes[i]; l.input == input && l.tail == tail {
			return l
		}
	}
	if len(a.lanes) == mostLanes {
		a.lanes = append(a.lanes[:0], a.lanes[1:]...)
	}
	a.lanes = append(a.lanes, lane{input: input, tail: tail})
	return nil
}
