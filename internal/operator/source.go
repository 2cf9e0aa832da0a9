package operator

import (
	"fmt"
	"runtime/debug"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/usertopic"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
)

// SourceReceive receives a record from a source. null reports that the value is null. Then v is the
// serde's value for null, or the zero V.
type SourceReceive[K comparable, V any] func(r *engine.Rec, k K, v V, null bool)

// Source decodes the records of a topic and passes each to all readers of the topic, in order.
type Source[K comparable, V any] struct {
	task      *engine.Task
	node      *engine.Node
	receivers []SourceReceive[K, V]
	timeOf    func(K, V) time.Time
	extract   func(*engine.Rec) bool // calls timeOf in a guard
	noTime    *engine.Counter
	fillsTime bool // a record without a time gets the partition's stream time
	guarded   bool // a panic of a serde fails the record, not the task
	sourceSerdes[K, V]
	decodedRecord[K, V]
	partitionCheck[K, V]
	rowEncoder[K, V]
}

// sourceSerdes decode the records of a source.
type sourceSerdes[K comparable, V any] struct {
	key       serde.Serde[K]
	value     serde.Serde[V]
	null      serde.Nullable[V] // nil if the value's serde has no value for null
	keyWith   serde.Headed[K]   // nil if the serde does not use headers
	valueWith serde.Headed[V]
	header    func(name string) []byte // returns a header of the present record
	repairs   *usertopic.Repairs
}

// decodedRecord is the present record of a source.
type decodedRecord[K comparable, V any] struct {
	k        K
	v        V
	isNull   bool
	at       int64
	repaired *engine.Repaired
}

// partitionCheck checks the partitions of keys; see CheckPartitions.
type partitionCheck[K comparable, V any] struct {
	check         *engine.PartitionCheck // nil if nothing is checked
	partitions    int32
	tail          int
	partition     func(K, V, int) int
	checkSpelling func(key []byte) // may be nil
}

// rowEncoder encodes rows of the table that is restored from the topic.
type rowEncoder[K comparable, V any] struct {
	rowKey           serde.Serde[K]
	rowValue         serde.Serde[V]
	isDelete         func(V) bool // reports whether a value deletes the row; nil if only null does
	keyBuf, valueBuf []byte
}

// NewSource returns a Source. timeOf may be nil.
func NewSource[K comparable, V any](
	t *engine.Task, n *engine.Node, key serde.Serde[K], value serde.Serde[V], timeOf func(K, V) time.Time,
	receivers []SourceReceive[K, V],
) *Source[K, V] {
	s := &Source[K, V]{task: t, node: n, timeOf: timeOf, receivers: receivers,
		noTime: t.Counter(n, string(processor.NoTime)), guarded: t.ErrorPolicy(n, "decode").Kind != engine.Stop}
	s.key, s.value, s.rowKey, s.rowValue = key, value, key, value
	s.null, _ = value.(serde.Nullable[V])
	s.keyWith, _ = key.(serde.Headed[K])
	s.valueWith, _ = value.(serde.Headed[V])
	s.header = func(name string) []byte {
		for _, h := range slices.Backward(t.Rec().Headers) {
			if h.Key == name {
				return h.Value
			}
		}
		return nil
	}
	s.isDelete, s.repairs = IsNull[V](), repairsOf(t)
	s.extract = guarded(t, n, func() { s.at = s.timeOf(s.k, s.v).UnixMilli() })
	return s
}

// CheckPartitions makes the source check, for a sample of the records, that keys lie in the
// partitions that the topic's partitioner chooses. See Target for tail and partition. If p is nil,
// nothing is checked.
func (s *Source[K, V]) CheckPartitions(p *engine.PartitionCheck, tail int, partition func(K, V, int) int) {
	if p == nil {
		return
	}
	if s.partitions = s.task.Env().Partitions(p.Topic); s.partitions > 1 || s.partitions == 1 && p.JoinsByBytes {
		s.check, s.tail, s.partition = p, tail, partition
	}
}

// checkRecord compares the partition of a record with that of the partitioner. If the partitioner
// panics, the record is still processed, and the checks stop.
func (s *Source[K, V]) checkRecord(r *engine.Record) {
	if s.checkSpelling != nil {
		s.checkSpelling(r.Key)
	}
	hashed := r.Key[:max(0, len(r.Key)-s.tail)]
	var expected int32
	if s.partition == nil {
		expected = s.check.Hash.Partition(hashed, s.partitions)
	} else {
		if s.isNull && s.null == nil {
			return // there is no value for the partitioner
		}
		defer func() {
			if p := recover(); p != nil {
				s.check.Stop()
				s.task.Env().Log.Warn("stopped checking the partitions of keys: PartitionedBy of the topic panicked",
					"task", s.task.ID, "topic", s.check.Topic, "panic", fmt.Sprint(p))
			}
		}()
		expected = int32(s.partition(s.k, s.v, int(s.partitions)))
	}
	s.check.Count(hashed, s.partitions, s.task.Partition, expected, r.Offset, func() string {
		return engine.Readable(s.k)
	})
}

// WriteRows sets the serdes with which Row encodes. They are those of the table's store.
func (s *Source[K, V]) WriteRows(key serde.Serde[K], value serde.Serde[V]) {
	s.rowKey, s.rowValue = key, value
}

// FillTime gives records without a usable time the stream time of their partition.
func (s *Source[K, V]) FillTime() { s.fillsTime = true }

// Decode implements engine.Reader.
func (s *Source[K, V]) Decode(r *engine.Record) (at int64, ok bool) {
	rec := s.task.Rec()
	if err := s.decode(r); err != nil {
		s.task.Fail("decode", s.node, rec, err)
		return 0, false
	}
	if s.check != nil && r.Key != nil && s.check.Due() {
		s.checkRecord(r)
	}
	s.at = r.Time
	if s.timeOf != nil && (!s.isNull || s.null != nil) && !s.extract(rec) {
		return 0, false
	}
	if s.at < 0 && s.fillsTime {
		s.at = s.task.PartitionTime(rec.Input)
	}
	if s.at < 0 {
		s.task.Drop(s.noTime, rec)
		return 0, false
	}
	return s.at, true
}

func (s *Source[K, V]) decode(r *engine.Record) (err error) {
	if s.guarded {
		defer func() {
			if p := recover(); p != nil {
				err = &engine.PanicError{Value: p, Stack: debug.Stack()}
			}
		}()
	}
	var (
		noKey   K
		noValue V
	)
	s.k, s.v, s.isNull = noKey, noValue, r.Value == nil
	s.repairs.Take(nil) // of an earlier record, if it failed
	if r.Key != nil {
		if s.keyWith != nil && len(r.Headers) > 0 {
			s.k, err = s.keyWith.DecodeWith(r.Key, s.header)
		} else {
			s.k, err = s.key.Decode(r.Key)
		}
		if err != nil {
			return fmt.Errorf("decode key: %w", err)
		}
	}
	key, isNewKey := s.repairs.Take(r.Key)
	switch {
	case !s.isNull:
		if s.valueWith != nil && len(r.Headers) > 0 {
			s.v, err = s.valueWith.DecodeWith(r.Value, s.header)
		} else {
			s.v, err = s.value.Decode(r.Value)
		}
		if err != nil {
			return fmt.Errorf("decode value: %w", err)
		}
	case s.null != nil:
		s.v = s.null.Null()
	}
	s.repaired = nil
	if value, isNewValue := s.repairs.Take(r.Value); isNewKey || isNewValue {
		s.repaired = &engine.Repaired{Key: key, Value: value}
	}
	return nil
}

// Row implements engine.Reader. It encodes the record again, because rows are looked up by the
// bytes of their keys. A producer may have encoded the same key differently.
func (s *Source[K, V]) Row() (key, value []byte, err error) {
	if key, err = s.rowKey.Encode(s.keyBuf[:0], s.k); err != nil {
		return nil, nil, fmt.Errorf("encode key: %w", err)
	}
	s.keyBuf = key
	if s.isNull || s.isDelete != nil && s.isDelete(s.v) {
		return key, nil, nil
	}
	if value, err = s.rowValue.Encode(s.valueBuf[:0], s.v); err != nil {
		return nil, nil, fmt.Errorf("encode value: %w", err)
	}
	s.valueBuf = value
	return key, value, nil
}

// DecodeKey implements engine.Reader.
func (s *Source[K, V]) DecodeKey(key []byte) (any, error) { return s.key.Decode(key) }

// Process implements engine.Reader.
func (s *Source[K, V]) Process(r *engine.Rec) {
	r.Repaired = s.repaired
	for _, take := range s.receivers {
		take(r, s.k, s.v, s.isNull)
	}
}

// ToStream returns the SourceReceive that passes a source's records to a stream. Records with a
// null value are left out if the serde has no value for null. counts reports whether this
// SourceReceive counts them as dropped; only one of a source's readers does.
func ToStream[K comparable, V any](
	t *engine.Task, n *engine.Node, value serde.Serde[V], counts bool, next engine.Receive[K, V],
) SourceReceive[K, V] {
	if _, ok := value.(serde.Nullable[V]); ok {
		return func(r *engine.Rec, k K, v V, _ bool) { next(r, k, v) }
	}
	nulls := t.Counter(n, string(processor.NullValue))
	return func(r *engine.Rec, k K, v V, null bool) {
		switch {
		case !null:
			next(r, k, v)
		case counts:
			t.Drop(nulls, r)
		}
	}
}

// BindSerde returns s bound to a topic, as serde.Bind does.
func BindSerde[T any](t *engine.Task, s serde.Serde[T], topic string, key bool, use serde.Use) (serde.Serde[T], error) {
	if _, ok := s.(serde.Binder[T]); !ok && serde.Name(s) != "json" {
		return s, nil
	}
	ctx := t.Env().Context
	if use == serde.Reads {
		ctx = usertopic.WithRepairs(ctx, repairsOf(t))
	}
	at := serde.Target{Topic: topic, Key: key, Use: use}
	bound, err := t.Bound(at, s, func() (any, error) { return serde.Bind(ctx, s, at) })
	if err != nil {
		return nil, err
	}
	return bound.(serde.Serde[T]), nil
}
