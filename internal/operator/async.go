package operator

import (
	"context"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator/calls"
)

// AsyncOptions describes a look-up in the background.
type AsyncOptions struct {
	calls.Limits
	// IsRekeyed is set if the keys do not say to which partition the records belong.
	IsRekeyed bool
}

// LookUpAsync returns the function that calls f for each record in the background. next gets the
// results on the task's goroutine.
func LookUpAsync[K comparable, V, R any](
	t *engine.Context, n *graph.Node, in Waiting[K, V], o AsyncOptions, f func(context.Context, K, V) (R, error),
	next engine.Receive[K, R],
) (engine.Receive[K, V], error) {
	var failure error
	fail := Sending(t, n, FormatOf(in.Key), FormatOf(in.Value), func(r *engine.Rec, _ K, _ V) {
		t.Drops().Fail("process", n, r, failure)
	})
	_, blocks := t.Sub.Blocks(n)
	// A result is sent again after an abort, and the next operators may change it.
	own, copies := copier[R](t, nil)
	isConsumed, successes := !copies, t.Drops().Node(n).Successes()
	if !blocks {
		own = func(result R) R { return result }
	}
	// f gets a copy, which other branches cannot change, and which is the same after a restart.
	q, err := newCallQueue(t, n, in.Store, o, func(c *pendingCall) error {
		k, v, err := decodeRecord(&in, c.key, c.row.New)
		if c.flags&isKeyWrittenNull != 0 {
			k = nullOf(in.Key)
		}
		c.Do = func(ctx context.Context) (any, error) { return f(ctx, k, v) }
		c.send = func(r *engine.Rec) {
			if c.WasKept {
				t.RequestCommit() // before another slow call aborts this record again
			}
			if failure = c.Err; failure != nil {
				fail(r, k, v)
				return
			}
			*successes++
			result, _ := c.Result.(R) // nil for the zero value of an interface
			next(r, k, own(result))
		}
		if c.IsConsumed = isConsumed; blocks {
			c.Name = calls.Name{Origin: calls.Origin{Input: c.input, Offset: c.row.Offset}, Key: string(c.key),
				Value: string(c.row.New)}
		}
		return err
	})
	if blocks && err == nil {
		q.call.SetKept(q.pool)
	}
	isNull, recordsIn := IsNull[V](), t.Drops().Node(n).OwnRecordsIn()
	return func(r *engine.Rec, k K, v V) {
		*recordsIn++
		t.Current().SetNode(n)
		if key, value, err := encodeRecord(&in, k, v, r.NullKey, isNull != nil && isNull(v)); q.accepts(r, key, err) {
			q.add(r, key, value)
		}
	}, err
}
