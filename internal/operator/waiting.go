package operator

import (
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
)

// Waiting says where and how the records of an operator wait.
type Waiting[K comparable, V any] struct {
	Store string
	Key   serde.Serde[K]
	Value serde.Serde[V]
}

// waitingRows is the store of such records, which has bytes for keys and values.
type waitingRows struct {
	task *engine.Context
	node *graph.Node
	name string
	rows store.KeyValue[string, []byte]
}

func openWaitingRows(t *engine.Context, n *graph.Node, name string) (waitingRows, error) {
	rows, err := Store[store.KeyValue[string, []byte]](t, name)
	return waitingRows{t, n, name, rows}, err
}

func (w *waitingRows) put(name, value []byte, at int64) {
	w.rows.PutAt(string(name), value, time.UnixMilli(at))
}

// longestWaitingKey leaves room for what the names of rows have beside the key.
const longestWaitingKey = state.MaxKey - 32

// accepts reports whether a record can wait. If not, it has failed. err is that of the serdes.
func (w *waitingRows) accepts(r *engine.Rec, key []byte, err error) bool {
	if err == nil && len(key) > longestWaitingKey {
		err = fmt.Errorf("its key has %d bytes, and the limit is %d; give it a shorter key", len(key), longestWaitingKey)
	}
	if err != nil {
		w.task.Drops().Fail("process", w.node, r, fmt.Errorf("keep the record in store %q: %w", w.name, err))
	}
	return err == nil
}

// must ends the task's work if a row cannot be read.
func (w *waitingRows) must(name []byte, err error) {
	if err != nil {
		fatalUnreadable(w.task, w.name, string(name), err)
	}
}

// encodeRecord returns new bytes of a key and a value. They are nil for null.
func encodeRecord[K comparable, V any](
	in *Waiting[K, V], k K, v V, nullKey, nullValue bool,
) (key, value []byte, err error) {
	if !nullKey {
		if key, err = in.Key.Encode([]byte{}, k); err != nil {
			return nil, nil, fmt.Errorf("encode the key: %w", err)
		}
	}
	if !nullValue {
		if value, err = in.Value.Encode([]byte{}, v); err != nil {
			return nil, nil, fmt.Errorf("encode the value: %w", err)
		}
	}
	return key, value, nil
}

// decodeRecord undoes encodeRecord.
func decodeRecord[K comparable, V any](in *Waiting[K, V], key, value []byte) (k K, v V, err error) {
	if key != nil {
		if k, err = in.Key.Decode(key); err != nil {
			return k, v, fmt.Errorf("decode the key: %w", err)
		}
	}
	if value == nil {
		return k, nullOf(in.Value), nil
	}
	if v, err = in.Value.Decode(value); err != nil {
		return k, v, fmt.Errorf("decode the value: %w", err)
	}
	return k, v, nil
}

// nullOf returns the value that a serde writes as null.
func nullOf[T any](s serde.Serde[T]) (null T) {
	if s, ok := s.(nullable[T]); ok {
		return s.Null()
	}
	return null
}
