package rows

import (
	"bytes"
	"cmp"
	"slices"
	"unsafe"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/packed"
)

// Ordered is a store of entries that wait for their turn. Each entry is in one of two queues, which
// are ordered by time, then by name. All entries are in memory, from the first use of the store on.
// The backend's rows have only the values, which are never empty.
type Ordered struct {
	Memory
	order
	layout Layout
	all    *part
	queued int64 // what sizes.tables has of the queues
}

// Layout says how the rows of an Ordered are to be read.
type Layout struct {
	// Verify returns an error if a row of the backend is damaged.
	Verify func(name, value []byte) error
	// Place returns the queue of an entry, 0 or 1, and its time. The queue depends on the name alone.
	Place func(name, value []byte) (queue uint8, time int64)
	// AllDeletes is set if the changelog must have the delete of every entry, even if the entry was
	// never committed.
	AllDeletes bool
}

// order has the queues as heaps. A turn whose entry is gone, or has another time, stays in its heap
// until it would be the first, or until tidy removes it. So a delete needs no search.
type order struct {
	isLoaded    bool
	heaps       [2][]turn
	names       []byte // of the turns; its bytes never change
	rows, bytes int64  // the entries, dirty ones included, and the size of their names and values
	used, added int64  // memory of the turns: of one for each entry, and of all since tidy
}

type turn struct {
	time     int64
	from, to int // the place of the name
}

const (
	turnSize   = int64(unsafe.Sizeof(turn{}))
	mostUnused = 256 << 10 // memory of turns that tidy accepts, however few are used
)

// Waiting is an entry in a queue.
type Waiting struct {
	Time int64
	Name []byte // stays valid
}

// NewOrdered opens the rows of env.Slot.
func NewOrdered(name string, env state.Env, l Layout) *Ordered {
	o := &Ordered{layout: l}
	o.init(name, env, 0)
	o.stamp, o.keepsAll, o.all = 0, true, o.addPart(0, false)
	return o
}

// Preload reads the backend's rows into memory, unless they are there.
func (o *Ordered) Preload() {
	if o.Check(); !o.isLoaded {
		o.load()
	}
}

func (o *Ordered) load() {
	o.isLoaded = true
	err := o.env.Backend.Scan(o.env.Slot, nil, nil, false, func(name, value []byte) bool {
		if err := o.layout.Verify(name, value); err != nil {
			o.Fail("key %x: %w", name, err)
		}
		o.enter(o.all, packed.Hash(name), name, value, 0)
		o.note(name, nil, value)
		return true
	})
	if err != nil {
		o.Fail("read the rows: %w", err)
	}
	o.tidy()
}

func (o *Ordered) ordered() *Ordered { return o }

// Adopt takes the rows from the closed store that had the backend before, if they equal those of
// the backend. It saves the scan of all rows at first use.
func (o *Ordered) Adopt(former state.Live) {
	from := former.(interface{ ordered() *Ordered }).ordered()
	if !o.isLoaded && len(from.open.list) == 0 && from.size.waiting+from.size.frozen == 0 && from.all.losses == 0 {
		from.all.Moved = o.all.Moved
		o.all.Table, o.order = from.all.Table, from.order
		o.measure(o.all)
		o.tidy()
	}
}

// Get returns the value of an entry, or nil. The value is valid until the entry is set to another
// value, or the transaction ends.
func (o *Ordered) Get(name []byte) []byte {
	o.Preload()
	value, _, _, _ := o.read(o.look(o.all, name))
	return value
}

// Set writes an entry. A nil value is a delete. at is the time of the changelog record.
func (o *Ordered) Set(name, value []byte, at int64) {
	o.Preload()
	var e Entry
	o.locate(&e, o.all, name, false)
	old, _, _, _ := o.read(e.row)
	wasFirst := o.note(name, old, value)
	if o.Write(&e, value, at); wasFirst {
		o.advance()
	}
}

// Size returns the number of entries, and the bytes of their names and values.
func (o *Ordered) Size() (rows, bytes int64) { return o.rows, o.bytes }

// First returns the first entry of a queue.
func (o *Ordered) First(queue uint8) (w Waiting, ok bool) {
	if o.Preload(); len(o.heaps[queue]) == 0 {
		return w, false
	}
	t := o.heaps[queue][0]
	return Waiting{t.time, o.nameOf(t)}, true
}

// All returns the entries of both queues, in no order.
func (o *Ordered) All() []Waiting {
	o.Preload()
	o.rebuild()
	all := make([]Waiting, 0, o.rows)
	for _, t := range slices.Concat(o.heaps[:]...) {
		all = append(all, Waiting{t.time, o.nameOf(t)})
	}
	return all
}

// note counts the change of an entry's value, and gives the entry a turn if it needs one. If it
// returns true, the first turn of a queue may be void after the change: call advance.
func (o *Ordered) note(name, old, now []byte) (wasFirst bool) {
	var queue uint8
	var before int64
	if old != nil {
		o.count(name, old, -1)
		queue, before = o.layout.Place(name, old)
		wasFirst = len(o.heaps[queue]) > 0 && bytes.Equal(o.nameOf(o.heaps[queue][0]), name)
	}
	if now != nil {
		o.count(name, now, 1)
		if queue, time := o.layout.Place(name, now); old == nil || time != before {
			o.push(queue, time, name)
		}
	}
	return wasFirst
}

func (o *order) count(name, value []byte, n int64) {
	o.rows += n
	o.bytes += n * int64(len(name)+len(value))
	o.used += n * (int64(len(name)) + turnSize)
}

// isVoid reports whether the entry of a turn is gone, or has another time.
func (o *Ordered) isVoid(t turn) bool {
	value := o.Get(o.nameOf(t))
	if value == nil {
		return true
	}
	_, time := o.layout.Place(o.nameOf(t), value)
	return time != t.time
}

// advance removes void turns from the front of the queues.
func (o *Ordered) advance() {
	for queue := range o.heaps {
		for len(o.heaps[queue]) > 0 && o.isVoid(o.heaps[queue][0]) {
			o.pop(queue)
		}
	}
}

// tidy frees the memory of void turns if there is much of it, and reports the rest to the budget.
func (o *Ordered) tidy() {
	if o.added > 3*o.used+mostUnused {
		o.rebuild()
	}
	queued := int64(cap(o.names)) + int64(cap(o.heaps[0])+cap(o.heaps[1]))*turnSize
	o.size.tables += queued - o.queued
	o.queued = queued
	o.account()
}

// rebuild leaves one turn for each entry.
func (o *Ordered) rebuild() {
	names := make([]byte, 0, o.used-o.rows*turnSize)
	for queue, heap := range o.heaps {
		heap = slices.DeleteFunc(heap, o.isVoid)
		slices.SortFunc(heap, o.compare) // a sorted list is a heap
		heap = slices.Clone(slices.CompactFunc(heap, func(a, b turn) bool { return o.compare(a, b) == 0 }))
		for i, t := range heap {
			heap[i].from, names = len(names), append(names, o.nameOf(t)...)
			heap[i].to = len(names)
		}
		o.heaps[queue] = heap
	}
	o.names, o.added = names, o.used
}

func (o *order) nameOf(t turn) []byte { return o.names[t.from:t.to:t.to] }

func (o *order) compare(a, b turn) int {
	if a.time != b.time {
		return cmp.Compare(a.time, b.time)
	}
	return bytes.Compare(o.nameOf(a), o.nameOf(b))
}

func (o *order) push(queue uint8, time int64, name []byte) {
	t := turn{time, len(o.names), len(o.names) + len(name)}
	o.names, o.heaps[queue] = append(o.names, name...), append(o.heaps[queue], t)
	o.added += int64(len(name)) + turnSize
	o.lift(o.heaps[queue], len(o.heaps[queue])-1, t)
}

// lift puts a turn at the free position i of a heap, or above.
func (o *order) lift(heap []turn, i int, t turn) {
	for ; i > 0 && o.compare(t, heap[(i-1)/2]) < 0; i = (i - 1) / 2 {
		heap[i] = heap[(i-1)/2]
	}
	heap[i] = t
}

func (o *order) pop(queue int) {
	heap := o.heaps[queue]
	i, last := 0, len(heap)-1
	for child := 1; child < last; i, child = child, 2*child+1 {
		if child+1 < last && o.compare(heap[child+1], heap[child]) < 0 {
			child++
		}
		heap[i] = heap[child]
	}
	o.lift(heap, i, heap[last])
	o.heaps[queue] = heap[:last]
}

// Flush implements state.Live. Without AllDeletes, it leaves out an entry that was added and
// deleted since the last commit, unless an earlier Flush has written that entry.
func (o *Ordered) Flush(write func(key, value []byte, at int64) error) error {
	return o.Memory.Flush(func(name, value []byte, at int64) (err error) {
		c := &o.open.list[o.open.sent]
		if value != nil || c.isLogged || o.layout.AllDeletes || o.all.Row(c.ref).Has(present) {
			err = write(name, value, at)
			c.isLogged = c.isLogged || err == nil
		}
		return err
	})
}

// Committed implements state.Live.
func (o *Ordered) Committed() {
	o.Memory.Committed()
	o.tidy()
}

// Rollback implements state.Live. Without transactions, the changelog keeps the entries that Flush
// has written. So the next Flush writes them again as they were before.
func (o *Ordered) Rollback() {
	var logged []Found
	for _, c := range o.open.list {
		if c.isOld {
			continue
		}
		row := o.all.Row(c.ref)
		if o.note(row.Key(), c.value, o.committed(row)); c.isLogged && o.env.KeepsAborted {
			logged = append(logged, Found{Name: row.Key(), At: c.at})
		}
	}
	o.Memory.Rollback()
	o.advance()
	for i, f := range logged {
		o.Set(f.Name, o.Get(f.Name), f.At)
		o.open.list[i].isLogged = true
	}
	o.tidy()
}

// Restore implements state.Live.
func (o *Ordered) Restore(name, value []byte, at int64) error {
	if err := state.CheckRow(name, value); err != nil {
		return err
	}
	wasFirst := o.note(name, o.Get(name), value)
	err := o.Memory.Restore(name, value, at)
	if wasFirst {
		o.advance()
	}
	o.tidy()
	return err
}

// Load implements state.Live.
func (o *Ordered) Load(to state.Loader, name, value []byte, _ int64) error {
	o.Check()
	return to.Put(o.env.Slot, name, value)
}
