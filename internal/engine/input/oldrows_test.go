package input

import (
	"encoding/binary"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/order"
)

// swappedRows is a queue in which each row has a new key, and the first of a batch goes last.
type swappedRows struct {
	t     *testing.T
	queue *order.Queue
	overtakers
	next int64
	key  [8]byte
}

func (s *swappedRows) push(n int64) {
	for i := range n {
		stamp := order.Stamp{Place: order.Place{Time: s.next + i}, Flags: order.Unsorted}
		if i == 0 {
			stamp.Time = s.next + n
		}
		if err := s.queue.Push(s.next+i, &stamp, nil); err != nil {
			s.t.Fatal(err)
		}
	}
	s.next += n
}

func (s *swappedRows) pop(n int) {
	for range n {
		e, _ := s.queue.Head()
		binary.BigEndian.PutUint64(s.key[:], uint64(e.At))
		s.noteDone(s.queue, &e.Stamp, &Record{Key: s.key[:], Offset: e.At})
		if err := s.queue.Pop(); err != nil {
			s.t.Fatal(err)
		}
	}
}

func TestKeysThatHaveOvertakenAreForgotten(t *testing.T) {
	s := &swappedRows{t: t, queue: order.NewQueue(t.TempDir())}
	const burst = 20 * leastSweep
	s.push(burst)
	for range 10 * leastSweep { // the queue is never empty
		s.push(10)
	}
	s.pop(burst - 1)
	if len(s.offsets) != burst-1 {
		t.Fatalf("%d keys are remembered while the first row waits, want %d", len(s.offsets), burst-1)
	}
	s.pop(50 * leastSweep)
	if len(s.offsets) > leastSweep || s.sweepAt > leastSweep {
		t.Errorf("%d keys are left, with room for %d; want at most %d", len(s.offsets), s.sweepAt, leastSweep)
	}
	const rows = 10 * leastSweep
	if n := testing.AllocsPerRun(3, func() { s.pop(rows) }); n > rows/100 {
		t.Errorf("%v allocations for %d rows", n, rows)
	}
}
