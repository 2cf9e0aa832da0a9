package rows

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"
	"strings"

	"github.com/tidwall/btree"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/packed"
	"github.com/kolkstreams/kolk/internal/state/segment"
)

// ages finds the expired entries of a store with a TTL. Time is divided into buckets of an eighth
// of the TTL, and an entry belongs to the bucket in which it expires. When stream time has passed a
// bucket, its entries go into a queue. Expire removes them in the order of the queue.
//
// For the rows in the backend, the store's second slot has an index by bucket. The rows that are
// only in memory are all looked at when a bucket has passed. So each is looked at nine times at
// most.
//
// The index is read in pages, each when the queue is empty. So if more than a page expires at once,
// the entries are in the order of their times only within each page.
type ages struct {
	ttl    int64       // in ms; 0 if entries do not expire
	width  int64       // of a bucket
	passed int64       // the entries of all buckets up to this one are in the queue, or in unread pages
	queue  any         // see queueOf
	unread []byte      // first key of the next page of the index; nil if there is none
	stale  []aged      // index rows that belong to no entry; the next checkpoint removes them
	moves  []state.Row // changes of the index by the running checkpoint
	// Lookup still returns the expired entry with the key shown while shows is true, because
	// Env.Deleted is being called for this entry.
	shown string
	shows bool
}

type aging struct {
	expiry int64
	name   string
}

type aged struct {
	bucket int64
	name   string
}

func (a *ages) init(ttl int64) {
	a.ttl, a.passed = ttl, math.MinInt64
	if ttl == 0 {
		return
	}
	a.width = max(1, ttl/8)
	a.queue = btree.NewBTreeGOptions(func(x, y aging) bool {
		if x.expiry != y.expiry {
			return x.expiry < y.expiry
		}
		return x.name < y.name
	}, btree.Options{NoLocks: true})
}

// restart looks for expired entries from the start again, because an abort has brought removed ones
// back.
func (a *ages) restart() {
	if a.ttl > 0 {
		a.passed, a.unread = math.MinInt64, nil
		queueOf(a).Clear()
	}
}

// expiry returns the stream time at which an entry with the given time expires.
func (a *ages) expiry(at int64) int64 {
	if at > math.MaxInt64-a.ttl {
		return math.MaxInt64
	}
	return at + a.ttl
}

func (a *ages) bucket(at int64) int64 { return segment.Floor(a.expiry(at), a.width) }

func (m *Memory) hasExpired(at, streamTime int64) bool {
	return m.ages.ttl > 0 && streamTime >= m.ages.expiry(at)
}

// gone reports whether an entry with the given time has expired.
func (m *Memory) gone(at int64) bool { return m.ages.ttl > 0 && m.hasExpired(at, m.env.StreamTime()) }

// indexKey returns the key of an index row: the bucket and the entry's key. The sign bit is flipped
// so that negative buckets sort first.
func indexKey(dst []byte, bucket int64, name []byte) []byte {
	return append(binary.BigEndian.AppendUint64(dst, uint64(bucket)^1<<63), name...)
}

// track puts an entry into the queue if its bucket has passed before the entry was written.
func (m *Memory) track(name []byte, at int64) {
	if a := &m.ages; a.ttl > 0 && a.bucket(at) <= a.passed {
		queueOf(a).Set(aging{a.expiry(at), string(name)})
	}
}

// Expire removes up to limit entries whose bucket has passed. It reports whether there may be more.
func (m *Memory) Expire(streamTime int64, limit int) (more bool) {
	m.Check()
	a := &m.ages
	if a.ttl == 0 {
		return false
	}
	passed := segment.Floor(streamTime, a.width) - 1
	if passed > a.passed {
		m.collect(passed)
	}
	for {
		next, ok := queueOf(a).Min()
		if !ok && a.unread != nil {
			m.readIndex()
			return true
		}
		if !ok || segment.Floor(next.expiry, a.width) > passed {
			return false
		}
		if limit <= 0 {
			return true
		}
		name := []byte(next.name)
		row := m.look(m.parts[0], name)
		if at, ok := m.timeNow(row); ok && a.expiry(at) == next.expiry { // otherwise it has changed since
			m.expel(name)
			limit--
		}
		queueOf(a).Delete(next)
	}
}

// timeNow returns the time of an entry's last write, and whether the entry has a value.
func (m *Memory) timeNow(row packed.Row) (at int64, ok bool) {
	_, _, at, ok = m.read(row)
	return at, ok
}

// expel removes an expired entry. Before, it calls Env.Deleted. During the call, Lookup still
// returns the entry.
func (m *Memory) expel(name []byte) {
	if m.env.Deleted != nil {
		func() {
			m.ages.shown, m.ages.shows = string(name), true
			defer func() { m.ages.shows = false }()
			m.env.Deleted(name)
		}()
	}
	p := m.parts[0]
	ref := m.find(p, name, false)
	if at, ok := m.timeNow(p.Row(ref)); ok && m.watcher != nil {
		m.watcher.Expire(name, m.ages.expiry(at))
	}
	m.open.bytes += int64(len(p.Row(ref).Value())) // the delete keeps the old value in memory
	m.delete(p, ref, m.env.Now())
	m.open.expired++
}

// collect puts the entries of all buckets up to passed into the queue: those in memory, and the
// first page of the index.
func (m *Memory) collect(passed int64) {
	a, p := &m.ages, m.parts[0]
	p.Each(true, func(_ packed.Ref, row packed.Row) {
		if at, ok := m.timeNow(row); ok && a.bucket(at) <= passed {
			queueOf(a).Set(aging{a.expiry(at), string(row.Key())})
		}
	})
	if a.unread == nil {
		a.unread = indexKey(nil, a.passed+1, nil)
	}
	a.passed = passed
	m.readIndex()
}

const (
	indexPage = 2 << 20 // memory for the entries of one page of the index
	agingSize = 64      // of such an entry without its key
)

// readIndex puts the entries of the next page of the index into the queue.
func (m *Memory) readIndex() {
	a, p := &m.ages, m.parts[0]
	var rows []aged
	from, size := a.unread, 0
	a.unread = nil
	err := m.env.Backend.Scan(m.env.Slot+1, from, indexKey(nil, a.passed+1, nil), false, func(key, _ []byte) bool {
		if size += len(key) + agingSize; size > indexPage {
			a.unread = bytes.Clone(key)
			return false
		}
		if len(key) >= 8 {
			rows = append(rows, aged{int64(binary.BigEndian.Uint64(key) ^ 1<<63), string(key[8:])})
		}
		return true
	})
	if err != nil {
		m.Fail("look for expired entries: %w", err)
	}
	// The backend reads rows fastest in the order of their keys.
	slices.SortFunc(rows, func(a, b aged) int { return strings.Compare(a.name, b.name) })
	for _, r := range rows {
		m.candidate(p, r, a.passed)
	}
}

// candidate puts the entry of an index row into the queue. If the entry does not expire in the
// row's bucket any more, the row is stale.
func (m *Memory) candidate(p *part, r aged, passed int64) {
	a := &m.ages
	m.kb = append(m.kb[:0], r.name...)
	hash := packed.Hash(m.kb)
	if ref := p.Find(hash, m.kb); ref != 0 {
		row := p.Row(ref)
		if at, ok := m.timeNow(row); ok && a.bucket(at) <= passed {
			queueOf(a).Set(aging{a.expiry(at), r.name})
		}
		if was := m.was(row); was != unknown && (was < 0 || a.bucket(timeOf(row.Value())) != r.bucket) {
			a.stale = append(a.stale, r)
		}
		return
	}
	row, ok := m.fetch(p, hash, m.kb)
	if !ok || a.bucket(timeOf(row)) != r.bucket {
		a.stale = append(a.stale, r)
		return
	}
	queueOf(a).Set(aging{a.expiry(timeOf(row)), r.name})
}

// move adds the changes of the index that belong to a row of a checkpoint. was is the length of the
// backend's row. The backend must look up each new index row, because the row may exist already. A
// bulk load cannot read, so it leaves the index rows of values that were overwritten.
func (a *ages) move(row packed.Row, was int32, r state.Row) {
	if a.ttl == 0 {
		return
	}
	had, has := was >= 0, r.Value != nil
	if had && has && a.bucket(timeOf(row.Value())) == a.bucket(timeOf(r.Value)) {
		return
	}
	if had {
		key := indexKey(nil, a.bucket(timeOf(row.Value())), r.Key)
		a.moves = append(a.moves, state.Row{Key: key, Known: true, Was: int64(len(key))})
	}
	if has {
		a.moves = append(a.moves, state.Row{Key: indexKey(nil, a.bucket(timeOf(r.Value)), r.Key), Value: []byte{}})
	}
}

// indexRows returns the changes of the index that belong to the checkpoint.
func (m *Memory) indexRows() []state.Row {
	a := &m.ages
	for _, s := range a.stale {
		row, ok := m.stored(m.parts[0], []byte(s.name))
		if ok && a.bucket(timeOf(row)) == s.bucket {
			continue // the key was written again, with an expiry in the same bucket
		}
		a.moves = append(a.moves, state.Row{Key: indexKey(nil, s.bucket, []byte(s.name))})
	}
	a.stale = a.stale[:0]
	slices.SortStableFunc(a.moves, func(a, b state.Row) int { return bytes.Compare(a.Key, b.Key) })
	// If two changes have the same key, the first one belongs to an entry. The other one removes a
	// stale row.
	a.moves = slices.CompactFunc(a.moves, func(a, b state.Row) bool { return bytes.Equal(a.Key, b.Key) })
	return a.moves
}
