package dlq

import (
	"cmp"
	"context"
	"errors"
	"hash/maphash"
	"math"
	"slices"
	"sort"
	"sync"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/state"
)

// version is a record in the changelog of a table.
type version struct {
	time   int64 // event time
	hash   uint64
	exists bool // false for a delete

	// These ascend even if the times do not, so that a letter need not look at all versions.
	earliestFrom int64 // the least time from this version on
	latestRowTo  int64 // the greatest time of a row up to this version
}

// history has the versions of a row in the order of the log; in a versioned table, of their times.
type history []version

// index prepares a complete history for at and firstAfter.
func (h history) index(isVersioned bool) {
	if isVersioned {
		slices.SortStableFunc(h, func(a, b version) int { return cmp.Compare(a.time, b.time) })
	}
	earliest, latest := int64(math.MaxInt64), int64(math.MinInt64)
	for i, v := range slices.Backward(h) {
		earliest = min(earliest, v.time)
		h[i].earliestFrom = earliest
	}
	for i, v := range h {
		if v.exists {
			latest = max(latest, v.time)
		}
		h[i].latestRowTo = latest
	}
}

// at returns the version that a record of some time would have joined: the last that is not later.
func (h history) at(time int64) version {
	if i := sort.Search(len(h), func(i int) bool { return h[i].earliestFrom > time }); i > 0 {
		return h[i-1]
	}
	return version{}
}

// firstAfter returns the first row after a time.
func (h history) firstAfter(time int64) version {
	if i := sort.Search(len(h), func(i int) bool { return h[i].latestRowTo > time }); i < len(h) {
		return h[i]
	}
	return version{}
}

var errTooLong = errors.New("the changelog is too long")

// histories reads the changelog of a table when a letter first needs it, and keeps only the rows
// that have the key of a letter. Keys are compared as JSON, since a store may encode them in
// another way.
type histories struct {
	longest int64 // a changelog with more offsets is not read

	catalog *text.Catalog
	read    func(table string) (map[string]history, error)
	tables  map[string]func() (map[string]history, error)
}

func newHistories(ctx context.Context, c *admin.Client, catalog *text.Catalog, letters []changelog.Range) *histories {
	h := &histories{longest: math.MaxInt64, catalog: catalog, tables: map[string]func() (map[string]history, error){}}
	keys := sync.OnceValues(func() (map[string]bool, error) { return h.readKeys(ctx, c, letters) })
	h.read = func(table string) (map[string]history, error) {
		wanted, err := keys()
		if err != nil {
			return nil, err
		}
		return h.readTable(ctx, c, table, wanted)
	}
	return h
}

// of returns the history of the row that has the key of a letter.
func (h *histories) of(table string, l *Letter) (history, error) {
	key, err := h.keyOf(l)
	if err != nil {
		return nil, err
	}
	if h.tables[table] == nil {
		h.tables[table] = sync.OnceValues(func() (map[string]history, error) { return h.read(table) })
	}
	rows, err := h.tables[table]()
	return rows[key], err
}

func (h *histories) keyOf(l *Letter) (string, error) {
	topic, _ := h.catalog.Topic(l.topic)
	key, err := topic.Key.JSON(l.record.Key, headersOf(&l.record)...)
	return string(key), err
}

func (h *histories) readKeys(ctx context.Context, c *admin.Client, letters []changelog.Range) (map[string]bool, error) {
	keys := make(map[string]bool)
	for _, in := range letters {
		err := c.Read(ctx, in, func(r changelog.Record) error {
			if key, err := h.keyOf(parse(in, r)); err == nil {
				keys[key] = true
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return keys, nil
}

func (h *histories) readTable(ctx context.Context, c *admin.Client, table string, keys map[string]bool) (
	map[string]history, error) {
	store, err := h.catalog.Store(table)
	if err != nil {
		return nil, err
	}
	ranges, err := c.Ranges(ctx, cluster.Stable, store.Changelog)
	if err != nil {
		return nil, err
	}
	length := int64(0)
	for _, in := range ranges {
		length += in.End - in.From
	}
	if length > h.longest {
		return nil, errTooLong
	}
	rows, seed := make(map[string]history), maphash.MakeSeed()
	topic, _ := h.catalog.Topic(store.Changelog) // that of a user may have times in its values
	for _, in := range ranges {
		err := c.Read(ctx, in, func(r changelog.Record) error {
			record := engine.Record{Key: r.Key, Value: r.Value, Time: r.Timestamp, Headers: headersOf(&r)}
			key, err := store.Key.JSON(r.Key, record.Headers...)
			if err != nil || !keys[string(key)] {
				return nil
			}
			at, err := topic.EventTime(&record)
			if err == nil { // else the table has not taken it
				v := version{time: at, hash: maphash.Bytes(seed, r.Value), exists: r.Value != nil}
				rows[string(key)] = append(rows[string(key)], v)
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	for _, row := range rows {
		row.index(store.Decl.Layout.Form == state.ByVersion)
	}
	return rows, nil
}

func headersOf(r *changelog.Record) (all []engine.Header) {
	for _, h := range r.Headers {
		all = append(all, engine.Header(h))
	}
	return all
}
