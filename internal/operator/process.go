package operator

import (
	"fmt"
	"reflect"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/processor"
)

// Process returns the function that calls a user's processor.
func Process[P processor.Processor[K, V, K2, V2], K comparable, V any, K2 comparable, V2 any](
	t *engine.Context, n *graph.Node, newProcessor func() P, next engine.Receive[K2, V2], outputs map[string]any,
) engine.Receive[K, V] {
	ctx := new(processor.Context[K2, V2])
	engine.Bind(ctx, t, n, next, outputs)
	var p P
	makeProcessor(t, n, func() (any, error) {
		p = newProcessor()
		if err := checkMethods(t, n, p, reflect.TypeFor[P](), reflect.TypeOf(ctx)); err != nil {
			return nil, err
		}
		if i, ok := any(p).(processor.Initializer[K2, V2]); ok {
			return p, i.Init(ctx)
		}
		return p, nil
	})
	return receiveOrFail(t, n, func(r *engine.Rec, k K, v V) error { return p.Process(ctx, RecordOf(r, k, v)) })
}

// ProcessValues returns the function that calls a user's processor that cannot change keys. check
// returns an error for a key that does not belong to the task. It is nil if the partition of a key
// is unknown.
func ProcessValues[P processor.FixedKeyProcessor[K, V, V2], K comparable, V, V2 any](
	t *engine.Context, n *graph.Node, newProcessor func() P, check func(K) error, next engine.Receive[K, V2],
	outputs map[string]any,
) engine.Receive[K, V] {
	ctx := new(processor.FixedKeyContext[K, V2])
	engine.Bind(ctx, t, n, next, outputs)
	engine.SetCheck(ctx, check)
	var p P
	makeProcessor(t, n, func() (any, error) {
		p = newProcessor()
		if err := checkMethods(t, n, p, reflect.TypeFor[P](), reflect.TypeOf(ctx)); err != nil {
			return nil, err
		}
		if i, ok := any(p).(processor.FixedKeyInitializer[K, V2]); ok {
			return p, i.Init(ctx)
		}
		return p, nil
	})
	x := new(processor.FixedKeyRecord[K, V])
	return receiveOrFail(t, n, func(r *engine.Rec, k K, v V) error { return p.Process(ctx, fixedKeyRecord(x, r, k, v)) })
}

// makeProcessor calls begin when the task begins. begin makes a processor and calls its Init. The
// processor's Close is called when the task ends. A task that is closed before it begins has no
// processors.
func makeProcessor(t *engine.Context, n *graph.Node, begin func() (p any, err error)) {
	t.OnBegin(func() error {
		t.Current().SetNode(n)
		p, err := begin()
		if err != nil {
			return fmt.Errorf("processor %q (%s) could not begin: %w", n.Label(), n.Place, err)
		}
		noticeShared(t, n, p)
		if c, ok := p.(processor.Closer); ok {
			t.OnClose(func() error {
				t.Current().SetNode(n)
				return c.Close()
			})
		}
		return nil
	})
}

// receiveOrFail returns a Receive that calls f. If f returns an error, the record fails.
func receiveOrFail[K comparable, V any](
	t *engine.Context, n *graph.Node, f func(*engine.Rec, K, V) error,
) engine.Receive[K, V] {
	var (
		rec   *engine.Rec
		key   K
		value V
		err   error
	)
	run := guarded(t, n, func() { err = f(rec, key, value) })
	return func(r *engine.Rec, k K, v V) {
		rec, key, value, err = r, k, v, nil
		if run(r) && err != nil {
			t.Drops().Fail("process", n, r, err)
		}
	}
}
