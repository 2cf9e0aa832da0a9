package badgerstore

import (
	"bytes"
	"math"
	"slices"
	"sort"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"

	"github.com/kolkstreams/kolk/internal/state/sst"
)

// keyRange says which rows each visits: those with low <= key < high.
type keyRange struct {
	low, high []byte // a nil high means no end, unless isReverse
	isReverse bool
	after     uint64 // rows up to this version are left out
}

func (r *keyRange) has(key []byte) bool {
	return bytes.Compare(key, r.low) >= 0 && (r.high == nil || bytes.Compare(key, r.high) < 0)
}

// start returns the key with a version at which an iterator of Badger begins. No row has it.
func (r *keyRange) start() []byte {
	if r.isReverse {
		return versioned(nil, r.high, math.MaxUint64)
	}
	return versioned(nil, r.low, math.MaxUint64)
}

// source returns rows of a range in the order of their keys, and then nil. A row is valid until
// the next call.
type source interface {
	next() (*sst.Row, error)
	release()
}

// sources returns all that has rows of a range, from the newest to the oldest.
func (x *readTxn) sources(r *keyRange) (all []source) {
	if x.g == nil {
		o := badger.IteratorOptions{AllVersions: true, Reverse: r.isReverse, Prefix: r.low[:sst.CommonLength(r.low, r.high)]}
		return []source{&badgerSource{keyRange: r, it: x.db.NewTransactionAt(x.version, false).NewIterator(o)}}
	}
	for _, list := range x.g.memtables(nil) {
		all = append(all, newListSource(list, r, x.version))
		list.DecrRef()
	}
	tables := x.g.pin(r.low, r.high, func(t *table.Table) bool { return t.MaxVersion() > r.after })
	x.g.noteDetours(len(tables[0]))
	return x.g.appendSources(all, tables, r)
}

// appendSources appends sources for tables, which take over their pins.
func (g *guard) appendSources(all []source, levels pinned, r *keyRange) []source {
	for level, tables := range levels {
		together := max(1, len(tables))
		if level == 0 { // its tables overlap
			together = 1
		} else if r.isReverse {
			slices.Reverse(tables)
		}
		for run := range slices.Chunk(tables, together) {
			all = append(all, &tableSource{keyRange: r, g: g, tables: run, cursor: sst.NewCursor()})
		}
	}
	return all
}

// merger has the rows of sources in the order of their keys. Unless isReverse, the newest version
// of a key comes first. Of two rows with one version, that of the earlier source does.
type merger struct {
	sources   []source
	isReverse bool
	heads     []head // the next one last
}

// head is the next row of a source.
type head struct {
	*sst.Row
	source int
}

func (m *merger) begin() (err error) {
	m.heads = make([]head, 0, len(m.sources))
	for i := 0; i < len(m.sources) && err == nil; i++ {
		err = m.fetch(i)
	}
	return err
}

// row returns the present row, or nil at the end.
func (m *merger) row() *sst.Row {
	if len(m.heads) == 0 {
		return nil
	}
	return m.heads[len(m.heads)-1].Row
}

func (m *merger) advance() error {
	last := len(m.heads) - 1
	source := m.heads[last].source
	m.heads = m.heads[:last]
	return m.fetch(source)
}

func (m *merger) fetch(source int) error {
	row, err := m.sources[source].next()
	if row == nil {
		return err
	}
	follows := func(i int) bool {
		h := m.heads[i]
		if order := bytes.Compare(row.Key, h.Key); order != 0 {
			return order > 0 != m.isReverse
		}
		return row.Version < h.Version || row.Version == h.Version && source > h.source
	}
	i := len(m.heads)
	if i > 0 && follows(i-1) { // most rows come from the source of the row before
		i = sort.Search(i-1, follows)
	}
	m.heads = slices.Insert(m.heads, i, head{row, source})
	return err
}

func (m *merger) close() {
	for _, s := range m.sources {
		s.release()
	}
}

// each visits the newest row of each key in a range, also a delete, until visit returns false.
func (x *readTxn) each(r keyRange, visit func(*sst.Row) bool) error {
	m := merger{sources: x.sources(&r), isReverse: r.isReverse}
	defer m.close()
	if err := m.begin(); err != nil {
		return err
	}
	newest, value := new(sst.Row), []byte{}
	var passed, live int64 // see costOf
	defer func() {
		if x.g != nil {
			x.g.waste.note(&r, newest.Key, passed-live, live)
		}
	}()
	for from := 0; m.row() != nil; {
		h := m.heads[len(m.heads)-1]
		if h.Version <= x.version {
			passed += costOf(h.Row)
		}
		isNewer := h.Version > newest.Version || h.Version == newest.Version && h.source < from
		if isNewer && r.after < h.Version && h.Version <= x.version {
			newest.Key, value = append(newest.Key[:0], h.Key...), append(value[:0], h.Value...)
			newest.ValueStruct = h.ValueStruct
			newest.Value, from = value, h.source
		}
		if err := m.advance(); err != nil {
			return err
		}
		if newest.Version > 0 && (m.row() == nil || !bytes.Equal(m.row().Key, newest.Key)) {
			if isRow(newest.ValueStruct) {
				live += costOf(newest)
			}
			if err := x.damage(); err != nil || !visit(newest) {
				return err
			}
			newest.Version = 0
		}
	}
	return x.damage()
}

// tableSource reads pinned tables that do not overlap.
type tableSource struct {
	*keyRange
	g        *guard
	tables   []*table.Table
	cursor   *sst.Cursor
	isInside bool // the cursor is in the first of tables
}

func (s *tableSource) next() (*sst.Row, error) {
	for ; len(s.tables) > 0; s.tables, s.isInside = s.tables[1:], false {
		if !s.isInside {
			file, err := s.g.of(s.tables[0])
			if err == nil {
				err = s.cursor.Seek(file, s.low, s.high, s.isReverse)
			}
			if s.isInside = true; err != nil {
				return nil, err
			}
		}
		if ok, err := s.cursor.Next(); err != nil {
			return nil, err
		} else if ok {
			return &s.cursor.Row, nil
		}
		unpin(s.tables[0])
	}
	return nil, nil
}

func (s *tableSource) release() {
	s.cursor.Close()
	pinned{s.tables}.release()
}

// badgerSource reads a whole database that has no guard. Its rows have their values.
type badgerSource struct {
	*keyRange
	it  *badger.Iterator
	row *sst.Row
}

func (s *badgerSource) next() (_ *sst.Row, err error) {
	err = guarded(func() (err error) {
		if s.row != nil {
			s.it.Next()
		} else {
			s.it.Seek(y.ParseKey(s.start()))
		}
		for s.it.Valid() && bytes.Equal(s.it.Item().Key(), s.high) {
			s.it.Next()
		}
		if s.row = nil; !s.it.Valid() || !s.has(s.it.Item().Key()) {
			return nil
		}
		item := s.it.Item()
		v := y.ValueStruct{UserMeta: item.UserMeta(), Version: item.Version()}
		if item.IsDeletedOrExpired() {
			v.Meta = sst.Deleted
		} else if v.Value, err = item.ValueCopy(nil); len(v.Value) == 0 && item.ValueSize() > 0 {
			v.Meta = inValueLog // but it is lost: Badger only logs that
		}
		s.row = &sst.Row{Key: item.Key(), ValueStruct: v}
		return err
	})
	return s.row, err
}

func (s *badgerSource) release() { s.it.Close() }
