package reconcile

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"os"
	"slices"

	"github.com/kolkstreams/kolk/internal/state/extsort"
)

// side says where a row comes from.
type side byte

const (
	want    side = iota // the recomputation or the file
	got                 // the application
	later               // the recomputation of what the application did while it was read
	earlier             // the application before a reset
	sides
)

// ledger brings all rows with the same id together. Unlike diff.Logs it keeps several for each
// side: a key may be in two partitions, and a result may be sent twice.
type ledger struct {
	extsort.Sorter
	key, id []byte
	events  uint64
	room    int  // for a group, in bytes; 0 if there is no limit
	isByKey bool // see walk
}

// A key of the sorter is target, hash and length of the id, id, side and place, and for the side
// later a number. The hash lets the radix sort do all the work.
const headSize = 10

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// null stands for the null value of an event or a version, which deletes no row of the ledger.
var null = []byte("\x00kolk: null")

func (j *job) newLedger() (*ledger, error) {
	dir, err := os.MkdirTemp(j.dir, "rows")
	return &ledger{Sorter: extsort.Sorter{Dir: dir, Memory: min(j.Memory/16, 32<<20)}}, err
}

// put adds a row. It replaces the one with the same id, side and place. Each event has a new place,
// and so has each value between the positions.
func (l *ledger) put(t *target, s side, id []byte, place uint64, value []byte) error {
	if t.HasEvents {
		l.events, place = l.events+1, l.events
	}
	if value == nil && (t.HasEvents || t.isByTime) {
		value = null
	}
	hashed := id
	if t.isByTime && t.hasVersions() {
		hashed = id[:len(id)-8] // the versions of a key stay together
	}
	sum := crc32.Checksum(hashed, castagnoli)
	if t.isByValue && !l.isByKey {
		sum = crc32.Update(sum, castagnoli, value)
	}
	k := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint16(l.key[:0], t.number), sum)
	k = binary.BigEndian.AppendUint32(k, uint32(len(id)))
	l.key = binary.BigEndian.AppendUint64(append(append(k, id...), byte(s)), place)
	if s == later {
		l.events++
		l.key = binary.BigEndian.AppendUint64(l.key, l.events)
	}
	return l.Add(nil, l.key, value)
}

// idOf returns the id of a record, and its place. The id is valid until the next call.
func (l *ledger) idOf(t *target, partition int32, key []byte, at int64) (id []byte, place uint64) {
	var slot uint16
	switch id = key; {
	case t.HasSlots:
		l.id, slot = t.slotID(l.id[:0], key)
		id = l.id
	case t.isByTime:
		if t.hasVersions() {
			at = ^at
		}
		l.id = binary.BigEndian.AppendUint64(append(l.id[:0], key...), uint64(at))
		id = l.id
	}
	return id, uint64(partition)<<16 | uint64(slot)
}

// take adds a record of a target's log, unless keeps refuses its time. Headers and indexes follow
// from the elements, and a record without a key replaces no other in a compacted topic.
func (l *ledger) take(t *target, s side, partition int32, key, value []byte, at int64, keeps func(int64) bool) error {
	if t.store != nil && t.store.Decl.IsAuxiliary(key) || t.compaction != "" && key == nil {
		return nil
	}
	id, place := l.idOf(t, partition, key, at)
	if keeps != nil && !keeps(t.time(id)) {
		return nil
	}
	if t.selects != nil && !t.selects(t.row(id)) {
		return nil
	}
	return l.put(t, s, id, place, value)
}

// cell is a value of a row. Unless it is an event, its place has the partition and the slot.
type cell struct {
	place uint64
	value []byte
}

func (c cell) partition() int32 { return int32(c.place >> 16) }

func byValue(a, b cell) int { return bytes.Compare(a.value, b.value) }

// group has the rows with one id.
type group struct {
	head   []byte
	cells  [sides][]cell // without deleted rows
	places [sides]int    // with them
	arena  []byte
	// home is the partition of the application's first row, and isScattered is set if it has others.
	home        int32
	isScattered bool
	isEarlier   bool // the application's cells are from before a reset: it has written none since
	isCut       bool // there was no room for all cells
}

// cellSize is the memory that a cell takes beside its value.
const cellSize = 32

func (g *group) target() uint16 { return binary.BigEndian.Uint16(g.head) }
func (g *group) id() []byte     { return g.head[headSize:] }

// groups visits the rows. The group is valid during the call.
func (l *ledger) groups(ctx context.Context, visit func(*group) error) error {
	rows, err := l.Rows()
	if err != nil {
		return err
	}
	defer rows.Close()
	for g := new(group); ctx.Err() == nil; {
		row, err := rows.Next()
		if err != nil {
			return err
		}
		var head, rest []byte
		if row != nil {
			size := headSize + int(binary.BigEndian.Uint32(row.Key()[headSize-4:]))
			head, rest = row.Key()[:size], row.Key()[size:]
		}
		if !bytes.Equal(head, g.head) {
			if g.isEarlier = g.places[got] == 0 && g.places[earlier] > 0; g.isEarlier {
				g.cells[got], g.cells[earlier] = g.cells[earlier], g.cells[got]
			}
			if g.head != nil {
				err = visit(g)
			}
			g.head, g.arena = append(g.head[:0], head...), append(g.arena[:0], 0) // an empty value is not nil
			g.isScattered, g.isCut = false, false
			for s := range g.cells {
				g.cells[s], g.places[s] = g.cells[s][:0], 0
			}
		}
		if row == nil || err != nil {
			return err
		}
		s, c := side(rest[0]), cell{place: binary.BigEndian.Uint64(rest[1:])}
		if g.places[s]++; s == got && g.places[s] == 1 {
			g.home = c.partition()
		}
		g.isCut = g.isCut || l.room > 0 && len(g.arena)+cellSize*g.places[s] > l.room
		if g.isScattered = g.isScattered || s == got && c.partition() != g.home; row.Value() != nil && !g.isCut {
			at := len(g.arena)
			g.arena = append(g.arena, row.Value()...)
			c.value = g.arena[at:]
			g.cells[s] = append(g.cells[s], c)
		}
	}
	return context.Cause(ctx)
}

// walk visits the groups of the job's targets, within a share of the memory. Events that only their
// values tell apart are in a group for each value. Those that find no partner there come last, by
// key: their bytes may differ although their values are equal.
func (j *job) walk(l *ledger, visit func(*group) error) error {
	rest, err := j.newLedger()
	if err != nil {
		return err
	}
	defer rest.Discard()
	l.room, rest.room, rest.isByKey = int(j.Memory/8), int(j.Memory/8), true
	if err := l.groups(j.ctx, func(g *group) (err error) {
		t := j.targets[g.target()]
		switch {
		case !t.isByValue || g.isCut || g.isEarlier:
		case g.places[later] == 0:
			if _, unpaired := g.match(false, bytes.Equal); len(unpaired) > 0 {
				return errors.Join(rest.putAll(t, g, want), rest.putAll(t, g, got), rest.putAll(t, g, earlier))
			}
		case g.places[got] < g.places[want]+g.places[later]:
			err = rest.putAll(t, g, later)
		}
		return cmp.Or(err, visit(g))
	}); err != nil {
		return err
	}
	return rest.groups(j.ctx, func(g *group) error {
		if g.places[want]+g.places[got] == 0 {
			return nil
		}
		return visit(g)
	})
}

// putAll copies one side of another ledger's group.
func (l *ledger) putAll(t *target, g *group, s side) error {
	for _, c := range g.cells[s] {
		if err := l.put(t, s, g.id(), c.place, c.value); err != nil {
			return err
		}
	}
	return nil
}

// pair is a row that differs. The value of an absent side is nil.
type pair struct{ want, got cell }

// lookAhead bounds the search for an equal value among the events of one key and time.
const lookAhead = 100

// match counts the cells that are equal on both sides, and pairs the others. With byPlace, cells of
// different partitions have nothing to do with each other.
func (g *group) match(byPlace bool, same func(want, got []byte) bool) (equal int64, rest []pair) {
	wants, gots := g.cells[want], g.cells[got]
	meet := func(a, b cell) bool { return !byPlace || a.partition() == b.partition() }
	if len(wants) == 1 && len(gots) == 1 && meet(wants[0], gots[0]) && bytes.Equal(wants[0].value, gots[0].value) {
		return 1, nil
	}
	slices.SortStableFunc(wants, byValue)
	slices.SortStableFunc(gots, byValue)
	var extra []cell
	for _, w := range wants {
		for len(gots) > 0 && byValue(gots[0], w) < 0 {
			extra, gots = append(extra, gots[0]), gots[1:]
		}
		if len(gots) > 0 && byValue(gots[0], w) == 0 && meet(w, gots[0]) {
			equal, gots = equal+1, gots[1:]
		} else {
			rest = append(rest, pair{want: w})
		}
	}
	extra = append(extra, gots...)
	take := func(fits func(cell) bool) (c cell) {
		if i := slices.IndexFunc(extra[:min(len(extra), lookAhead)], fits); i >= 0 {
			c, extra[i] = extra[i], extra[0]
			extra = extra[1:]
		}
		return c
	}
	equal += int64(len(rest))
	rest = slices.DeleteFunc(rest, func(p pair) bool {
		return take(func(c cell) bool { return meet(p.want, c) && same(p.want.value, c.value) }).value != nil
	})
	equal -= int64(len(rest))
	for i := range rest {
		rest[i].got = take(func(c cell) bool { return meet(rest[i].want, c) })
	}
	for _, c := range extra {
		rest = append(rest, pair{got: c})
	}
	return equal, rest
}
