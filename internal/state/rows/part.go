package rows

import (
	"bytes"
	"cmp"
	"math"
	"slices"

	"github.com/kolkstreams/kolk/internal/state/bloom"
	"github.com/kolkstreams/kolk/internal/state/packed"
)

// part has rows of a store in memory. Window and session stores have a part for each segment, other
// stores have one. A row's value is the time of the last write, followed by the encoded value. In
// stores with a TTL, the time of the backend's row comes first.
type part struct {
	packed.Table
	number int64      // of the segment
	last   int64      // in a Join: the last time of the part; number is the first
	rest   bloom.Rest // of the rows that only the backend has
	byKey  *refTree
	// unlisted is the first chunk whose rows byKey may lack; 0 if it has all: see listByKey.
	unlisted int
	byTime   *refTree // by the place in time, then by key
	pivot    []byte   // the name that Ref 0 stands for in the trees
	losses   int      // counts rows that left memory although the backend has them
	tables   int64    // what sizes.tables has of the part
	filter   int64    // what sizes.filters has of the part
}

// Marks of rows. The link of a row is the length of the backend's row, or noRow, or unknown.
const (
	present packed.Marks = 1 << iota // the entry has a committed value
	blank                            // only the backend knows whether the entry has a committed value
	waits                            // pending: the next checkpoint writes the committed value, or the delete
	frozen                           // the running checkpoint writes a value of the entry, or its delete
	fixed                            // the running checkpoint reads the row's value, which must not change
	open                             // dirty: written by the open transaction; the link is the index of the change
	touched                          // accessed since the last visit of evict
)

const (
	noRow   = -1
	unknown = -2
)

// addPart adds a part. hasRows says that the backend has rows of it.
func (m *Memory) addPart(number int64, hasRows bool) *part {
	p := &part{number: number, rest: bloom.NewRest(m.env.Budget, hasRows)}
	p.Pins = waits | frozen | open
	p.Moved = func(to packed.Ref, row packed.Row) {
		m.moves++
		if row.Has(open) {
			m.open.list[row.Link()].ref = to
		}
		p.index(to)
	}
	i, _ := m.search(number)
	m.parts = slices.Insert(m.parts, i, p)
	return p
}

// search returns the position of a part.
func (m *Memory) search(number int64) (int, bool) {
	return slices.BinarySearchFunc(m.parts, number, func(p *part, n int64) int { return cmp.Compare(p.number, n) })
}

// index adds a row to the trees, or replaces the row of the same name.
func (p *part) index(ref packed.Ref) {
	if p.byKey != nil {
		p.byKey.Set(ref)
	}
	if p.byTime != nil {
		p.byTime.Set(ref)
	}
}

// unindex removes a name from the trees.
func (p *part) unindex(name []byte) {
	p.pivot = name
	if p.byKey != nil {
		p.byKey.Delete(0)
	}
	if p.byTime != nil {
		p.byTime.Delete(0)
	}
}

// remove removes a row that the backend does not have.
func (p *part) remove(ref packed.Ref) {
	p.unindex(p.Row(ref).Key())
	p.Remove(ref)
}

// name returns the name of a row in a tree.
func (p *part) name(ref packed.Ref) []byte {
	if ref == 0 {
		return p.pivot
	}
	return p.Row(ref).Key()
}

// inKeyOrder returns the tree of all rows by name. The first call builds the tree.
func (p *part) inKeyOrder() *refTree {
	p.listByKey(math.MaxInt)
	return p.byKey
}

// hasKeyTree reports whether byKey is complete.
func (p *part) hasKeyTree() bool { return p.byKey != nil && p.unlisted == 0 }

// listByKey adds about so many further rows to byKey, and returns how many. A row that is added or
// moved meanwhile gets there by index, so each chunk needs only one visit.
func (p *part) listByKey(most int) (listed int) {
	if p.byKey == nil {
		p.byKey, p.unlisted = p.emptyTree(bytes.Compare), 1
	}
	for p.unlisted != 0 && listed <= most {
		p.unlisted = p.EachOfChunk(p.unlisted, func(ref packed.Ref, _ packed.Row) {
			p.byKey.Set(ref)
			listed++
		})
	}
	return listed
}

func (p *part) emptyTree(compare func(a, b []byte) int) *refTree {
	return newRefTree(func(a, b packed.Ref) bool { return compare(p.name(a), p.name(b)) < 0 })
}

func (p *part) tree(compare func(a, b []byte) int) *refTree {
	t := p.emptyTree(compare)
	p.Each(false, func(ref packed.Ref, _ packed.Row) { t.Set(ref) })
	return t
}

// measure brings the store's sizes up to date with a part. A store can have thousands of parts, so
// nothing that is done for each record may add them up.
func (m *Memory) measure(p *part) {
	tables, filter := p.Held(), p.rest.Held()
	if p.byKey != nil {
		tables += int64(p.byKey.Len()) * 8
	}
	if p.byTime != nil {
		tables += int64(p.byTime.Len()) * 8
	}
	m.size.tables += tables - p.tables
	m.size.filters += filter - p.filter
	p.tables, p.filter = tables, filter
}

// evict gives up the oldest rows while the process uses too much memory. It looks at no more than
// the given number of chunks or parts, and the next call goes on from there. Rows that were used
// lately stay, if as many others go.
func (m *Memory) evict(looks int) {
	var p *part
	var keep func(uint64, packed.Row) bool
	for ; looks > 0 && !m.keepsAll && len(m.parts) > 0 && m.env.Budget.Over() > 0; looks-- {
		if p == nil {
			m.size.next %= len(m.parts)
			p = m.parts[m.size.next]
			keep = m.keeper(p)
		}
		if !p.Evict(keep) {
			p, m.size.next = nil, m.size.next+1
			continue
		}
		m.measure(p)
		m.account()
	}
}

// keeper returns the function that says which clean rows stay when their chunk is given up.
func (m *Memory) keeper(p *part) func(hash uint64, row packed.Row) bool {
	kept, gone := 0, 0
	return func(hash uint64, row packed.Row) bool {
		if row.Has(touched) && kept <= gone {
			row.Clear(touched)
			kept++
			return true
		}
		gone++
		m.moves++
		p.unindex(row.Key())
		if row.Has(present) {
			p.losses++
			p.rest.Add(hash)
		}
		return false
	}
}

// makeRoom gives up rows if the part has so many chunks that no Ref could name another one, however
// much memory there is. This takes at least 4 GiB. A Join begins another part instead.
func (m *Memory) makeRoom(p *part) {
	if !p.IsFull() || p.Tail > 0 {
		return
	}
	for keep := m.keeper(p); p.IsFull(); {
		if !p.Evict(keep) {
			m.Fail("memory has no place for another row: %d bytes wait for a checkpoint", m.size.waiting+m.size.frozen)
		}
	}
}

// trim frees memory after a commit, an abort or a checkpoint.
func (m *Memory) trim() {
	looks := 2 + len(m.parts)
	for _, p := range m.parts {
		p.Compact()
		m.measure(p)
		looks += int(p.Held() >> 20) // a quarter of the part
	}
	m.account()
	m.evict(looks)
}
