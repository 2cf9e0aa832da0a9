package globals

import (
	"bytes"
	"cmp"
	"context"
	"math"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/state"
)

// changes queues records for the OnChange hooks of a table until queries see them. It outlasts a
// damaged replica, and takes nothing before begin.
type changes struct {
	next  map[int32]int64 // by partition: the offset after the last record that was queued
	queue []change
}

type change struct {
	key, value []byte
	batch      int64 // see global.Table.Versions
}

func (c *changes) begin(next []int64) {
	c.next = make(map[int32]int64)
	for partition, offset := range next {
		c.next[int32(partition)] = offset
	}
}

func (c *changes) add(partition int32, r *engine.Record, batch int64) {
	if c.next != nil {
		c.next[partition] = r.Offset + 1
		c.queue = append(c.queue, change{bytes.Clone(r.Key), bytes.Clone(r.Value), batch})
	}
}

// addIfNew is add for a refill, which reads the whole topic again. To list the rows afterwards
// would hide the deletes that have come meanwhile.
func (c *changes) addIfNew(partition int32, r *engine.Record) {
	if r.Offset >= c.next[partition] {
		c.add(partition, r, 0)
	}
}

// take removes and returns the changes up to a batch.
func (c *changes) take(batch int64) (due []change) {
	n := 0
	for n < len(c.queue) && c.queue[n].batch <= batch {
		n++
	}
	due, c.queue = c.queue[:n], c.queue[n:]
	if len(c.queue) == 0 {
		c.queue = nil // frees the records
	}
	return due
}

// notifyOfRows passes all rows to the hooks after the first fill. Later records are queued.
func (t *table) notifyOfRows() error {
	if t.Decl().OnChange == nil || t.hasListedRows {
		return nil
	}
	t.changes.begin(t.next)
	rows, err := t.Ask(&state.Question{Op: state.OpRange})
	if err != nil {
		return err
	}
	defer rows.Release()
	var failure error
	err = rows.Visit(func(f state.Found) bool {
		if f.Value == nil {
			f.Value = []byte{} // an empty row is no delete
		}
		failure = t.notify(t.g.env.Context, f.Key, f.Value)
		return failure == nil
	})
	err = cmp.Or(failure, err)
	t.hasListedRows = err == nil
	return err
}

// notifyOfFill brings the hooks up to date with a replica that was just filled.
func (t *table) notifyOfFill() error {
	err := t.notifyUpTo(t.g.env.Context, math.MaxInt64)
	if err != nil {
		return err
	}
	return t.notifyOfRows()
}

func (t *table) notifyUpTo(ctx context.Context, batch int64) error {
	for _, c := range t.changes.take(batch) {
		err := t.notify(ctx, c.key, c.value)
		if err != nil {
			return err
		}
	}
	return nil
}

// notify calls the hooks, and waits out the outage of a serde.
func (t *table) notify(ctx context.Context, key, value []byte) error {
	if ctx.Err() != nil { // a slow hook with many rows would delay the stop
		return ctx.Err()
	}
	err := t.Notify(key, value)
	if current.IsOutage(err) {
		err = t.g.env.Retry(ctx, ownerOf(t.Decl()), func() error { return t.Notify(key, value) })
	}
	return err
}
