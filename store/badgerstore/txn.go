package badgerstore

import (
	"bytes"
	"encoding/binary"
	"math"
	"runtime/debug"
	"sort"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"
)

// readTxn reads a database as of a version. It checks each byte of a table that a result depends
// on. See guard for why Badger cannot do this.
type readTxn struct {
	badger *badger.Txn
	g      *guard // may be nil
}

func readAt(db *badger.DB, version uint64) *readTxn {
	return &readTxn{badger: db.NewTransactionAt(version, false), g: guardOf(db)}
}

// versioned is y.KeyWithTs with a buffer.
func versioned(dst, key []byte, version uint64) []byte {
	return binary.BigEndian.AppendUint64(append(dst, key...), math.MaxUint64-version)
}

// damage is looked at after a read, because the tables of a damaged store look empty.
func (x *readTxn) damage() error {
	if x.g == nil {
		return nil
	}
	return x.g.verdict.get()
}

// Get returns the row of a key, or badger.ErrKeyNotFound.
func (x *readTxn) Get(key []byte) (item *badger.Item, err error) {
	err = guarded(func() (err error) {
		if x.g != nil {
			seek, hash := versioned(make([]byte, 0, 80), key, x.badger.ReadTs()), y.Hash(key)
			for i := range x.g.levels {
				x.g.checkGet(i, seek, hash)
			}
		}
		item, err = x.badger.Get(key)
		return err
	})
	if first := x.damage(); first != nil {
		return nil, first
	}
	return item, err
}

// checkGet checks what a Get reads in one level.
func (g *guard) checkGet(level int, seek []byte, hash uint32) {
	l := g.levels[level]
	l.RLock()
	defer l.RUnlock()
	tables := *l.tables
	if level > 0 {
		i := firstReaching(tables, seek)
		tables = tables[i:min(i+1, len(tables))]
	}
	for _, t := range tables {
		if sums := g.of(t); sums.mayHave(hash) {
			sums.checkGet(seek)
		}
	}
}

func firstReaching(tables []*table.Table, seek []byte) int {
	return sort.Search(len(tables), func(i int) bool { return y.CompareKeys(tables[i].Biggest(), seek) >= 0 })
}

// keyRange says which rows each visits. It begins at from, and ends after the last row that is not
// beyond to. A nil to means no end.
type keyRange struct {
	badger.IteratorOptions
	from, to []byte
	isKey    bool // all versions of from, and nothing else
}

// each calls visit for the rows of a range, until visit returns false. A panic of visit goes on.
func (x *readTxn) each(r keyRange, visit func(*badger.Item) bool) (err error) {
	isVisiting := false
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if !isVisiting {
			if p := recover(); p != nil {
				err = panicError(p)
			}
		}
	}()
	checks := cursors{step: 1}
	if r.Reverse {
		checks.step = -1
	}
	if x.g != nil {
		prefix := r.Prefix
		if r.isKey {
			prefix = r.from
		}
		tables := x.g.pin(prefix, r.SinceTs)
		defer tables.release()
		checks.seek(x, tables, &r)
	}
	var it *badger.Iterator
	if r.isKey {
		it = x.badger.NewKeyIterator(r.from, r.IteratorOptions)
	} else {
		it = x.badger.NewIterator(r.IteratorOptions)
	}
	defer it.Close()
	for it.Seek(r.from); it.Valid(); it.Next() {
		item := it.Item()
		if isBeyond(item.Key(), r.to, checks.step) {
			break
		}
		checks.checkUpTo(item.Key())
		if err := x.damage(); err != nil {
			return err
		}
		isVisiting = true
		more := visit(item)
		if isVisiting = false; !more {
			return nil
		}
	}
	checks.checkUpTo(r.to) // damage may be why the rows have ended
	return x.damage()
}

// isBeyond reports whether a key comes after end, in the direction of step. A nil end is last.
func isBeyond(key, end []byte, step int) bool { return end != nil && bytes.Compare(key, end) == step }

// cursors follow an iterator through all levels.
type cursors struct {
	all  []cursor
	step int
	edge []byte // all blocks with keys before it are checked
}

func (cs *cursors) seek(x *readTxn, tables pinned, r *keyRange) {
	version := x.badger.ReadTs()
	if r.Reverse {
		version = 0
	}
	seek := versioned(make([]byte, 0, 80), r.from, version)
	cs.all = make([]cursor, 0, len(tables[0])+2)
	for level, rest := range tables {
		for len(rest) > 0 {
			c := cursor{g: x.g, tables: rest, step: cs.step}
			if level == 0 { // its tables overlap
				c.tables = rest[:1]
			}
			rest = rest[len(c.tables):]
			if r.isKey && len(c.tables) == 1 && !x.g.of(c.tables[0]).mayHave(y.Hash(r.from)) {
				continue
			}
			c.seek(seek)
			cs.all = append(cs.all, c)
		}
	}
}

func (cs *cursors) checkUpTo(key []byte) {
	if cs.edge != nil && isBeyond(cs.edge, key, cs.step) {
		return
	}
	var nearest []byte
	left := cs.all[:0]
	for _, c := range cs.all {
		if edge := c.checkUpTo(key); edge != nil {
			left = append(left, c)
			if !isBeyond(edge, nearest, cs.step) {
				nearest = edge
			}
		}
	}
	cs.all, cs.edge = left, append(cs.edge[:0], nearest...)
}

// cursor checks the blocks of tables that do not overlap, in the order of their keys.
type cursor struct {
	g            *guard
	tables       []*table.Table
	step         int        // 1, or -1 in reverse
	sums         *tableSums // of tables[table]; nil after the last table
	table, block int        // the next block to check
}

// enter goes to the first block of a table. Badger reads ahead, perhaps into the table after it.
func (c *cursor) enter(i int) {
	c.table, c.block, c.sums = i, 0, nil
	if i < 0 || i >= len(c.tables) {
		return
	}
	c.sums = c.g.of(c.tables[i])
	c.sums.checkHead()
	if c.step < 0 {
		c.block = c.sums.head.blocks - 1
	}
	if next := i + c.step; next >= 0 && next < len(c.tables) {
		c.g.of(c.tables[next]).checkHead()
	}
}

// seek goes to the block where Badger begins to look for a key with a version.
func (c *cursor) seek(key []byte) {
	if c.step > 0 {
		c.enter(firstReaching(c.tables, key))
	} else {
		c.enter(sort.Search(len(c.tables), func(i int) bool { return y.CompareKeys(c.tables[i].Smallest(), key) > 0 }) - 1)
	}
	if c.sums == nil {
		return
	}
	n, _ := c.sums.search(key)
	c.block = max(n-1, 0)
	c.sums.entry(c.block)
	if c.step < 0 && n < c.sums.head.blocks {
		c.sums.checkBlock(n) // Badger seeks forward, and then steps back
	}
}

// checkUpTo checks the blocks that may have rows up to a key. It returns the nearest key that the
// other blocks may have, or nil if there are none.
func (c *cursor) checkUpTo(key []byte) (edge []byte) {
	for c.sums != nil {
		switch {
		case c.step > 0:
			edge, _ = c.sums.entry(c.block)
		case c.block+1 < c.sums.head.blocks:
			c.sums.entry(c.block)
			edge, _ = c.sums.entry(c.block + 1)
		default:
			edge = c.tables[c.table].Biggest()
		}
		if edge = y.ParseKey(edge); isBeyond(edge, key, c.step) {
			return edge
		}
		c.sums.checkBlock(c.block)
		if c.block += c.step; c.block < 0 || c.block == c.sums.head.blocks {
			c.enter(c.table + c.step)
		}
	}
	return nil
}
