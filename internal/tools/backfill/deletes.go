package backfill

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

// Compaction removes a tombstone after delete.retention.ms. A recomputation from an older savepoint
// never sees that delete, and would bring the row back. Compaction keeps a record of every other
// key, so a saved key without any record shows the loss.

var errDeleted = errors.New("a saved key has no record")

// checkDeletes refuses a start that has rows whose tombstones are gone.
func (p *Plan) checkDeletes(ctx context.Context) error {
	for _, n := range p.scope.upstream {
		in := p.scope.Input[n]
		if p.o.Start == nil || in == nil || in.IsInternal() {
			continue
		}
		settings := p.job.Settings(in.Name)
		age := time.Since(p.o.Start.Created).Milliseconds()
		if !settings.OnlyCompacts() || age < settings.DeleteRetentionMs.Or(0) {
			continue
		}
		for _, d := range p.tablesOf(n) {
			err := p.findDeleted(ctx, in.Name, d)
			why := fmt.Sprintf("a row of %q was deleted after the savepoint, and compaction has removed its tombstone from %s",
				d.Name, in.Name)
			switch {
			case errors.Is(err, errDeleted) && p.o.AllowsMissingHistory:
				p.MissingHistory = appendNew(p.MissingHistory, why)
			case errors.Is(err, errDeleted):
				return savepoint.Refuse("%s; the row would come back, so give --start a savepoint from after that", why)
			case err != nil:
				return recompute.UnlessDeleted(err)
			}
		}
	}
	return nil
}

// tablesOf returns the stores whose rows have the keys of a source, and end with its tombstones.
func (p *Plan) tablesOf(source *graph.Node) (all []*state.Decl) {
	needs := p.scope.records.Histories(source)
	passesKeys := func(n *graph.Node) bool { // where more is needed, any gap is a cause of its own
		return slices.Contains(p.scope.upstream, n) && n.Keys == graph.SameKeys && len(n.Parents) <= 1 &&
			needs[n] == graph.LastRecord
	}
	after := func(n *graph.Node) []*graph.Node { return filter(p.scope.records.After[n], passesKeys) }
	for _, n := range graph.Walk(after, source) {
		d := p.scope.StoreOf(n)
		if d.Name != "" && !d.Layout.IsInternal && d.Layout.Form == state.ByKey && !slices.Contains(all, d) {
			all = append(all, d)
		}
	}
	return all
}

// findDeleted returns errDeleted if the start has a row of a store whose key a topic lacks.
func (p *Plan) findDeleted(ctx context.Context, topic string, d *state.Decl) error {
	table, err := p.catalog.Store(d.Name)
	input, _ := p.catalog.Topic(topic)
	if err != nil || table.Key.Type() != input.Key.Type() {
		return err
	}
	memory := min(p.o.Memory/16, 32<<20)
	saved, kept := newSpool(filepath.Join(p.job.Dir, "saved"), memory), newSpool(filepath.Join(p.job.Dir, "kept"), memory)
	defer saved.sorter.Discard()
	defer kept.sorter.Discard()
	add := func(to *spool, codec *text.Codec, key, value []byte) error {
		key, err := recode(key, codec, table.Key) // producers may encode one key in several ways
		if err != nil {
			return nil // no table has taken the record
		}
		return to.add(0, tableRows, row{Record: engine.Record{Key: key, Value: value[:0]}})
	}
	err = p.job.ReadSaved(p.o.Start, graph.LogTopic(p.c.Application, d), func(_ int32, key, value []byte, _ int64) error {
		if d.IsAuxiliary(key) {
			return nil
		}
		return add(saved, table.Key, key, value)
	})
	if err != nil {
		return err
	}
	ranges, err := p.c.Ranges(ctx, cluster.Written, topic)
	for i := 0; i < len(ranges) && err == nil; i++ {
		err = p.c.Read(ctx, ranges[i], func(r changelog.Record) error { return add(kept, input.Key, r.Key, nil) })
	}
	if err != nil {
		return err
	}
	return walk(saved, kept, 1, func(_ int, rows, records []row) error {
		if len(records) == 0 && rows[0].Value != nil {
			return errDeleted
		}
		return nil
	})
}
