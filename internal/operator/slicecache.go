package operator

import (
	"cmp"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/span"
)

// sliceCache computes closed windows from the slices in a store, in the order of a state.Cursor. So
// Final reads them as it reads other windows, with the same steps and bookmarks.
//
// It keeps the slices of the last window. For the next one it drops those that have left, and reads
// those that have come. So a slice is read once, however many windows it is in. All of it can be
// read from the store again.
//
// If there is no room for all keys, the cache goes through them in pages. It then reads the slices
// of a window for each page. If a processor opens the store, each window reads all its slices too.
//
// There is one slice for each advance, or two if the advance does not divide the size. A result
// takes about three merges, or five with two slices for each advance, however large the window. A
// record for a slice that is already merged costs more.
type sliceCache struct {
	spec span.Windows
	sliceSource
	cachedKeys
	slicePage
	window   int64 // start of the window whose slices the keys have
	read     int64 // end of that window; 0 if the cache is empty
	newest   int64 // start of the latest slice that was read; -1 if there is none
	late     map[lateSlice]bool
	from, to int64 // starts of the selected windows that are still to be opened
	isOpen   bool  // the keys are those of a selected window
	next     int   // index of the key that peek looks at
}

// sliceSource has what needs the types of keys and values.
type sliceSource struct {
	first func(from int64) (start int64, ok bool)
	// scan visits the slices that start in [from, to].
	scan      func(from, to int64, visit func(name []byte, start int64, p merged))
	lookup    func(key any, start int64) merged
	decodeKey func(name string) any
	merge     func(key, earlier, later any) (value any, size int64)
	// guard calls f, and reports whether it has not failed.
	guard func(f func()) bool
	// paged is called when a window does not fit.
	paged func()
}

// slicePage says which keys the cache has: those with names in [lowest, limit).
type slicePage struct {
	lowest, limit string
	hasLimit      bool
	isPartial     bool // keys are missing, so the next window cannot build on this one
}

// cachedKeys are keys with their slices.
type cachedKeys struct {
	byName map[string]*slicedKey
	keys   []*slicedKey // ascending by name
	fresh  []*slicedKey // not in keys yet
	size   int64
	budget *state.Budget
	loan   int64
}

// lateSlice is a slice that has changed after it was read.
type lateSlice struct {
	name  string
	start int64
}

// Estimates of memory, in bytes. A cache may have leastCache without a loan.
const (
	keySize    = 224
	sliceSize  = 96
	lateSize   = 64
	leastCache = 256 << 10
)

// forget empties the cache.
func (c *sliceCache) forget() {
	c.budget.Borrow(-c.loan)
	c.cachedKeys, c.slicePage = cachedKeys{budget: c.budget}, slicePage{}
	c.read, c.newest, c.late, c.isOpen = 0, -1, nil, false
}

// changed notes that a slice before c.read was written.
func (c *sliceCache) changed(name []byte, start int64) {
	if c.late[lateSlice{string(name), start}] {
		return
	}
	if c.late == nil {
		c.late = make(map[lateSlice]bool)
	}
	c.late[lateSlice{string(name), start}] = true
	if c.size += lateSize + int64(len(name)); !c.fits() {
		c.forget()
	}
}

// firstWindow returns the earliest start of a window with slices that is not before from.
func (c *sliceCache) firstWindow(from int64) (start int64, ok bool) {
	if start = c.spec.Next(from); c.window <= start && start <= c.newest {
		return start, true
	}
	slice, ok := c.first(start)
	earliest, _, _ := c.spec.Starts(slice)
	return max(start, earliest), ok
}

// Select implements state.Cursor.
func (c *sliceCache) Select(from, to int64) { c.from, c.to, c.isOpen = from, to, false }

// Peek implements state.Cursor. It leaves out a key for which a merge fails.
func (c *sliceCache) Peek() (start int64, ok bool) {
	for {
		switch {
		case !c.isOpen:
			if c.spec.Next(c.from) > c.to {
				return 0, false
			}
			if start, ok = c.firstWindow(c.from); !ok || start > c.to {
				return 0, false
			}
			c.from = start + 1
			c.open(start, "")
		case c.next < len(c.keys):
			if k := c.keys[c.next]; (k.isCurrent || c.total(k)) && k.result.value != nil {
				return c.window, true
			}
			c.Skip()
		case c.hasLimit:
			c.open(c.window, c.limit)
		case c.isPartial:
			c.paged()
			c.forget()
		default:
			c.isOpen = false
		}
	}
}

// Skip implements state.Cursor.
func (c *sliceCache) Skip() {
	if k := c.keys[c.next]; c.isPartial {
		c.size -= k.size
		*k = slicedKey{}
	}
	c.next++
}

// total computes the result of a key, and reports whether no merge has failed.
func (c *sliceCache) total(k *slicedKey) bool {
	before := k.size
	ok := c.guard(func() { k.total(c.merge) })
	c.size += k.size - before
	c.isPartial = c.isPartial || !c.fits()
	return ok
}

// open makes the cache have the slices of a window, for the names from lowest on.
func (c *sliceCache) open(start int64, lowest string) {
	if c.isPartial || start < c.window || start >= c.read {
		c.forget()
	}
	c.window, c.lowest, c.isPartial = start, lowest, lowest != ""
	c.keys = slices.DeleteFunc(c.keys, func(k *slicedKey) bool {
		if k.oldest >= start {
			return false
		}
		c.size += k.dropBefore(start)
		if len(k.slices) == 0 {
			c.remove(k)
		}
		return len(k.slices) == 0
	})
	for s := range c.late {
		if c.size -= lateSize + int64(len(s.name)); s.start < start {
			continue
		}
		if k := c.keyOf([]byte(s.name)); k != nil {
			c.put(k, s.start, c.lookup(k.key, s.start))
		}
	}
	end := c.spec.End(start)
	c.scan(max(start, c.read), end-1, func(name []byte, start int64, p merged) {
		c.newest = max(c.newest, start)
		if k := c.keyOf(name); k != nil {
			c.put(k, start, p)
		}
	})
	c.sort()
	if c.loan > 2*c.size {
		c.budget.Borrow(c.size - c.loan)
		c.loan = c.size
	}
	c.read, c.late, c.isOpen, c.next = end, nil, true, 0
}

// keyOf returns the key with a name, which it adds if necessary; nil if it is of another page.
func (c *sliceCache) keyOf(name []byte) *slicedKey {
	k := c.byName[string(name)]
	if k != nil || string(name) < c.lowest || c.hasLimit && string(name) >= c.limit {
		return k
	}
	k = &slicedKey{name: string(name), size: keySize + 2*int64(len(name))}
	k.key = c.decodeKey(k.name)
	if c.byName == nil {
		c.byName = make(map[string]*slicedKey)
	}
	c.byName[k.name], c.fresh, c.size = k, append(c.fresh, k), c.size+k.size
	return k
}

// put sets a slice. If there is no room, it leaves the last quarter of the keys to the next page.
func (c *sliceCache) put(k *slicedKey, start int64, p merged) {
	if c.size += k.put(start, p); c.fits() || len(c.byName) == 1 {
		return
	}
	c.sort()
	n := len(c.keys) * 3 / 4
	c.limit, c.hasLimit, c.isPartial = c.keys[n].name, true, true
	for _, k := range c.keys[n:] {
		c.remove(k)
	}
	c.keys = slices.Delete(c.keys, n, len(c.keys))
}

func (c *cachedKeys) remove(k *slicedKey) {
	delete(c.byName, k.name)
	c.size -= k.size
}

// sort moves the fresh keys to their places.
func (c *cachedKeys) sort() {
	byName := func(a, b *slicedKey) int { return strings.Compare(a.name, b.name) }
	slices.SortFunc(c.fresh, byName)
	end := len(c.keys)
	c.keys = append(c.keys, c.fresh...)
	for i, k := range slices.Backward(c.fresh) {
		at, _ := slices.BinarySearchFunc(c.keys[:end], k, byName)
		copy(c.keys[at+i+1:], c.keys[at:end])
		c.keys[at+i], end = k, at
	}
	clear(c.fresh)
	c.fresh = c.fresh[:0]
}

// fits borrows the memory that the keys need, and reports whether they have it.
func (c *cachedKeys) fits() bool {
	need := c.size - leastCache - c.loan
	if need <= 0 {
		return true
	}
	if need += leastCache / 4; !c.budget.Borrow(need) {
		return false
	}
	c.loan += need
	return true
}

// merged is the aggregate of some slices. Its value never changes, and is nil if there is none.
type merged struct {
	value any
	at    int64 // largest event time of the records
	size  int64
}

// slicedKey has a key's slices of one window, as a queue of two stacks. Each slice of the front
// has the aggregate of itself and the rest of the front. The other slices have one aggregate
// together. So a slice takes part in two merges, and a result needs one more.
type slicedKey struct {
	oldest    int64 // start of the first slice
	isCurrent bool  // result is that of the slices
	result    merged
	key       any
	name      string
	slices    []keySlice // ascending
	front     int        // number of slices in the front; 0 if it must be made anew
	behind    int        // number of slices after the front that are in back
	back      merged
	size      int64
}

type keySlice struct {
	start     int64
	own, rest merged
}

func (k *slicedKey) set(to *merged, m merged) {
	k.size += m.size - to.size
	*to = m
}

// put sets a slice, and returns by how much the key has grown.
func (k *slicedKey) put(start int64, m merged) (grown int64) {
	before, i, has := k.size, len(k.slices), false
	if i > 0 && start <= k.slices[i-1].start {
		i, has = slices.BinarySearchFunc(k.slices, start, func(s keySlice, at int64) int { return cmp.Compare(s.start, at) })
	}
	if !has {
		k.slices, k.size = slices.Insert(k.slices, i, keySlice{start: start}), k.size+sliceSize
	}
	k.set(&k.slices[i].own, m)
	switch {
	case i < k.front:
		k.front = 0
	case i < k.front+k.behind:
		k.behind = 0
		k.set(&k.back, merged{})
	}
	k.oldest, k.isCurrent = k.slices[0].start, false
	return k.size - before
}

// dropBefore drops the slices that start before a time, and returns by how much the key has grown.
func (k *slicedKey) dropBefore(start int64) (grown int64) {
	for len(k.slices) > 0 && k.slices[0].start < start {
		grown -= sliceSize + k.slices[0].own.size + k.slices[0].rest.size
		k.slices[0] = keySlice{}
		k.slices, k.front = k.slices[1:], max(0, k.front-1)
	}
	if len(k.slices) > 0 {
		k.oldest = k.slices[0].start
	}
	k.size, k.isCurrent = k.size+grown, false
	return grown
}

// total sets result. If merge panics, total can be called again.
func (k *slicedKey) total(merge func(key, earlier, later any) (any, int64)) {
	both := func(a, b merged) (m merged) {
		switch {
		case b.value == nil:
			return a
		case a.value == nil:
			return b
		}
		m.at = max(a.at, b.at)
		m.value, m.size = merge(k.key, a.value, b.value)
		return m
	}
	if k.front == 0 {
		var rest merged
		for i := len(k.slices) - 1; i >= 0; i-- {
			rest = both(k.slices[i].own, rest)
			k.set(&k.slices[i].rest, rest)
		}
		k.front, k.behind = len(k.slices), 0
		k.set(&k.back, merged{})
	}
	for ; k.front+k.behind < len(k.slices); k.behind++ {
		k.set(&k.back, both(k.back, k.slices[k.front+k.behind].own))
	}
	k.set(&k.result, both(k.slices[0].rest, k.back))
	k.isCurrent = true
}
