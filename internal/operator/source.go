package operator

import (
	"fmt"
	"reflect"
	"runtime/debug"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/keycheck"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
)

// SourceReceive receives a record from a source. null reports that the value is null. Then v is the
// serde's value for null, or the zero V.
type SourceReceive[K comparable, V any] func(r *engine.Rec, k K, v V, null bool)

// Receiver is a stream or table that gets the records of a Source, through its Port.
type Receiver struct {
	Take      func(*engine.Rec)
	TakesNull bool // it also gets records with a null value
	// Delete gets them otherwise, if they have a key. It may be nil.
	Delete   func(*engine.Rec)
	nulls    *drops.Counter // counts those that neither gets; may be nil
	isStream bool
}

// ToStream returns the Receiver of a stream. Records with a null value are left out if the serde
// has no value for null. counts reports whether they are counted as dropped; only one of a source's
// receivers does that.
func ToStream(t *engine.Context, n *graph.Node, value Codec, counts bool, next func(*engine.Rec)) Receiver {
	to := Receiver{Take: next, TakesNull: value.SetNull != nil, isStream: true}
	if !to.TakesNull {
		if nulls := t.Drops().Of(n, string(processor.NullValue)); counts {
			to.nulls = nulls
		}
	}
	return to
}

// Checked passes a record of the source n to its receivers, unless check refuses the pointer to its
// value. It then fails as if it could not be decoded. None gets it, so a replay repeats nothing.
func Checked(t *engine.Context, n *graph.Node, p *Port, check func(v any) error, all []Receiver) {
	for i, to := range all {
		all[i].Take = func(r *engine.Rec) {
			if err := check(p.Value); err == nil {
				to.Take(r)
			} else if i == 0 {
				t.Drops().Fail("decode", n, r, err)
			}
		}
	}
}

// Taking returns the Receiver that passes all records to take.
//
//go:noinline
func Taking[K comparable, V any](p *Port, take SourceReceive[K, V]) Receiver {
	k, v := p.Key.(*K), p.Value.(*V)
	return Receiver{TakesNull: true, Take: func(r *engine.Rec) { take(r, *k, *v, p.isNull) }}
}

// Source decodes the records of a topic and passes each to all its receivers, in order.
type Source struct {
	task       *engine.Context
	node       *graph.Node
	receivers  []Receiver
	timeOf     func(k, v any) time.Time
	extract    func(*engine.Rec) bool // calls timeOf in a guard
	fillsTime  bool                   // a record without a time gets the partition's stream time
	guarded    bool                   // a panic of a serde fails the record, not the task
	isSnapshot func(v any) bool       // see LoadWhile; may be nil
	sourceSerdes
	decodedRecord
	partitionCheck
	rowEncoder
}

// sourceSerdes decode the records of a source.
type sourceSerdes struct {
	key, value Codec
	header     func(name string) []byte // returns a header of the present record
	repairs    *usertopic.Repairs
}

// decodedRecord is the present record of a source.
type decodedRecord struct {
	port     *Port
	k, v     reflect.Value // the variables of port
	at       int64
	repaired *current.Repaired
}

// partitionCheck checks the partitions of keys; see CheckPartitions.
type partitionCheck struct {
	check         *keycheck.PartitionCheck // nil if nothing is checked
	partitions    int32
	tail          int
	partition     func(k, v any, n int) int
	checkSpelling func(key []byte) // may be nil
}

// rowEncoder encodes rows of the table that is restored from the topic.
type rowEncoder struct {
	rowKey, rowValue Codec
	isDelete         func() bool // reports whether the value deletes the row; nil if only null does
	keyBuf, valueBuf []byte
}

// NewSource returns a Source that decodes into p. timeOf may be nil.
func NewSource(
	t *engine.Context, n *graph.Node, p *Port, key, value Codec, timeOf func(k, v any) time.Time, receivers ...Receiver,
) *Source {
	s := &Source{task: t, node: n, timeOf: timeOf, receivers: receivers,
		guarded: t.Drops().Policy(n, "decode").Kind != graph.Stop}
	t.Drops().Of(n, string(processor.NoTime)) // so that its metric begins at 0
	s.key, s.value, s.rowKey, s.rowValue = key, value, key, value
	s.port, s.k, s.v = p, pointee(p.Key), pointee(p.Value)
	s.header = func(name string) []byte {
		for _, h := range slices.Backward(t.Current().Rec().Headers) {
			if h.Key == name {
				return h.Value
			}
		}
		return nil
	}
	s.isDelete, s.repairs = isNil(p.Value), repairsOf(t)
	s.extract = guarded(t, n, s.callTimeOf)
	return s
}

// SourceFor returns the Source of an internal topic that one operator reads.
func SourceFor[K comparable, V any](
	t *engine.Context, n *graph.Node, key serde.Serde[K], value serde.Serde[V], take SourceReceive[K, V],
) *Source {
	p := NewPort[K, V]()
	return NewSource(t, n, p, TypeOf[K]().Codec(key), TypeOf[V]().Codec(value), nil, Taking(p, take))
}

// CheckPartitions makes the source check, for a sample of the records, that keys lie in the
// partitions that the topic's partitioner chooses. See Target for tail and partition. If p is nil,
// nothing is checked.
func (s *Source) CheckPartitions(p *keycheck.PartitionCheck, tail int, partition func(k, v any, n int) int) {
	if p == nil {
		return
	}
	if s.partitions = s.task.Env().Partitions(p.Topic); s.partitions > 1 || s.partitions == 1 && p.JoinsByBytes {
		s.check, s.tail, s.partition = p, tail, partition
	}
}

// checkRecord compares the partition of a record with that of the partitioner. If the partitioner
// panics, the record is still processed, and the checks stop.
func (s *Source) checkRecord(r *engine.Record) {
	if s.checkSpelling != nil {
		s.checkSpelling(r.Key)
	}
	hashed := r.Key[:max(0, len(r.Key)-s.tail)]
	var expected int32
	if s.partition == nil {
		expected = s.check.Hash.Partition(hashed, s.partitions)
	} else {
		if s.port.isNull && s.value.SetNull == nil {
			return // there is no value for the partitioner
		}
		defer func() {
			if p := recover(); p != nil {
				s.check.Stop()
				s.task.Env().Log.Warn("stopped checking the partitions of keys: PartitionedBy of the topic panicked",
					"task", s.task.ID, "topic", s.check.Topic, "panic", fmt.Sprint(p))
			}
		}()
		expected = int32(s.partition(s.port.Key, s.port.Value, int(s.partitions)))
	}
	s.check.Count(hashed, s.partitions, s.task.Partition, expected, r.Offset, func() string {
		return keycheck.Readable(s.k.Interface())
	})
}

// WriteRows sets the serdes with which Row encodes. They are those of the table's store.
func (s *Source) WriteRows(key, value Codec) {
	s.rowKey, s.rowValue = key, value
}

// FillTime gives records without a usable time the stream time of their partition.
func (s *Source) FillTime() { s.fillsTime = true }

// LoadWhile ends what the table loads first at the first value that is no row of a snapshot.
func (s *Source) LoadWhile(isSnapshot func(v any) bool) { s.isSnapshot = isSnapshot }

// Decode implements engine.Reader.
func (s *Source) Decode(r *engine.Record) (at int64, ok bool) {
	rec := s.task.Current().Rec()
	if err := s.decode(r); err != nil {
		s.task.Drops().Fail("decode", s.node, rec, err)
		return 0, false
	}
	if s.check != nil && r.Key != nil && s.check.Due() {
		s.checkRecord(r)
	}
	s.noteSnapshotEnd()
	if s.isUnwantedTombstone() {
		s.Process(rec) // counts it as dropped
		return 0, false
	}
	return s.eventTime(r, s.extract)
}

func (s *Source) decode(r *engine.Record) (err error) {
	if s.guarded {
		defer func() {
			if p := recover(); p != nil {
				err = &current.PanicError{Value: p, Stack: debug.Stack()}
			}
		}()
	}
	p := s.port
	p.isNull = r.Value == nil
	s.repairs.Take(nil) // of an earlier record, if it failed
	switch {
	case r.Key == nil:
		s.k.SetZero()
	case s.key.DecodeWith != nil && len(r.Headers) > 0:
		err = s.key.DecodeWith(r.Key, s.header, p.Key)
	default:
		err = s.key.Decode(r.Key, p.Key)
	}
	if err != nil {
		return fmt.Errorf("decode key: %w", err)
	}
	key, isNewKey := s.repairs.Take(r.Key)
	switch {
	case p.isNull && s.value.SetNull != nil:
		s.value.SetNull(p.Value)
	case p.isNull:
		s.v.SetZero()
	case s.value.DecodeWith != nil && len(r.Headers) > 0:
		err = s.value.DecodeWith(r.Value, s.header, p.Value)
	default:
		err = s.value.Decode(r.Value, p.Value)
	}
	if err != nil {
		return fmt.Errorf("decode value: %w", err)
	}
	s.repaired = nil
	if value, isNewValue := s.repairs.Take(r.Value); isNewKey || isNewValue {
		s.repaired = &current.Repaired{Key: key, Value: value}
	}
	return nil
}

// Row implements engine.Reader. It encodes the record again, because rows are looked up by the
// bytes of their keys. A producer may have encoded the same key differently.
func (s *Source) Row() (key, value []byte, err error) {
	if key, err = s.rowKey.Encode(s.keyBuf[:0], s.port.Key); err != nil {
		return nil, nil, fmt.Errorf("encode key: %w", err)
	}
	s.keyBuf = key
	if s.port.isNull || s.isDelete != nil && s.isDelete() {
		return key, nil, nil
	}
	if value, err = s.rowValue.Encode(s.valueBuf[:0], s.port.Value); err != nil {
		return nil, nil, fmt.Errorf("encode value: %w", err)
	}
	s.valueBuf = value
	return key, value, nil
}

// DecodeKey implements engine.Reader.
func (s *Source) DecodeKey(key []byte) (any, error) {
	k := reflect.New(s.k.Type())
	err := s.key.Decode(key, k.Interface())
	return k.Elem().Interface(), err
}

// Process implements engine.Reader.
func (s *Source) Process(r *engine.Rec) {
	r.Repaired = s.repaired
	for _, to := range s.receivers {
		deletes := to.Delete != nil && !r.NullKey
		switch {
		case r.Reentry != nil && !to.isStream: // a table has had the record
		case !s.port.isNull || to.TakesNull:
			if r.FollowsTombstone && deletes {
				to.Delete(r)
			}
			to.Take(r)
			if r.PrecedesTombstone && deletes {
				to.Delete(r)
			}
		case deletes && r.IsOldRow: // it went before the record that has overtaken it
		case deletes:
			to.Delete(r)
		case to.nulls != nil:
			to.nulls.Drop(r)
		}
	}
}
