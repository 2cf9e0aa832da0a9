package backfill

import (
	"bytes"
	"cmp"
	"context"
	"path/filepath"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

// ledger has the rows and results of both sides. Its topics are the changelogs of scope.stores,
// and then Plan.outputs.
type ledger struct {
	p         *Plan
	want, got *spool // of the recomputation, and of the application
	topics    []string
	kinds     []kind
	next      map[local.Partition]int64 // how far got has the topics
	// lacksStart has the outputs that may no longer have all their values of the start.
	lacksStart  map[string]bool
	corrections corrections // of earlier backfills, among the records of got
}

func newLedger(p *Plan) *ledger {
	memory := min(p.o.Memory/16, 32<<20)
	l := &ledger{p: p, next: make(map[local.Partition]int64), lacksStart: make(map[string]bool),
		want: newSpool(filepath.Join(p.job.Dir, "want"), memory), got: newSpool(filepath.Join(p.job.Dir, "got"), memory)}
	for _, s := range p.scope.stores {
		k := storeRows
		if p.o.All { // else both sides of a join upstream are needed: see checkHeld
			k = s.kind()
		}
		l.topics, l.kinds = append(l.topics, graph.LogTopic(p.c.Application, s.Decl)), append(l.kinds, k)
	}
	for _, out := range p.outputs {
		k := tableRows
		if out.HasEvents && out.HasOnePerKey { // with Options.Tables, only the last result counts
			k = finals
		} else if out.HasEvents {
			k = events
		}
		l.topics, l.kinds = append(l.topics, out.Name), append(l.kinds, k)
	}
	return l
}

func (s *store) kind() kind {
	switch {
	case s.Layout.IsAppended:
		return appended
	case s.Layout.Form == state.ByVersion:
		return versions
	}
	return storeRows
}

func (l *ledger) close() {
	l.want.sorter.Discard()
	l.got.sorter.Discard()
}

// hooks returns those that fill want.
func (l *ledger) hooks() (h local.Hooks) {
	h.Row = func(partition int32, d *state.Decl, key, value []byte, at int64) error {
		for i, s := range l.p.scope.stores {
			if s.Decl == d {
				return l.want.add(i, l.kinds[i], row{partition, engine.Record{Key: key, Value: value, Time: at}})
			}
		}
		return nil
	}
	h.Produced = func(topic string, partition int32, r engine.Record) error {
		if i := slices.Index(l.topics, topic); i >= 0 {
			return l.want.add(i, l.kinds[i], row{max(partition, 0), r})
		}
		return nil
	}
	return h
}

// readStart gives want what the stores and outputs had at the savepoint of the start.
func (l *ledger) readStart(ctx context.Context) (err error) {
	job := l.p.job
	for i := 0; job.Start != nil && i < len(l.topics) && err == nil; i++ {
		if i >= len(l.p.scope.stores) {
			err = l.readOutputAtStart(ctx, i)
			continue
		}
		err = job.ReadSaved(job.Start, l.topics[i], func(partition int32, key, value []byte, at int64) error {
			return l.want.add(i, l.kinds[i], row{partition, engine.Record{Key: key, Value: value, Time: at}})
		})
	}
	return err
}

func (l *ledger) readOutputAtStart(ctx context.Context, i int) error {
	job, topic := l.p.job, l.topics[i]
	saved := job.Saved(job.Start, topic)
	var ranges []changelog.Range
	var err error
	if saved != nil && saved.ID == l.p.c.Topics.HexID(topic) {
		ranges, err = l.p.c.Ranges(ctx, cluster.Written, topic)
	}
	isCut := slices.ContainsFunc(ranges, func(r changelog.Range) bool { return r.From > 0 })
	lacksStart := len(ranges) == 0 || isCut || job.Settings(topic).MayCompact()
	l.lacksStart[topic] = lacksStart && !l.p.o.All
	if lacksStart && l.p.o.All && err == nil {
		err = l.readTableAtStart(i, l.p.outputs[i-len(l.p.scope.stores)])
	}
	for _, r := range ranges {
		if r.Partition < saved.Count() && err == nil {
			r.End = min(r.End, saved.Partitions[r.Partition].End)
			err = l.read(ctx, l.want, i, r)
		}
	}
	return err
}

// findCut sets cutBefore. Without it, all events that retention or compaction has removed would be
// sent a second time.
func (l *ledger) findCut(ctx context.Context, out *output) error {
	job, c := l.p.job, l.p.c
	settings, saved := job.Settings(out.Name), job.Saved(job.Start, out.Name)
	out.cutBefore = 0
	if settings.Compacts && !out.HasOnePerKey {
		out.cutBefore = engine.Never
		return nil
	}
	ranges, err := c.Ranges(ctx, cluster.Written, out.Name)
	if err != nil {
		return err
	}
	for _, r := range ranges {
		isSaved := r.Partition < saved.Count() && saved.ID == c.Topics.HexID(out.Name)
		if r.From == 0 || isSaved && r.From <= saved.Partitions[r.Partition].End {
			continue
		}
		first := int64(engine.Never)
		err := c.Read(ctx, r, func(x changelog.Record) error {
			first = x.Timestamp
			return cluster.ErrStop
		})
		if err != nil {
			return recompute.UnlessDeleted(err)
		}
		out.cutBefore = max(out.cutBefore, span.Add(first, 1))
		if ms := settings.RetentionMs.Or(-1); ms >= 0 { // the first record may be older than removed ones
			out.cutBefore = max(out.cutBefore, time.Now().UnixMilli()-ms)
		}
	}
	return nil
}

// follow gives got what the application has written since the last call.
func (l *ledger) follow(ctx context.Context, end cluster.Bound) error {
	ranges, err := l.p.c.Ranges(ctx, end, l.topics...)
	if err != nil {
		return err
	}
	for _, r := range ranges {
		if r.ID != l.p.c.Topics.ID(r.Topic) {
			return savepoint.Refuse("topic %s was created again meanwhile; run the command again", r.Topic)
		}
		partition := local.Partition{Topic: r.Topic, Number: r.Partition}
		r.From = max(r.From, l.next[partition])
		err := l.read(ctx, l.got, slices.Index(l.topics, r.Topic), r)
		if err != nil {
			return recompute.UnlessDeleted(err)
		}
		l.next[partition] = max(r.From, r.End)
	}
	if slices.Contains(l.kinds, events) {
		l.corrections, err = l.p.readCorrections(ctx)
	}
	return err
}

func (l *ledger) read(ctx context.Context, to *spool, i int, r changelog.Range) error {
	if r.From >= r.End || l.kinds[i] == appended { // no two sides have such a row in common
		return nil
	}
	return l.p.c.Read(ctx, r, func(x changelog.Record) error {
		record := engine.Record{Key: x.Key, Value: x.Value, Time: x.Timestamp, Offset: x.Offset}
		return to.add(i, l.kinds[i], row{r.Partition, record})
	})
}

// walkStores visits each row of the stores. The side that lacks it has a nil value.
func (l *ledger) walkStores(visit func(s *store, want, got row) error) error {
	stores := l.p.scope.stores
	return walk(l.want, l.got, len(stores), func(i int, want, got []row) error {
		return visit(stores[i], lastOr(want, got), lastOr(got, want))
	})
}

// lastOr returns the latest of some rows, or else a tombstone for that of the others.
func lastOr(rows, others []row) row {
	if len(rows) == 0 {
		r := lastOr(others, nil)
		r.Value = nil
		return r
	}
	return slices.MaxFunc(rows, func(a, b row) int { return cmp.Compare(a.Time, b.Time) })
}

func sameValue(a, b row) bool {
	return bytes.Equal(a.Value, b.Value) && (a.Value == nil) == (b.Value == nil)
}
