package sst

import (
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// adviseRandom turns the read-ahead of pread off. A cursor reads ahead by itself.
func adviseRandom(f *os.File) { _ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_RANDOM) }

// adviseNeed begins to read a part of a file. If that fails, the read itself takes longer.
func adviseNeed(f *os.File, at, size int64) {
	_ = unix.Fadvise(int(f.Fd()), at, size, unix.FADV_WILLNEED)
}

// slowRead is far longer than a smallRead from the page cache takes.
const slowRead = 25 * time.Microsecond

// readAndCount is read, and counts in Waits. The clock is only a fallback: on a busy machine it
// makes warm stores read ahead.
func (t *Table) readAndCount(buffer []byte, at int64, size int) ([]byte, error) {
	b, isCold := slices.Grow(buffer[:0], size)[:size], false
	if !t.IsTimed.Load() {
		n, err := unix.Preadv2(int(t.file.Fd()), [][]byte{b}, at, unix.RWF_NOWAIT)
		if err == nil && n == size {
			return b, nil
		}
		if isCold = err == nil || err == unix.EAGAIN || err == unix.EINTR; !isCold {
			t.IsTimed.Store(true)
		}
	}
	began := time.Now()
	b, err := t.read(b, at, size)
	if isCold || time.Since(began) > slowRead*time.Duration(1+size/smallRead) {
		t.Waits.Add(1)
	}
	return b, err
}
