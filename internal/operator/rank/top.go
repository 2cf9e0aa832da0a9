package rank

import (
	"bytes"
	"encoding/binary"

	"github.com/kolkstreams/kolk/internal/state/element"
	"github.com/kolkstreams/kolk/internal/state/span"
)

// MaxSlots is the largest number of slots of a key.
const MaxSlots = 1 << (8 * span.SlotSize)

const (
	fanOut = 1 << fanBits
	// fanBits makes a node a few hundred bytes long, and 256 slots need two levels.
	fanBits = 4
)

// partly is a node's entry for a child that has free slots and taken ones. The entry is empty if
// all are free. Otherwise it is the order of the child's last place, which is longer.
var partly = []byte{0}

func isFull(entry []byte) bool { return len(entry) > len(partly) }

// Top keeps the best values of each key in slots, which are not sorted. A value that enters takes
// the slot of the one that it pushes out. To find that slot, the index has a tournament for each
// key. Its nodes are rows:
//
//	number of the last child | for each child: length, entry
//
// The last child is the first with a free slot, or else the one with the last place. The children
// of level 0 are slots. So a value that does not enter reads the root, and one that enters reads
// and writes a node on each level. All that counts is in the stores.
//
// Of two values with the same order, the one with the smaller bytes is better.
type Top struct {
	Slots, Index Rows
	n, root      int // number of slots; level of the root

	ttl        int64           // see ExpireAfter
	known      map[string]ages // by name of the node
	knownBytes int

	key   []byte
	start int64
	// Buffers
	name, node, changed, entry, rival []byte
}

// NewTop returns a Top with n slots for each key.
func NewTop(slots, index Rows, n int) *Top {
	t := &Top{Slots: slots, Index: index, n: n}
	for n > fanOut<<(fanBits*t.root) {
		t.root++
	}
	return t
}

// Seek selects an encoded key and a window for the following calls. The key must not change
// meanwhile.
func (t *Top) Seek(key []byte, start int64) { t.key, t.start = key, start }

// Takes reports whether the names of a key's rows are short enough.
func (t *Top) Takes(key []byte) bool {
	t.key = key
	return t.Index.TakesKey(t.nodeName(0, 0), nil) && t.Slots.TakesKey(t.slotName(0), nil)
}

func (t *Top) nodeName(level, node int) []byte {
	t.name = append(element.Prefix(t.name[:0], t.key), byte(level), byte(node>>8), byte(node))
	return t.name
}

func (t *Top) slotName(slot int) []byte {
	t.name = binary.BigEndian.AppendUint16(append(t.name[:0], t.key...), uint16(slot))
	return t.name
}

func (t *Top) read(level, node int) []byte {
	row, _, _ := t.Index.Last(t.nodeName(level, node), t.start)
	return row
}

// Slot returns the encoded value in a slot and its event time, also if its TTL is over.
func (t *Top) Slot(slot int) (value []byte, at int64, ok bool) {
	return t.Slots.Last(t.slotName(slot), t.start)
}

// NextTaken returns the first slot with a value that is not before from; n if there is none.
func (t *Top) NextTaken(from int) int { return t.firstTaken(t.root, 0, from) }

func (t *Top) firstTaken(level, node, from int) int {
	row := t.read(level, node)
	for child, rest := node*fanOut, row[min(1, len(row)):]; len(rest) > 0; child++ {
		var entry []byte
		if entry, rest = t.cutEntry(rest); len(entry) == 0 || child < from>>(fanBits*level) {
			continue
		}
		if level == 0 {
			return child
		}
		if slot := t.firstTaken(level-1, child, from); slot < t.n {
			return slot
		}
	}
	return t.n
}

// cutEntry returns the first of a node's entries, and the others.
func (t *Top) cutEntry(entries []byte) (entry, rest []byte) {
	size, n := binary.Uvarint(entries)
	if n < 0 || size > uint64(len(entries)-n) {
		t.Index.Fail("decode the index of key %x: an entry is longer than its row", t.key)
	}
	return entries[n : n+int(size)], entries[n+int(size):]
}

// lastEntry returns the entry of a node's last child.
func (t *Top) lastEntry(row []byte) (entry []byte) {
	if len(row) == 0 {
		return nil
	}
	entry, rest := t.cutEntry(row[1:])
	for range row[0] {
		entry, rest = t.cutEntry(rest)
	}
	return entry
}

// Challenge compares an order with that of the last place. place is negative if the order is better
// or a slot is free. Unless place is positive, slot is the first free one, or that of a value that
// has expired, or that of the last place.
func (t *Top) Challenge(order []byte, at int64) (slot, place int) {
	if t.ttl > 0 {
		if last := t.lastEntry(t.read(t.root, 0)); isFull(last) {
			if slot, place, isDecided := t.challengeByAge(last, at); isDecided {
				return slot, place
			}
		}
	}
	for {
		root := t.read(t.root, 0)
		entry := t.lastEntry(root)
		if place = -1; isFull(entry) {
			place = bytes.Compare(order, entry)
		}
		if place > 0 {
			return 0, place
		}
		slot, leaf := t.descend(t.root, 0, root)
		own := t.lastEntry(leaf)
		if !isFull(own) || bytes.Equal(own, entry) {
			return slot, place
		}
		// At-least-once, a crash may leave a node without the change of its parent.
		t.Note(slot, own, at)
	}
}

// descend follows the last children from a node with this row to a slot, and also returns the row
// of the slot's node.
func (t *Top) descend(level, node int, row []byte) (slot int, leaf []byte) {
	for {
		if node *= fanOut; len(row) > 0 {
			node += int(row[0])
		}
		if level--; level < 0 {
			return node, row
		}
		row = t.read(level, node)
	}
}

// Put puts an encoded value into a slot.
func (t *Top) Put(slot int, order, value []byte, at int64) {
	t.Slots.set(t.slotName(slot), t.start, value, at)
	t.Note(slot, order, at)
}

// Note tells the index the order of the value in a slot; nil if the slot is free.
func (t *Top) Note(slot int, order []byte, at int64) {
	t.entry = append(t.entry[:0], order...)
	t.forgetAges(slot)
	for level, child := 0, slot; level <= t.root; level, child = level+1, child/fanOut {
		if !t.replace(level, child/fanOut, child%fanOut, at) {
			return
		}
	}
}

// replace sets the entry of a node's child to t.entry, and then t.entry to that of the node itself.
// It returns false if nothing has changed.
func (t *Top) replace(level, node, child int, at int64) bool {
	var all [fanOut][]byte
	children := (t.n-1)>>(fanBits*level) + 1 // of the whole level
	entries := all[:min(fanOut, children-node*fanOut)]
	t.node = append(t.node[:0], t.read(level, node)...)
	for i, rest := 0, t.node[min(1, len(t.node)):]; i < len(entries) && len(rest) > 0; i++ {
		entries[i], rest = t.cutEntry(rest)
	}
	if !isFull(t.entry) && bytes.Equal(entries[child], t.entry) {
		return false
	}
	entries[child] = t.entry
	last, used := t.lastOf(level, node, entries), len(entries)
	for used > 0 && len(entries[used-1]) == 0 {
		used--
	}
	if used == 0 {
		t.Index.set(t.nodeName(level, node), t.start, nil, at)
		return true
	}
	t.changed = append(t.changed[:0], byte(last))
	for _, e := range entries[:used] {
		t.changed = append(binary.AppendUvarint(t.changed, uint64(len(e))), e...)
	}
	t.Index.set(t.nodeName(level, node), t.start, t.changed, at)
	if !isFull(entries[last]) {
		entries[last] = partly
	}
	t.entry = append(t.entry[:0], entries[last]...)
	return true
}

// lastOf returns the last child of a node with these entries.
func (t *Top) lastOf(level, node int, entries [][]byte) (last int) {
	isTied := false
	for i, e := range entries {
		if !isFull(e) {
			return i
		}
		if c := bytes.Compare(e, entries[last]); c > 0 {
			last, isTied = i, false
		} else if c == 0 && i != last {
			isTied = true
		}
	}
	for i, first := last, last; isTied && i < len(entries); i++ {
		if !bytes.Equal(entries[i], entries[first]) {
			continue
		}
		slot := node*fanOut + i
		if level > 0 {
			slot, _ = t.descend(level-1, slot, t.read(level-1, slot))
		}
		value, _, _ := t.Slot(slot)
		if i == first || bytes.Compare(value, t.rival) > 0 {
			last, t.rival = i, append(t.rival[:0], value...)
		}
	}
	return last
}

// SlotScores is state.Layout.Scores for the index of a Top.
func SlotScores(name, row []byte, visit func(slot, score []byte)) {
	key, node, ok := element.Cut(name)
	if !ok || len(node) != 3 || node[0] != 0 {
		return
	}
	for slot, rest := binary.BigEndian.Uint16(node[1:])*fanOut, row[min(1, len(row)):]; len(rest) > 0; slot++ {
		var entry []byte
		if entry, rest, ok = cutOrder(rest); ok && isFull(entry) {
			visit(binary.BigEndian.AppendUint16(key, slot), WithoutTime(entry))
		}
	}
}
