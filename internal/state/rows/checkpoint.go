package rows

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"unsafe"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/packed"
)

// frozenRows are rows that a checkpoint writes.
type frozenRows struct {
	part *part
	rows []state.Row
}

// commit sets the committed value of an entry, with its time. A nil value is a delete.
func (m *Memory) commit(p *part, ref packed.Ref, value []byte) {
	row, lead := p.Row(ref), m.lead()
	if value != nil && row.Has(present) && row.Has(waits) && !row.Has(fixed) {
		if old := row.Value(); len(old) == lead+len(value) { // the usual case: nothing changes but the value
			copy(old[lead:], value)
			return
		}
	}
	m.size.bytes -= m.committedSize(row)
	if row.Has(waits) {
		m.size.waiting -= int64(row.Size())
	}
	switch n := lead + len(value); {
	case value != nil:
		if row.Has(fixed) || !p.Fit(row, n) {
			before := row.Value()
			ref, row = p.Replace(ref, n)
			row.Clear(fixed)
			copy(row.Value()[:lead], before)
		}
		copy(row.Value()[lead:], value)
		p.Mark(ref, present|waits, blank)
		if n <= mostUsual {
			m.size.usual = n
		}
	case row.Link() == noRow && !row.Has(frozen):
		p.remove(ref) // neither the backend nor a checkpoint has the entry
		return
	default:
		p.Mark(ref, waits, present|blank)
	}
	m.size.bytes += m.committedSize(row)
	m.size.waiting += int64(row.Size())
}

// Freeze returns the rows that wait for a checkpoint.
func (m *Memory) Freeze() []state.Batch {
	m.Check()
	m.epoch++
	if len(m.frozen) > 0 {
		return nil
	}
	var batches []state.Batch
	for _, p := range m.parts {
		if rows := m.freeze(p); len(rows) > 0 {
			batches = append(batches, state.Batch{Slot: m.env.Slot, Rows: rows})
		}
	}
	if moves := m.indexRows(); len(moves) > 0 {
		batches = append(batches, state.Batch{Slot: m.env.Slot + 1, Rows: moves})
	}
	m.account()
	return batches
}

// sortKey stands for a row while the rows of a checkpoint are sorted. Most comparisons need only
// the eight bytes that follow what all keys begin with.
type sortKey struct {
	head uint64
	ref  packed.Ref
}

// waitingRows returns the rows of a part that wait for a checkpoint, ascending by key.
func waitingRows(p *part) []sortKey {
	var list []sortKey
	var common []byte
	p.Each(true, func(ref packed.Ref, row packed.Row) {
		if !row.Has(waits) {
			return
		}
		key := row.Key()
		if list == nil {
			list, common = make([]sortKey, 0, p.Pinned()), key
		}
		for !bytes.HasPrefix(key, common) {
			common = common[:len(common)-1]
		}
		list = append(list, sortKey{ref: ref})
	})
	for i := range list {
		var head [8]byte
		copy(head[:], p.Row(list[i].ref).Key()[len(common):])
		list[i].head = binary.BigEndian.Uint64(head[:])
	}
	slices.SortFunc(list, func(a, b sortKey) int {
		if a.head != b.head {
			return cmp.Compare(a.head, b.head)
		}
		return bytes.Compare(p.Row(a.ref).Key(), p.Row(b.ref).Key())
	})
	return list
}

// freeze returns the rows of a part that wait for a checkpoint. The checkpoint reads their bytes
// from memory, so these must not change until Applied.
func (m *Memory) freeze(p *part) []state.Row {
	list := waitingRows(p)
	if len(list) == 0 {
		return nil
	}
	rows := make([]state.Row, 0, len(list))
	for _, k := range list {
		row := p.Row(k.ref)
		m.size.waiting -= int64(row.Size())
		if m.ages.ttl > 0 {
			m.learn(p, row) // the index row of the old value must be removed
		}
		was := m.was(row)
		r := state.Row{Key: row.Key(), Known: was != unknown, Was: -1}
		if was >= 0 {
			r.Was = int64(len(r.Key)) + int64(was)
		}
		switch {
		case row.Has(present):
			r.Value = row.Value()[m.lead():]
			p.Mark(k.ref, frozen|fixed, waits)
		case was == noRow: // the backend never had the entry
			p.Mark(k.ref, 0, waits)
			if !row.Has(open) {
				p.remove(k.ref)
			}
			continue
		default:
			p.Mark(k.ref, frozen, waits)
		}
		m.size.frozen += int64(row.Size())
		rows = append(rows, r)
		m.ages.move(row, was, r)
	}
	m.size.frozen += int64(cap(rows)) * int64(unsafe.Sizeof(state.Row{}))
	if len(rows) > 0 {
		m.frozen = append(m.frozen, frozenRows{p, rows})
	}
	return rows
}

// Applied ends a checkpoint: the backend shows its rows now.
func (m *Memory) Applied() {
	m.Check()
	m.epoch++
	for _, f := range m.frozen {
		for _, r := range slices.Backward(f.rows) { // the order of lists
			m.applied(f.part, r)
		}
	}
	m.frozen, m.size.frozen = nil, 0
	m.ages.moves = nil
	m.trim()
}

func (m *Memory) applied(p *part, r state.Row) {
	ref := p.Lookup(r.Key)
	row := p.Row(ref)
	if was := m.was(row); was >= 0 {
		m.size.rows++
		m.size.bytes += m.rowSize(r.Key, int(was))
	} else if was == unknown {
		m.size.unsure--
	}
	was := int32(noRow)
	if r.Value != nil {
		was = int32(len(r.Value))
		m.size.rows--
		m.size.bytes -= m.rowSize(r.Key, len(r.Value))
		copy(row.Value()[:m.lead()], r.Value)
	}
	m.setWas(row, was)
	p.Mark(ref, 0, frozen|fixed)
	if !row.Has(present | waits | open) {
		p.remove(ref)
	}
}

// Restore adds a committed changelog record to the committed rows.
func (m *Memory) Restore(key, value []byte, at int64) error {
	m.Check()
	return m.restore(m.parts[0], key, value, at)
}

func (m *Memory) restore(p *part, key, value []byte, at int64) error {
	if err := fits(key, value, m.mostKey, state.MaxValue-m.stamp); err != nil {
		return err
	}
	m.makeRoom(p)
	m.restoreRow(p, m.find(p, key, true), value, at)
	return nil
}

func (m *Memory) restoreRow(p *part, ref packed.Ref, value []byte, at int64) {
	row := p.Row(ref)
	key := row.Key()
	if row.Has(open) {
		m.Fail("restore key %x: the open transaction has written it", key)
	}
	if row.Has(present) {
		m.size.rows--
	}
	if value == nil {
		m.commit(p, ref, nil)
		return
	}
	if m.stamp > 0 {
		m.vb = appendRow(m.vb[:0], value, at)
		value = m.vb
	}
	m.commit(p, ref, value)
	m.size.rows++
	m.track(key, at)
	p.Compact() // there is no end of a transaction that would do it
	m.measure(p)
}

// fits returns an error, which wraps state.ErrTooLarge, for a changelog record that the store would
// have refused to write. A user's topic that serves as changelog can have such records.
func fits(key, value []byte, maxKey, maxValue int) error {
	if len(key) > maxKey || len(value) > maxValue {
		return fmt.Errorf("%w: a key of %d bytes with a value of %d, at most %d and %d are possible", state.ErrTooLarge,
			len(key), len(value), maxKey, maxValue)
	}
	return nil
}

// Load passes a committed changelog record to the bulk loader.
func (m *Memory) Load(to state.Loader, key, value []byte, at int64) error {
	m.Check()
	if err := fits(key, value, m.mostKey, state.MaxValue-timeSize); err != nil {
		return err
	}
	if value == nil {
		return to.Put(m.env.Slot, key, nil)
	}
	m.parts[0].rest.Add(packed.Hash(key))
	m.vb = appendRow(m.vb[:0], value, at)
	if err := to.Put(m.env.Slot, key, m.vb); err != nil || m.ages.ttl == 0 {
		return err
	}
	m.kb = indexKey(m.kb[:0], m.ages.bucket(at), key)
	return to.Put(m.env.Slot+1, m.kb, []byte{})
}

// appendRow appends the backend's row of an entry to dst.
func appendRow(dst, value []byte, at int64) []byte {
	return append(binary.BigEndian.AppendUint64(dst, uint64(at)), value...)
}
