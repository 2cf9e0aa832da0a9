package backfill

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/stores"
	"github.com/kolkstreams/kolk/internal/instance/correction"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/tools/amend"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

// This file has what Options.All does in the pause. The package comment explains the order.

// watchTails makes some hooks keep the records that wait in the recomputation.
func (x *execution) watchTails(h *local.Hooks) {
	partitions := 0
	for topic, in := range x.job.Inputs {
		if in.IsSorted {
			partitions += int(x.c.Topics.Count(topic))
		}
	}
	x.tails = newTails(x.job.Dir, x.o.Memory/64, partitions)
	h.Queued = x.tails.add
}

// finishAll corrects the outputs, seals the savepoint, and makes the pause last.
func (x *execution) finishAll(ctx context.Context, at recompute.Position, h horizons) error {
	offsets, err := x.saveTasks(at)
	if err != nil {
		return err
	}
	err = x.correctOutputs(ctx, at, h)
	if errors.Is(err, savepoint.ErrRefused) {
		return err
	} else if err != nil {
		return passing{err}
	}
	const unfinished = "the outputs are corrected, but %s: %w; run the command again"
	journal, err := x.keptJournal(ctx)
	var s *savepoint.Savepoint
	if err == nil {
		s, err = x.saved.Seal(ctx, savepoint.Recomputed{Offsets: offsets, Paused: x.lease.Offsets, Journal: journal,
			Start: x.o.Start})
	}
	if err != nil {
		return fmt.Errorf(unfinished, "the recomputed state is not saved", err)
	}
	err = x.pauses.HoldForRestore(ctx, s.ID, "`backfill --all` has recomputed the state; stop the instances, and run: "+
		x.o.Restore)
	if err == nil {
		err = x.lease.Check(ctx)
	}
	if err != nil {
		return fmt.Errorf(unfinished, "the application may have gone on with the old state, or stay paused", err)
	}
	return nil
}

// correctOutputs runs the transaction, and gives the savepoint its rows on the way.
func (x *execution) correctOutputs(ctx context.Context, at recompute.Position, h horizons) error {
	txn, err := x.openTransaction(ctx)
	if err != nil {
		return err
	}
	defer txn.Close(ctx)
	x.o.Note("Writing the recomputed state, and the corrections.")
	for _, step := range []func(context.Context) error{
		func(ctx context.Context) error { return x.walkAll(ctx, txn, h) },
		func(context.Context) error { return x.checkUnknownKeys() },
		func(context.Context) error { return x.saved.Flush() }, // a full disk shows before the commit
		txn.Flush,
		func(ctx context.Context) error { return x.writeNote(ctx, at) },
		x.lease.Check,
	} {
		if err := step(ctx); err != nil {
			return fmt.Errorf("no output was corrected: %w", err)
		}
	}
	err = txn.Commit(ctx)
	if err != nil {
		return fmt.Errorf("the commit was not confirmed, so all outputs are corrected or none is; "+
			"run the command again: %w", err)
	}
	return nil
}

// walkAll counts the differences. With a transaction, it also saves the rows and sends corrections.
func (x *execution) walkAll(ctx context.Context, txn *amend.Transaction, h horizons) error {
	filters, err := x.erasedFilters()
	if err != nil {
		return err
	}
	l, discard := x.ledger, func(row) error { return nil }
	var writers []func(want, got []row) error
	for i, s := range x.scope.stores {
		count := x.storeWriter(s, h, discard)
		writers = append(writers, func(want, got []row) error {
			if txn != nil {
				if err := x.saveRow(s, l.topics[i], h, want); err != nil {
					return err
				}
			}
			return count(want, got)
		})
	}
	for i, out := range x.outputs {
		send := discard
		if txn != nil && out.IsCorrected {
			send = func(r row) error { return txn.Send(ctx, out.Name, r.partition, r.Record) }
		}
		writers = append(writers, x.withoutUnknownKeys(out, x.outputWriter(out, filters[i], send)))
	}
	err = walk(l.want, l.got, len(writers), func(i int, want, got []row) error {
		return cmp.Or(ctx.Err(), writers[i](want, got))
	})
	for _, out := range x.outputs {
		if txn == nil || !out.IsCorrected {
			out.Unsent, out.Sent = out.Sent, 0
		}
	}
	return err
}

// saveRow adds the recomputed row of a group, if it has one, to the savepoint.
func (x *execution) saveRow(s *store, topic string, h horizons, want []row) error {
	for _, r := range want {
		isVersion := s.Layout.Form == state.ByVersion // a delete is one too
		if r.Value == nil && !isVersion || h.hasExpired(s, r) {
			continue
		}
		r.Headers = stores.LogHeaders(s.Decl, r.Value)
		if err := x.saved.Add(topic, r.partition, r.Record); err != nil {
			return err
		}
	}
	return nil
}

// saveTasks adds the waiting records to the savepoint, and returns the offsets that fit its rows.
func (x *execution) saveTasks(at recompute.Position) (all cluster.GroupOffsets, _ error) {
	for t := range x.run.Tasks {
		recomputed := recompute.MetadataOf(t)
		for _, i := range t.Started {
			in := t.Sub.Inputs[i]
			p := local.Partition{Topic: in.Full(x.c.Application), Number: t.Partition}
			o := x.lease.Offsets.At(p.Topic, p.Number)
			waiting := t.Inputs().Buffered(i)
			switch {
			case waiting > 0 && !in.IsSorted:
				return nil, passing{savepoint.Refuse("the recomputation has left records of %s unread; "+
					"run the command again", p)}
			case in.Repartition: // its offsets are others here
				o.Next = t.Inputs().Next(i)
				err := x.tails.read(p, o.Next, func(r engine.Record) error { return x.saved.Add(p.Topic, p.Number, r) })
				if err != nil {
					return nil, err
				}
			case o.Next < 0:
				continue
			}
			m := recomputed[i].InPlaceOf(at[p].Meta, o.Next, x.stamp, t.Sub.Stores)
			o.Topic, o.Partition, o.Known, o.Metadata = p.Topic, p.Number, true, m.Encode()
			written, err := meta.DecodeMeta(o.Metadata)
			if err != nil || written.Marked().LacksTimes || len(o.Metadata) > meta.MaxMeta {
				return nil, savepoint.Refuse("the offsets of %s have no room for the clocks of so many stores; %s", p.Topic,
					x.c.Repairs.Reprocess(x.job.Graph))
			}
			all = append(all, o)
		}
	}
	return all, nil
}

// keptJournal returns the corrections that the recomputed rows have. The restore clears the others.
func (x *execution) keptJournal(ctx context.Context) ([]correction.Entry, error) {
	journal, err := correction.Journal(ctx, x.c.Cluster)
	return slices.DeleteFunc(journal, func(e correction.Entry) bool {
		isInStart := x.o.Start != nil && x.o.Start.Includes(e)
		return !isInStart && e.Op != correction.Erase
	}), err
}
