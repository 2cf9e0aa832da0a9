package engine

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
)

// globalReader reads a global table for one task. It implements state.Rows.
type globalReader struct {
	g     *Global
	front state.Live // the store as the task's operators and processors see it
	// pin is the version that the record being processed sees; unpinned if there is no such record.
	pin atomic.Int64
	mu  sync.Mutex // see Global.lock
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
func (r *globalReader) seen(list []change) *change {
	for i := len(list) - 1; i >= 0; i-- {
		if list[i].version <= r.pin.Load() {
			return &list[i]
		}
	}
	return nil
}

// Get reads the disk without a lock, so that nobody else waits for it.
func (r *globalReader) Get(key []byte) ([]byte, error) {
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
		if r.buf = row; !ok {
			row = nil
		}
		r.remember(key, row, switches)
		return row, nil
	}
}

// peek returns a copy of a row, or else the snapshot to read it from.
func (r *globalReader) peek(key []byte) (row []byte, disk state.Snapshot, switches int64) {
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

func (r *globalReader) remember(key, row []byte, switches int64) {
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
	if r.cold = append(r.cold, c); len(r.cold) < mostColdRows && len(r.coldBytes) < mostColdBytes {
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

func (r *globalReader) forget() {
	clear(r.cold)
	if r.cold, r.coldBytes = r.cold[:0], r.coldBytes[:0]; cap(r.coldBytes) > 4*mostColdBytes {
		r.coldBytes = nil
	}
}

// Scan merges the pending changes with the store. Changes of the table wait for it.
func (r *globalReader) Scan(from, to []byte, reverse bool, visit func(key, row []byte) bool) {
	r.g.ordering.Do(func() {
		r.g.mu.Lock()
		defer r.g.mu.Unlock()
		r.g.live.Order()
	})
	r.ranging.Lock()
	defer r.ranging.Unlock()
	var changes []state.Found
	for key, list := range r.g.pending {
		if c := r.seen(list); c != nil && key >= string(from) && (to == nil || key < string(to)) {
			changes = append(changes, state.Found{Key: []byte(key), Value: c.value, At: c.at})
		}
	}
	order := func(a, b state.Found) int { return bytes.Compare(a.Key, b.Key) }
	if reverse {
		order = func(a, b state.Found) int { return bytes.Compare(b.Key, a.Key) }
	}
	slices.SortFunc(changes, order)
	goesOn := true
	pass := func(f state.Found) {
		if goesOn && f.Value != nil {
			r.buf = appendRow(r.buf[:0], f.Value, f.At)
			goesOn = visit(f.Key, r.buf)
		}
	}
	r.g.live.PeekRange(r.g.disk, from, to, reverse, func(f state.Found) bool {
		for ; len(changes) > 0 && order(changes[0], f) < 0; changes = changes[1:] {
			pass(changes[0])
		}
		if len(changes) == 0 || order(changes[0], f) > 0 {
			pass(f)
		}
		return goesOn
	})
	for _, f := range changes {
		pass(f)
	}
}

// Len stops all readers once for each version, as the change itself has.
func (r *globalReader) Len() int64 {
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

type length struct{ version, rows int64 }

// Global returns a global table that a node of the task reads, as a read-only store; else nil.
func (t *Context) Global(store string) state.Live {
	for _, r := range t.globals {
		if r.g.Table.Store.Name == store {
			return r.front
		}
	}
	return nil
}

// openGlobals opens a reader of each global table that the task's nodes read, unless it has one.
func (t *Task) openGlobals() (err error) {
	for _, n := range t.Sub.Nodes {
		for _, store := range n.Globals {
			if t.context().Global(store) != nil {
				continue
			}
			g := t.env.Globals[store]
			if g == nil {
				return fmt.Errorf("global table %q is not open", store)
			}
			r := &globalReader{g: g}
			r.pin.Store(unpinned)
			if r.front, err = g.Table.Store.OpenAt(t.env.Context, g.Table.Topic, state.Env{Global: r, Now: t.now}); err != nil {
				return err
			}
			g.addReader(r)
			t.globals = append(t.globals, r)
		}
	}
	return nil
}

// pin makes the task see the present version of all global tables until unpin.
func (t *Task) pin() {
	for _, r := range t.globals {
		for v := int64(-1); v != r.g.version.Load(); { // a batch in between has not seen the pin
			v = r.g.version.Load()
			r.pin.Store(v)
		}
	}
}

// pinForProcessors is pin for Init and Close. These may be slow, and a pin holds queries back.
func (t *Task) pinForProcessors() {
	if slices.ContainsFunc(t.Sub.Nodes, func(n *graph.Node) bool { return n.IsProcessor && len(n.Globals) > 0 }) {
		t.pin()
	}
}

func (t *Task) unpin() {
	for _, r := range t.globals {
		r.pin.Store(unpinned)
	}
}

// closeGlobals closes the task's readers of global tables.
func (t *Task) closeGlobals() {
	for _, r := range t.globals {
		r.front.Close()
		r.g.removeReader(r)
	}
	t.globals = nil
}
