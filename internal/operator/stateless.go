package operator

import (
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/processor"
)

// Keep passes on the records for which keep returns true.
//
//go:noinline
func Keep[K comparable, V any](
	t *engine.Context, n *graph.Node, keep func(*engine.Rec, K, V) bool, next engine.Receive[K, V],
) engine.Receive[K, V] {
	isGuarded, recordsIn := t.Drops().Guarded(n), t.Drops().Node(n).OwnRecordsIn()
	return func(r *engine.Rec, k K, v V) {
		*recordsIn++
		kept := false
		if isGuarded {
			t.Drops().Guard(n, r, func() { kept = keep(r, k, v) })
		} else {
			t.Current().SetNode(n)
			kept = keep(r, k, v)
		}
		if kept {
			next(r, k, v)
		}
	}
}

// Filter is Keep with a function of key and value.
//
//go:noinline
func Filter[K comparable, V any](
	t *engine.Context, n *graph.Node, keep func(K, V) bool, next engine.Receive[K, V],
) engine.Receive[K, V] {
	return Keep(t, n, func(_ *engine.Rec, k K, v V) bool { return keep(k, v) }, next)
}

// MapValues replaces the value by the result of f.
func MapValues[K comparable, V, V2 any](
	t *engine.Context, n *graph.Node, f func(V) V2, next engine.Receive[K, V2],
) engine.Receive[K, V] {
	call, recordsIn := call1(t, n, f), t.Drops().Node(n).OwnRecordsIn()
	return func(r *engine.Rec, k K, v V) {
		*recordsIn++
		if v2, done := call(r, v); done {
			next(r, k, v2)
		}
	}
}

// MapWithKey is MapValues with a function of key and value.
func MapWithKey[K comparable, V, V2 any](
	t *engine.Context, n *graph.Node, f func(K, V) V2, next engine.Receive[K, V2],
) engine.Receive[K, V] {
	call, recordsIn := call2(t, n, f), t.Drops().Node(n).OwnRecordsIn()
	return func(r *engine.Rec, k K, v V) {
		*recordsIn++
		if v2, done := call(r, k, v); done {
			next(r, k, v2)
		}
	}
}

// TryMapValues is MapValues with a function that can return an error. The record then fails.
func TryMapValues[K comparable, V, V2 any](
	t *engine.Context, n *graph.Node, f func(V) (V2, error), next engine.Receive[K, V2],
) engine.Receive[K, V] {
	type result struct {
		v   V2
		err error
	}
	call := call1(t, n, func(v V) result {
		v2, err := f(v)
		return result{v2, err}
	})
	return func(r *engine.Rec, k K, v V) {
		switch x, done := call(r, v); {
		case !done:
		case x.err != nil:
			t.Drops().Fail("process", n, r, x.err)
		default:
			next(r, k, x.v)
		}
	}
}

// Map replaces key and value by the results of f.
func Map[K comparable, V any, K2 comparable, V2 any](
	t *engine.Context, n *graph.Node, f func(K, V) (K2, V2), next engine.Receive[K2, V2],
) engine.Receive[K, V] {
	type pair struct {
		k K2
		v V2
	}
	call := call2(t, n, func(k K, v V) pair {
		k2, v2 := f(k, v)
		return pair{k2, v2}
	})
	recordsIn := t.Drops().Node(n).OwnRecordsIn()
	return func(r *engine.Rec, k K, v V) {
		*recordsIn++
		if p, done := call(r, k, v); done {
			null := r.NullKey
			r.NullKey = false
			next(r, p.k, p.v)
			r.NullKey = null
		}
	}
}

// SelectKey replaces the key by the result of key.
func SelectKey[K comparable, V any, K2 comparable](
	t *engine.Context, n *graph.Node, key func(K, V) K2, next engine.Receive[K2, V],
) engine.Receive[K, V] {
	call, recordsIn := call2(t, n, key), t.Drops().Node(n).OwnRecordsIn()
	return func(r *engine.Rec, k K, v V) {
		*recordsIn++
		if k2, done := call(r, k, v); done {
			null := r.NullKey
			r.NullKey = false
			next(r, k2, v)
			r.NullKey = null
		}
	}
}

// MapRecord replaces the whole record by the result of f.
func MapRecord[K comparable, V any, K2 comparable, V2 any](
	t *engine.Context, n *graph.Node, f func(processor.Record[K, V]) processor.Record[K2, V2], next engine.Receive[K2, V2],
) engine.Receive[K, V] {
	call := call1(t, n, f)
	return func(r *engine.Rec, k K, v V) {
		x, done := call(r, RecordOf(r, k, v))
		if !done {
			return
		}
		at := x.Time.UnixMilli()
		if at < 0 {
			t.Drops().Fail("process", n, r, noTime(x.Time))
			return
		}
		t.Clocks().NoteTime(n, at)
		previous := *r
		r.Time, r.NullKey, r.Headers = at, x.NullKey, headerList(x.Headers)
		next(r, x.Key, x.Value)
		*r = previous
	}
}

var errNoKey = errors.New("the function returned a FixedKeyRecord without a key; " +
	"call WithValue of the record that the function receives")

// MapRecordValues replaces everything except the key by the result of f.
func MapRecordValues[K comparable, V, V2 any](
	t *engine.Context, n *graph.Node, f func(processor.FixedKeyRecord[K, V]) processor.FixedKeyRecord[K, V2],
	next engine.Receive[K, V2],
) engine.Receive[K, V] {
	call := call1(t, n, f)
	var in processor.FixedKeyRecord[K, V]
	var x processor.FixedKeyRecord[K, V2] // its address would allocate one for each record
	return func(r *engine.Rec, k K, v V) {
		var done bool
		x, done = call(r, fixedKeyRecord(&in, r, k, v))
		if !done {
			return
		}
		at := x.Time.UnixMilli()
		switch {
		case !engine.HasKey(&x):
			t.Drops().Fail("process", n, r, errNoKey)
			return
		case at < 0:
			t.Drops().Fail("process", n, r, noTime(x.Time))
			return
		}
		t.Clocks().NoteTime(n, at)
		previous := *r
		r.Time, r.Headers = at, headerList(x.Headers)
		next(r, k, x.Value)
		*r = previous
	}
}

// FlatMap replaces each record by any number of records.
func FlatMap[K comparable, V any, K2 comparable, V2 any](
	t *engine.Context, n *graph.Node, f func(K, V) iter.Seq2[K2, V2], next engine.Receive[K2, V2],
) engine.Receive[K, V] {
	var (
		rec   *engine.Rec
		key   K
		value V
	)
	yield := func(k2 K2, v2 V2) bool {
		next(rec, k2, v2)
		t.Current().SetNode(n) // the user's sequence continues
		return true
	}
	run := guarded(t, n, func() {
		if seq := f(key, value); seq != nil {
			seq(yield)
		}
	})
	return func(r *engine.Rec, k K, v V) {
		null := r.NullKey
		r.NullKey = false
		rec, key, value = r, k, v
		run(r)
		r.NullKey = null
	}
}

// FlatMapValues replaces each record by any number of records with the same key.
func FlatMapValues[K comparable, V, V2 any](
	t *engine.Context, n *graph.Node, f func(V) iter.Seq[V2], next engine.Receive[K, V2],
) engine.Receive[K, V] {
	var (
		rec   *engine.Rec
		key   K
		value V
	)
	yield := func(v2 V2) bool {
		next(rec, key, v2)
		t.Current().SetNode(n)
		return true
	}
	run := guarded(t, n, func() {
		if seq := f(value); seq != nil {
			seq(yield)
		}
	})
	return func(r *engine.Rec, k K, v V) {
		rec, key, value = r, k, v
		run(r)
	}
}

// Branch is one output of Split.
type Branch struct {
	Node *graph.Node
	Take any // a func(K, V) bool; if nil, the branch takes the records that no other branch takes
	Next any // an engine.Receive[K, V]

	recordsIn *int64
	isGuarded bool
}

// Split passes each record to the first branch that takes it.
//
//go:noinline
func Split[K comparable, V any](t *engine.Context, n *graph.Node, branches []Branch) engine.Receive[K, V] {
	branches, unmatched := openBranches(t, n, branches)
	return func(r *engine.Rec, k K, v V) {
		for i := range branches {
			b, takes := &branches[i], true
			switch take, ok := b.Take.(func(K, V) bool); {
			case !ok:
			case !b.isGuarded:
				t.Current().SetNode(b.Node)
				takes = take(k, v)
			case !t.Drops().Guard(b.Node, r, func() { takes = take(k, v) }):
				return
			}
			if takes {
				*b.recordsIn++
				b.Next.(engine.Receive[K, V])(r, k, v)
				return
			}
		}
		unmatched.Drop(r)
	}
}

// openBranches completes the branches, and puts the one without Take last. If there is none, it
// returns the counter of the records that no branch takes.
func openBranches(t *engine.Context, n *graph.Node, branches []Branch) (open []Branch, unmatched *drops.Counter) {
	var rest []Branch
	for _, b := range branches {
		if b.recordsIn, b.isGuarded = t.Drops().Node(b.Node).OwnRecordsIn(), t.Drops().Guarded(b.Node); b.Take == nil {
			rest = append(rest, b)
		} else {
			open = append(open, b)
		}
	}
	if rest == nil {
		unmatched = t.Drops().Of(n, string(processor.Unmatched))
	}
	return append(open, rest...), unmatched
}

// DropNullKeys drops records without a key.
func DropNullKeys(t *engine.Context, n *graph.Node, next func(*engine.Rec)) func(*engine.Rec) {
	nulls, recordsIn := t.Drops().Of(n, string(processor.NullKey)), t.Drops().Node(n).OwnRecordsIn()
	return func(r *engine.Rec) {
		*recordsIn++
		if r.NullKey {
			nulls.Drop(r)
			return
		}
		next(r)
	}
}

// RecordOf returns a record as the functions of users get it.
func RecordOf[K comparable, V any](r *engine.Rec, k K, v V) processor.Record[K, V] {
	return processor.Record[K, V]{Key: k, Value: v, Time: instant(r.Time), NullKey: r.NullKey, Headers: userHeaders(r)}
}

// userHeaders and headerList are not generic. In a user's package, the compiler may not inline the
// functions of package engine, and each record would then be allocated.
//
//go:noinline
func userHeaders(r *engine.Rec) processor.Headers {
	if r.Headers == nil {
		return processor.Headers{}
	}
	var h processor.Headers
	engine.SetHeaders(&h, r.Headers)
	return h
}

//go:noinline
func headerList(h processor.Headers) []engine.Header { return engine.HeadersOf(&h) }

// fixedKeyRecord is RecordOf for a FixedKeyRecord. It builds that in x, which saves an allocation.
func fixedKeyRecord[K comparable, V any](
	x *processor.FixedKeyRecord[K, V], r *engine.Rec, k K, v V,
) processor.FixedKeyRecord[K, V] {
	x.Value, x.Time, x.Headers = v, instant(r.Time), userHeaders(r)
	engine.SetFixedKey(x, k, r.NullKey)
	return *x
}

func instant(ms int64) time.Time { return time.UnixMilli(ms).UTC() }

func noTime(t time.Time) error {
	return fmt.Errorf("the function set the time %v, and Kafka has no times before 1970; "+
		"keep the time of the input record", t.UTC())
}
