package operator

import (
	"fmt"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
)

// Responder writes the answers of the right table.
type Responder[V any] struct {
	Topic string      // full name of the response topic
	Sink  *graph.Node // the node that writes Topic
	Value serde.Serde[V]

	AnswersEnds bool // for an inner join: see endHash

	headers   originHeaders
	task      *engine.Context
	count     int32
	continues bool
	row       []byte
	buf       []byte
}

// Open prepares the Responder for a task.
func (x *Responder[V]) Open(t *engine.Context) error {
	x.task, x.count, x.continues = t, t.Env().Partitions(x.Topic), t.Drops().Policy(x.Sink, "produce").Kind != graph.Stop
	if x.count <= 0 {
		return fmt.Errorf("sink %q: the number of partitions of topic %q is not known", x.Sink.Label(), x.Topic)
	}
	return nil
}

// encode returns the bytes of a row; nil if the row is null. done is false if the record has
// failed.
func (x *Responder[V]) encode(r *engine.Rec, v V) (b []byte, done bool) {
	x.task.Current().SetNode(x.Sink)
	err := recoverIf(x.continues, func() (err error) { b, err = x.Value.Encode(x.row[:0], v); return err })
	if err != nil {
		x.task.Drops().Fail("produce", x.Sink, r, fmt.Errorf("encode value for topic %q: %w", x.Topic, err))
		return nil, false
	}
	if b != nil {
		x.row = b
	}
	return b, true
}

// send answers a subscription with a row. A nil row means that there is none.
func (x *Responder[V]) send(r *engine.Rec, s Subscription, from origin, row []byte, at int64) {
	x.task.Current().SetNode(x.Sink)
	partition := s.partition
	if partition == -1 {
		partition = graph.Partition(s.key, x.count)
	}
	if partition < 0 || partition >= x.count {
		x.task.Drops().Fail("produce", x.Sink, r, fmt.Errorf(
			"answer a subscription from partition %d: topic %q has only %d partitions", partition, x.Topic, x.count))
		return
	}
	x.buf = appendResponse(x.buf[:0], s, row)
	headers := headersFor(r.Headers, true, true, Same{})
	if s.do == respond || s.do == respondIfExists {
		headers = x.headers.add(headers, from, s.hash)
	}
	x.task.Emit(x.Topic, partition, s.key, x.buf, at, headers)
}

// SubscriptionRows is the subscription store of a task.
type SubscriptionRows interface {
	state.Table[string, Subscription]
	EachWithTime(prefix []byte, yield func(Subscription, int64) bool)
}

// ReceiveSubscriptions returns the function that handles subscriptions. It stores or deletes the
// subscription, and answers with the row of the right table.
func ReceiveSubscriptions[K2 comparable, V2 any](
	t *engine.Context, storeNode, joinNode *graph.Node, rows SubscriptionRows, right Lookup[K2, V2], to *Responder[V2],
) SourceReceive[K2, Subscription] {
	noKeys, nulls, noRow := t.Drops().Of(storeNode, string(processor.NullKey)),
		t.Drops().Of(storeNode, string(processor.NullValue)),
		t.Drops().Misses(joinNode, string(processor.NoRow), "").Harmless()
	var (
		sub Subscription
		key []byte
		at  int64
	)
	step := func(Subscription, int64, bool) (Subscription, int64, bool) {
		return sub, at, sub.do == respond || sub.do == respondIfExists
	}
	keep := guarded(t, storeNode, func() { rows.Modify(string(key), step) })
	recordsIn := t.Drops().Node(storeNode).OwnRecordsIn()
	return func(r *engine.Rec, k K2, s Subscription, null bool) {
		*recordsIn++
		switch {
		case null:
			nulls.Drop(r)
			return
		case r.NullKey && s.do != respond:
			noKeys.Drop(r)
			return
		case !r.NullKey:
			sub, at = s, r.Time
			key = append(appendPrefix(key[:0], r.RawKey), s.key...)
			if !keep(r) {
				return
			}
		}
		from := origin{foreignKey{bytes: r.RawKey, has: !r.NullKey}.tag(), r.Time}
		if s.do == unsubscribe {
			if to.AnswersEnds {
				t.Current().SetNode(joinNode)
				if v, _, ok, _ := right(nil, k); ok { // else the last answer was a null, or there was none
					to.sendEnd(r, s, from, v)
				}
			}
			return
		}
		var row []byte
		ts := r.Time
		if !r.NullKey {
			t.Current().SetNode(joinNode)
			v, rowAt, ok, done := right(nil, k)
			if !ok && s.do != unsubscribeAndRespond {
				noRow.Miss(r)
			}
			switch {
			case ok:
				ts = max(ts, rowAt)
			case s.do == respondIfExists && done:
				return
			}
			if ok && s.do != unsubscribeAndRespond {
				if row, done = to.encode(r, v); !done {
					return
				}
			}
		}
		to.send(r, s, from, row, ts)
	}
}

// Republish returns the function that handles updates of the right table. It answers all
// subscriptions to the changed row.
func Republish[K2 comparable, V2 any](
	t *engine.Context, n *graph.Node, rows SubscriptionRows, foreign serde.Serde[K2], to *Responder[V2],
) engine.Receive[K2, Change[V2]] {
	var keyBuf, prefix []byte
	continues := t.Drops().Guarded(n)
	return OnlyNewest(t, n, func(r *engine.Rec, k K2, c Change[V2]) {
		t.Current().SetNode(n)
		err := recoverIf(continues, func() (err error) { keyBuf, err = foreign.Encode(keyBuf[:0], k); return err })
		if err != nil {
			t.Drops().Fail("process", n, r, fmt.Errorf("encode key to look for subscriptions: %w", err))
			return
		}
		prefix = appendPrefix(prefix[:0], keyBuf)
		var row []byte
		encoded, tag := !c.HasNew, foreignKey{bytes: keyBuf, has: true}.tag()
		headers := r.Headers
		r.Headers = withoutAgain(headers)
		rows.EachWithTime(prefix, func(s Subscription, at int64) bool {
			if !encoded {
				row, encoded = to.encode(r, c.New)
			}
			if encoded {
				to.send(r, s, origin{tag, at}, row, r.Time)
			}
			return encoded
		})
		r.Headers = headers
	})
}
