package operator

import (
	"fmt"
	"runtime/debug"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
)

// A foreign-key join sends records through two topics:
//
//  1. A left row that changes sends a subscription to the partition of its foreign key.
//  2. The task of that partition stores the subscription. It answers at once, and again at each
//     change of the right row. The answers go to the partition of the left row.
//  3. The left task joins the answer with the left row. The answer has the hash of the left row
//     that subscribed. If the hash differs from that of the present row, the answer is stale.
//
// A stale answer is dropped, because the newer subscription normally gets an answer of its own. An
// inner join has one exception. As in Kafka Streams, a subscription whose foreign key did not
// change is not answered if the right row does not exist. For example:
//
//  1. The left row a refers to x, and the join has a result for a.
//  2. The right row x is deleted, and a null is sent to a.
//  3. Before the null arrives, a changes, but still refers to x. Its new subscription gets no
//     answer.
//  4. The null arrives. It is stale, but without it the result for a would stay for ever.
//
// So after a stale null the left side subscribes again, with an instruction that is always
// answered. The answer has the time of the row, so the left side holds that time until then.
//
// foreign_stale.go has the cases in which the hash does not decide. By those, the null of the
// example is stale only if it does not say where it comes from, as one of Kafka Streams.
// foreign_resolve.go has the third step.

// SubscriptionOptions describes how the left table of a foreign-key join subscribes.
type SubscriptionOptions[K comparable, V any, K2 comparable] struct {
	Topic        string      // full name of the registration topic
	Sink         *graph.Node // the node that writes Topic
	Key          serde.Serde[K]
	ForeignSerde serde.Serde[K2]
	Hash         Digest[K, V]
	// Partition returns the partition, out of n, in which the right table has a key. It is nil if
	// the table is partitioned by the hash of the key. The hash leaves out the last Tail bytes of
	// an encoded key, which are its window.
	Partition  func(key K2, n int) int
	Tail       int
	Place      *Placer               // replaces both, unless it is nil
	ForeignKey func(K, V) (K2, bool) // returns the row's foreign key; false if it has none
	IsLeftJoin bool                  // left join: rows without a partner have a result
	// MayForgetRows reports that a row may have a result although its update has no old value.
	MayForgetRows bool
}

// Digest computes the hash of a row's value.
type Digest[K comparable, V any] struct {
	// Rows returns the value's bytes as they are stored. They may differ from what Value encodes
	// now, if an older version of the program wrote them. Rows is nil if the table is not stored.
	Rows state.Encoder[K]
	// Value encodes the value if Rows is nil or does not have the row.
	Value serde.Serde[V]
	buf   []byte
}

func (d *Digest[K, V]) sum(k K, v V) (hash128, error) {
	if d.Rows != nil {
		if b, ok := d.Rows.Encoded(k); ok {
			return murmur3(b), nil
		}
	}
	b, err := d.Value.Encode(d.buf[:0], v)
	if err != nil {
		return hash128{}, fmt.Errorf("encode the row for its hash: %w", err)
	}
	d.buf = b[:0]
	return murmur3(b), nil
}

// recoverIf calls f, which runs user code such as a serde. If enabled is true, recoverIf returns a
// panic of f as an error.
func recoverIf(enabled bool, f func() error) (err error) {
	if enabled {
		defer func() {
			if p := recover(); p != nil {
				err = &current.PanicError{Value: p, Stack: debug.Stack()}
			}
		}()
	}
	return f()
}

// foreignKey is the encoded foreign key of a row. has is false if the row has none.
type foreignKey struct {
	bytes     []byte
	has       bool
	partition int32
}

// Subscriber sends the subscriptions of a left table's rows.
type Subscriber[K comparable, V any, K2 comparable] struct {
	SubscriptionOptions[K, V, K2]
	Hold                 func(at int64) // gets the time of each Resubscribe
	placed               K2             // the key that Place is asked for
	task                 *engine.Context
	node                 *graph.Node
	count                int32
	continues            bool          // the task continues after a record that cannot be written
	nullKeys             *drops.Misses // counts rows without a foreign key
	extract              func(*engine.Rec, K, V) (Row[K2], bool)
	key                  []byte
	value                []byte
	newKeyBuf, oldKeyBuf []byte // buffers for foreign keys
}

// NewSubscriber returns the Subscriber of a task.
func NewSubscriber[K comparable, V any, K2 comparable](
	t *engine.Context, n *graph.Node, x SubscriptionOptions[K, V, K2],
) (*Subscriber[K, V, K2], error) {
	s := &Subscriber[K, V, K2]{SubscriptionOptions: x, task: t, node: n, count: t.Env().Partitions(x.Topic),
		continues: t.Drops().Policy(x.Sink, "produce").Kind != graph.Stop,
		nullKeys:  t.Drops().Misses(n, string(processor.NullKey), "").Harmless()}
	if !x.IsLeftJoin {
		s.nullKeys = t.Drops().Misses(n, string(processor.NullKey), string(processor.NullKey)).Harmless()
	}
	if s.count <= 0 {
		return nil, fmt.Errorf("sink %q: the number of partitions of topic %q is not known", x.Sink.Label(), x.Topic)
	}
	s.extract = callKey(t, n, x.ForeignKey)
	return s, nil
}

// Receive handles an update of the left table. Updates must have their old values.
func (s *Subscriber[K, V, K2]) Receive(r *engine.Rec, k K, c Change[V]) {
	erases := r.Erasure != nil && s.task.Stores().Edits().MayTell(r.Erasure, s.node)
	mayHaveOtherResult := s.MayForgetRows || erases
	if !c.HasOld && !c.HasNew && !mayHaveOtherResult {
		return // there was no row before either
	}
	var oldKey, newKey foreignKey
	done, known := true, true
	if c.HasNew {
		newKey, done = s.newForeignKey(r, k, c.New)
	}
	if c.HasOld {
		oldKey, known = s.oldForeignKey(r, k, c.Old)
	}
	headers := r.Headers
	r.Headers = withoutAgain(headers)
	s.subscribe(r, k, c, oldKey, newKey, !done, known && !mayHaveOtherResult)
	r.Headers = headers
}

// Resubscribe subscribes once more for a row, with an instruction that is always answered. If the
// row does not exist or has no foreign key, there is nothing to subscribe to, and gone is true.
func (s *Subscriber[K, V, K2]) Resubscribe(r *engine.Rec, k K, row Row[V]) (gone bool) {
	if !row.Exists {
		return true
	}
	key, done := s.oldForeignKey(r, k, row.Value)
	if !done || !key.has {
		return done
	}
	if sub, ok := s.subscription(r, k, row); ok {
		headers := r.Headers
		r.Headers = withAgain(headers, sub.hash)
		s.send(r, key, sub, respond)
		r.Headers = headers
		s.Hold(r.Time)
	}
	return false
}

// newForeignKey returns the foreign key of a new value. done is false if the record has failed.
func (s *Subscriber[K, V, K2]) newForeignKey(r *engine.Rec, k K, v V) (f foreignKey, done bool) {
	key, done := s.extract(r, k, v)
	if !done || !key.Exists {
		return f, done
	}
	s.task.Current().SetNode(s.Sink)
	if err := recoverIf(s.continues, func() (err error) {
		f, err = s.encode(key.Value, &s.newKeyBuf)
		return err
	}); err != nil {
		s.task.Drops().Fail("produce", s.Sink, r, err)
		return f, false
	}
	return f, true
}

func (s *Subscriber[K, V, K2]) encode(key K2, buf *[]byte) (f foreignKey, err error) {
	b, err := s.ForeignSerde.Encode((*buf)[:0], key)
	if err != nil {
		return f, fmt.Errorf("encode foreign key for topic %q: %w", s.Topic, err)
	}
	if b == nil {
		return f, nil
	}
	*buf = b
	f = foreignKey{bytes: b, has: true}
	if s.Place != nil {
		s.placed = key
		f.partition, err = s.Place.Partition(&s.placed, s.count)
		return f, err
	}
	if s.Partition == nil {
		f.partition = graph.Partition(b[:max(0, len(b)-s.Tail)], s.count)
		return f, nil
	}
	p := s.Partition(key, int(s.count))
	if p < 0 || p >= int(s.count) {
		return foreignKey{}, fmt.Errorf("PartitionedByKey of the right table's topic "+
			"chose partition %d for a foreign key; the topic has partitions 0 to %d", p, s.count-1)
	}
	f.partition = int32(p)
	return f, nil
}

// oldForeignKey returns the foreign key of an old value. If the user's code fails here, it has
// already failed for the record that brought the value, and there is no subscription to end. So the
// present record does not fail too if the policy lets the task continue.
func (s *Subscriber[K, V, K2]) oldForeignKey(r *engine.Rec, k K, v V) (f foreignKey, done bool) {
	s.task.Current().SetNode(s.node)
	continues := s.task.Drops().Guarded(s.node)
	err := recoverIf(continues, func() (err error) {
		if key, ok := s.ForeignKey(k, v); ok {
			return recoverIf(s.continues, func() error { f, err = s.encode(key, &s.oldKeyBuf); return err })
		}
		return nil
	})
	if err != nil && !continues && !s.continues {
		s.task.Drops().Fail("produce", s.Sink, r, err)
	}
	return f, err == nil
}

// subscription returns the subscription of a row, without its instruction. ok is false if the
// record has failed.
func (s *Subscriber[K, V, K2]) subscription(r *engine.Rec, k K, row Row[V]) (sub Subscription, ok bool) {
	s.task.Current().SetNode(s.Sink)
	err := recoverIf(s.continues, func() (err error) {
		b, err := s.Key.Encode(s.key[:0], k)
		if err != nil {
			return fmt.Errorf("encode key for topic %q: %w", s.Topic, err)
		}
		s.key, sub.key, sub.partition = b, b, s.task.Partition
		if sub.hasHash = row.Exists; row.Exists {
			sub.hash, err = s.Hash.sum(k, row.Value)
		}
		return err
	})
	if err != nil {
		s.task.Drops().Fail("produce", s.Sink, r, err)
	}
	return sub, err == nil
}

// subscribe sends the subscriptions that follow from the change of a row. known is false if the row
// may have a result that oldKey does not show: the old foreign key could not be determined, or see
// MayForgetRows and engine.Rec.Erasure.
func (s *Subscriber[K, V, K2]) subscribe(
	r *engine.Rec, k K, c Change[V], oldKey, newKey foreignKey, failed, known bool,
) {
	sub, ok := s.subscription(r, k, Row[V]{c.New, c.HasNew})
	if !ok {
		return
	}
	same := oldKey.has && newKey.has && string(oldKey.bytes) == string(newKey.bytes)
	if !failed && c.HasNew && !newKey.has {
		s.nullKeys.Miss(r)
	}
	switch {
	case failed:
		// The new foreign key is unknown, so the row has no subscription until it changes again.
		// Its last result stays.
		if oldKey.has {
			s.send(r, oldKey, sub, unsubscribe)
		}
	case s.IsLeftJoin || !known:
		if oldKey.has && !same {
			s.send(r, oldKey, sub, unsubscribe)
		}
		s.send(r, newKey, sub, respond)
	case !newKey.has:
		if oldKey.has {
			s.send(r, oldKey, sub, unsubscribeAndRespond)
		}
	case oldKey.has && !same:
		s.send(r, oldKey, sub, unsubscribe)
		s.send(r, newKey, sub, respond)
	default:
		s.send(r, newKey, sub, respondIfExists)
	}
}

// send writes one subscription. A row without a foreign key may subscribe at any partition: it only
// needs the answer that there is no partner.
func (s *Subscriber[K, V, K2]) send(r *engine.Rec, at foreignKey, sub Subscription, do instruction) {
	sub.do = do
	s.value = sub.append(s.value[:0])
	partition := int32(-1)
	if at.has {
		partition = at.partition
	}
	s.task.Emit(s.Topic, partition, at.bytes, s.value, r.Time, headersFor(r.Headers, true, true, Same{}))
}
