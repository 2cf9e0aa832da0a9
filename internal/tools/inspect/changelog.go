// Package inspect reads the stores of an application from outside: through an instance, from their
// changelogs, and from a state directory. It changes none of them.
package inspect

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"math"
	"os"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/global"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/engine/replica"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/extsort"
	"github.com/kolkstreams/kolk/store/memstore"
)

// Changelogs reads stores as a restore would. What exceeds Memory goes to temporary files.
type Changelogs struct {
	*admin.Client
	Memory        int64
	MaxAhead      time.Duration
	SkipRecords   []string
	IsAtLeastOnce bool
	Progress      interface {
		Set(records, total int64)
		End()
	}

	records int64
}

// entry is a row of a store, or its tombstone. Its bytes are valid only during a visit.
type entry struct {
	name, value []byte
	at          int64 // state.NoTime if the store keeps none
	until       int64 // the end of a version; else forever
}

const forever = math.MaxInt64

var quiet = slog.New(slog.DiscardHandler)

// entryOf takes a row of a backend apart.
func entryOf(d *state.Decl, name, row []byte) entry {
	if len(row) < 8 || d.Layout.IsBare {
		return entry{name, row, state.NoTime, forever}
	}
	return entry{name, row[8:], timeIn(row), forever}
}

func timeIn(b []byte) int64 { return int64(binary.BigEndian.Uint64(b)) }

func appendTime(b []byte, at int64) []byte { return binary.BigEndian.AppendUint64(b, uint64(at)) }

// appendName begins a key for sorting. With the length, all keys of one name are neighbours.
func appendName(b, name []byte) []byte {
	return append(binary.BigEndian.AppendUint16(b, uint16(len(name))), name...)
}

func cutName(key []byte) (name, rest []byte) {
	n := 2 + int(binary.BigEndian.Uint16(key))
	return key[2:n], key[n:]
}

// reader reads the changelog of one store of a task, or the topic of a global table. The store
// itself turns records into rows, and takes the reader for its bulk loader.
type reader struct {
	state.Loader // nil: stores only put
	*text.Store
	logs      *Changelogs
	ranges    []changelog.Range
	global    *global.Table
	task      *engine.Task // nil for a global table; it is never started
	slot      int
	committed []meta.Committed
	observed  int64 // the latest time by which an entry expires
	visit     func(entry) error
}

// subOf returns the sub-topology of a store; nil for a global table.
func (c *Changelogs) subOf(s *text.Store) *graph.Sub {
	for _, sub := range c.Resolved().Subs {
		if slices.Contains(sub.Stores, s.Decl) {
			return sub
		}
	}
	return nil
}

// rangesOf returns the partitions that a task, or a global table, restores a store from.
func (c *Changelogs) rangesOf(ctx context.Context, s *text.Store, partition int32) ([]changelog.Range, error) {
	all, err := c.Ranges(ctx, cluster.Written, s.Changelog)
	if c.subOf(s) != nil {
		all = slices.DeleteFunc(all, func(r changelog.Range) bool { return r.Partition != partition })
	}
	return all, err
}

func (c *Changelogs) open(ctx context.Context, s *text.Store, partition int32) (r *reader, err error) {
	ctx = text.ReadOnly(ctx)
	r = &reader{Store: s, logs: c, observed: -1}
	if r.ranges, err = c.rangesOf(ctx, s, partition); err != nil {
		return nil, err
	}
	budget := state.NewBudget(1) // no Bloom filters
	globals := make(map[string]*global.Table)
	for _, g := range c.Graph.Globals {
		globals[g.Store.Name], err = global.Open(ctx, g, state.Env{Backend: memstore.New(), Budget: budget})
		if err != nil {
			return nil, err
		}
	}
	if r.global = globals[s.Decl.Name]; r.global != nil {
		r.global.SetSkips(c.SkipRecords, c.Topics.ID(r.global.Decl().Topic))
		return r, nil
	}
	// After the ranges, so that all records before their starts have expired by these clocks.
	offsets, err := c.Offsets(ctx, false)
	if err != nil {
		return nil, err
	}
	sub := c.subOf(s)
	r.slot, r.committed = slices.Index(sub.Stores, s.Decl), offsets.Task(sub, partition)
	r.task, err = engine.Open(sub, partition, engine.Env{
		App: c.Application, Context: ctx, Log: quiet, Partitions: c.Topics.Partitions, TopicID: c.Topics.ID,
		Disk: memstore.New(), Memory: memstore.New(), Budget: budget, Globals: globals, Committed: r.committed,
		Wall: func() int64 { return time.Now().UnixMilli() }, OnDecode: graph.Policy{Kind: graph.Skip},
		SkipRecords: c.SkipRecords, MaxAhead: c.MaxAhead.Milliseconds(), KeepsAborted: c.IsAtLeastOnce,
		Plan: progress.NewFor(c.Graph, c.Topics.Tasks, c.IsAtLeastOnce),
	})
	if err != nil {
		return nil, err
	}
	r.task.Follow(r.committed)
	return r, nil
}

// Put implements state.Loader. The second slot of a store has only its index and its clock.
func (r *reader) Put(slot uint16, name, row []byte) error {
	if slot%2 != 0 {
		return nil
	}
	return r.visit(entryOf(r.Decl, name, row))
}

// PutSegment implements state.SegmentLoader.
func (r *reader) PutSegment(s state.Segment, name, row []byte) error {
	r.observed = max(r.observed, r.place(name))
	return r.Put(s.Slot, name, row)
}

// place returns the time by which an entry of a segment expires.
func (r *reader) place(name []byte) int64 {
	_, start, end, _ := r.Decl.Split(name)
	return r.Decl.Layout.Form.ExpiresBy(start, end)
}

func (r *reader) horizon() int64 { return r.task.Stores().Expiry(r.slot).Horizon(r.observed) }

// hasExpired reports whether an entry has left its store without a tombstone.
func (r *reader) hasExpired(name []byte) bool { return r.Decl.Segmented && r.place(name) < r.horizon() }

// read visits the entries of a range. A later one replaces an earlier one of its name.
// Versions come in the order of time.
func (r *reader) read(ctx context.Context, span changelog.Range, visit func(entry) error) error {
	if r.visit = visit; r.Decl.Layout.Form != state.ByVersion {
		return r.load(ctx, span)
	}
	versions, err := r.logs.sorter()
	if err != nil {
		return err
	}
	defer versions.Discard()
	var key []byte
	r.visit = func(e entry) error {
		key = appendTime(appendName(key[:0], e.name), e.at)
		return versions.Add(nil, key, e.value)
	}
	if err := r.load(ctx, span); err != nil {
		return err
	}
	var last entry
	err = versions.Each(func(key, value []byte) error {
		name, from := cutName(key)
		if bytes.Equal(name, last.name) {
			last.until = timeIn(from)
		}
		e := last
		if last = (entry{bytes.Clone(name), bytes.Clone(value), timeIn(from), forever}); e.name == nil {
			return nil
		}
		return visit(e)
	})
	if err != nil || last.name == nil {
		return err
	}
	return visit(last)
}

func (r *reader) load(ctx context.Context, span changelog.Range) error {
	if span.From >= span.End {
		return nil
	}
	defer r.logs.Progress.End() // results may follow
	var rec engine.Record
	return r.logs.Read(ctx, span, func(in changelog.Record) error {
		if r.logs.records++; r.logs.records%4096 == 0 {
			r.logs.Progress.Set(r.logs.records, 0)
		}
		rec = engine.Record{Key: in.Key, Value: in.Value, Time: in.Timestamp, Offset: in.Offset, Headers: rec.Headers[:0]}
		for _, h := range in.Headers {
			rec.Headers = append(rec.Headers, engine.Header{Key: h.Key, Value: h.Value})
		}
		if err := r.take(span.Partition, &rec); err != nil {
			return fmt.Errorf("read store %q from %v, offset %d: %w", r.Decl.Name, span, in.Offset, err)
		}
		return nil
	})
}

func (r *reader) take(partition int32, rec *engine.Record) (err error) {
	if r.global != nil {
		if dropped, err := r.global.Check(partition, rec); dropped != "" || err != nil {
			return err
		}
		return r.global.Load(r, rec)
	}
	if r.Decl.Layout.Form == state.ByVersion && rec.Key != nil {
		r.observed = max(r.observed, rec.Time)
		return r.visit(entry{rec.Key, rec.Value, rec.Time, forever})
	}
	if source := r.task.Readers().SourceOf(r.slot); source >= 0 {
		if isRow, err := r.task.SourceRow(source, rec, r.committed[source].Meta.PartitionTime); !isRow {
			return err
		}
	}
	if err := replica.Upgrade(r.logs.Application, r.Decl, r.task.Partition, rec); err != nil {
		return err
	}
	return r.task.Load(r, r.slot, rec.Key, rec.Value, rec.Time)
}

func tempDir() (string, error) {
	dir, err := os.MkdirTemp("", "kolk-state-")
	if err != nil {
		return "", fmt.Errorf("create a temporary directory: %w; set TMPDIR to one that can be written", err)
	}
	return dir, nil
}

func (c *Changelogs) sorter() (*extsort.Sorter, error) {
	dir, err := tempDir()
	return &extsort.Sorter{Dir: dir, Memory: min(c.Memory/16, 64<<20)}, err
}
