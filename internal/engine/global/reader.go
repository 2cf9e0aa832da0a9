package global

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/kolkstreams/kolk/internal/state"
)

// reader reads a global table for one task. It implements state.Rows.
type reader struct {
	g     *Table
	front state.Live // the store as the task's operators and processors see it
	// pin is the version that the record being processed sees; unpinned if there is no such record.
	pin atomic.Int64
	mu  sync.Mutex // see Table.lock
	// ranging is held during a range, which may read the disk. Waiting for it blocks no lookup.
	ranging sync.Mutex
	buf     []byte

	// What was read from the snapshot of coldSwitch, and is not in memory yet.
	cold       []coldRow
	coldBytes  []byte
	coldSwitch int64
}

type coldRow struct{ key, row []byte }

const (
	unpinned = math.MaxInt64

	// Rows enter memory in batches, because that stops all readers.
	mostColdRows  = 64
	mostColdBytes = 32 << 10
)

func appendRow(dst, value []byte, at int64) []byte {
	return append(binary.BigEndian.AppendUint64(dst, uint64(at)), value...)
}

// seen returns the last of a row's pending changes that the task sees; nil if it sees none.
func (r *reader) seen(list []change) *change {
	for i := len(list) - 1; i >= 0; i-- {
		if list[i].version <= r.pin.Load() {
			return &list[i]
		}
	}
	return nil
}

// Get reads the disk without a lock, so that nobody else waits for it.
func (r *reader) Get(key []byte) ([]byte, error) {
	for {
		row, disk, switches := r.peek(key)
		if disk == nil {
			return row, nil
		}
		row, ok, err := disk.Get(0, key, r.buf[:0])
		if r.g.switches.Load() != switches {
			continue // the snapshot was released
		}
		if err != nil {
			return nil, err
		}
		r.buf = row
		if !ok {
			row = nil
		}
		r.remember(key, row, switches)
		return row, nil
	}
}

// peek returns a copy of a row, or else the snapshot to read it from.
func (r *reader) peek(key []byte) (row []byte, disk state.Snapshot, switches int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if c := r.seen(r.g.pending[string(key)]); c != nil {
		if c.value == nil {
			return nil, nil, 0
		}
		r.buf = appendRow(r.buf[:0], c.value, c.at)
		return r.buf, nil, 0
	}
	row, isKnown := r.g.live.Peek(key)
	switch {
	case !isKnown:
		return nil, r.g.disk, r.g.switches.Load()
	case row == nil:
		return nil, nil, 0
	}
	r.buf = append(r.buf[:0], row...)
	return r.buf, nil, 0
}

func (r *reader) remember(key, row []byte, switches int64) {
	if r.coldSwitch != switches {
		r.forget()
		r.coldSwitch = switches
	}
	from := len(r.coldBytes)
	r.coldBytes = append(append(r.coldBytes, key...), row...)
	c := coldRow{key: r.coldBytes[from:][:len(key)]}
	if row != nil {
		c.row = r.coldBytes[from+len(key):]
	}
	r.cold = append(r.cold, c)
	if len(r.cold) < mostColdRows && len(r.coldBytes) < mostColdBytes {
		return
	}
	defer r.forget()
	if !r.g.tryLock() { // a cache is not worth a wait
		return
	}
	defer r.g.unlock()
	if r.g.switches.Load() == switches {
		for _, c := range r.cold {
			r.g.live.Cache(c.key, c.row)
		}
	}
}

func (r *reader) forget() {
	clear(r.cold)
	r.cold, r.coldBytes = r.cold[:0], r.coldBytes[:0]
	if cap(r.coldBytes) > 4*mostColdBytes { // or one large row would keep its memory for good
		r.coldBytes = nil
	}
}

// Scan merges the pending changes with the store. Changes of the table wait for it.
func (r *reader) Scan(from, to []byte, reverse bool, visit func(key, row []byte) bool) {
	r.g.ordering.Do(func() {
		r.g.mu.Lock()
		defer r.g.mu.Unlock()
		r.g.live.Order()
	})
	r.ranging.Lock()
	defer r.ranging.Unlock()
	var changes []state.Found
	for key, list := range r.g.pending {
		isInRange := key >= string(from) && (to == nil || key < string(to))
		if c := r.seen(list); c != nil && isInRange {
			changes = append(changes, state.Found{Key: []byte(key), Value: c.value, At: c.at})
		}
	}
	order := func(a, b state.Found) int { return bytes.Compare(a.Key, b.Key) }
	if reverse {
		order = func(a, b state.Found) int { return bytes.Compare(b.Key, a.Key) }
	}
	slices.SortFunc(changes, order)
	wantsMore := true
	pass := func(f state.Found) {
		if wantsMore && f.Value != nil {
			r.buf = appendRow(r.buf[:0], f.Value, f.At)
			wantsMore = visit(f.Key, r.buf)
		}
	}
	r.g.live.PeekRange(r.g.disk, from, to, reverse, func(f state.Found) bool {
		for ; len(changes) > 0 && order(changes[0], f) < 0; changes = changes[1:] {
			pass(changes[0])
		}
		if len(changes) == 0 || order(changes[0], f) > 0 {
			pass(f)
		}
		return wantsMore
	})
	for _, f := range changes {
		pass(f)
	}
}

// Len stops all readers once for each version, as the change itself has.
func (r *reader) Len() int64 {
	if known := r.g.length.Load(); known != nil && known.version == min(r.pin.Load(), r.g.version.Load()) {
		return known.rows
	}
	r.g.lock()
	defer r.g.unlock()
	n := r.g.live.Len()
	for key, list := range r.g.pending {
		if c := r.seen(list); c != nil {
			if _, _, had := r.g.live.Get([]byte(key)); had {
				n--
			}
			if c.value != nil {
				n++
			}
		}
	}
	r.g.length.Store(&length{min(r.pin.Load(), r.g.version.Load()), n})
	return n
}

// length is the number of rows in one version of a table.
type length struct{ version, rows int64 }
