package migrate

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"

	"github.com/kolkstreams/kolk/internal/codec/shape"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
	"github.com/kolkstreams/kolk/serde"
)

// router finds the partitions that keys have in an input.
type router struct {
	graph.Placing
	in       *savepoint.Position
	from, to *text.Codec // of the given bytes, and of those that are hashed
	tail     int         // bytes of a window, which the input does not have
	isSame   bool        // the two codecs have the same bytes
}

// router returns the router for keys that a serde has encoded for a topic.
func (m *migration) router(in *savepoint.Position, key any, topic string) *router {
	r := &router{Placing: in.Input.Node.Placing(cmp.Or(m.Savepoint.Application, m.Application)), in: in}
	if key == nil {
		key = r.Own
	}
	r.to = text.NewCodec(m.ctx, r.Key, r.At)
	at := m.targetOf(topic)
	if at.Topic == r.At.Topic {
		at.JoinedWith = r.At.JoinedWith
	}
	for {
		r.from = text.NewCodec(text.ReadOnly(m.ctx), key, at)
		if r.from.Type() == r.to.Type() || span.TailOf(key) == 0 {
			break
		}
		r.tail, key = r.tail+span.TailOf(key), key.(shape.Wrapper).WrappedSerde()
	}
	hasSpellings := len(shape.In(key)) > 0 || shape.Normalizes(key)
	r.isSame = serde.Same(key, r.Key) && r.ByKey == nil && !reflect.ValueOf(key).MethodByName("Bind").IsValid() &&
		!(in.Input.Repartition && hasSpellings) // Repartitioned keeps the spelling of the producer
	return r
}

// targetOf returns the target with which a serde decodes the keys of a topic. kolk's own topics
// have another encoding for some schemas of a registry, unless they keep the bytes of a producer.
func (m *migration) targetOf(topic string) serde.Target {
	at := serde.Target{Topic: topic, Key: true, Use: serde.Owns}
	if t, ok := m.catalog.Topic(topic); ok { // the catalog has no changelogs
		at.Use = t.Key.Use()
	}
	return at
}

// route returns the new partition of a key that was in partition old. old is -1 for a new row.
func (r *router) route(key []byte, old int32) (int32, error) {
	if n, ok := r.trivial(old); ok {
		return n, nil
	}
	key, err := state.Cut(key, 0, r.tail)
	if err != nil {
		return 0, err
	}
	if r.isSame && !r.IsByValue {
		return r.check(r.hash(key), old)
	}
	decoded, err := r.from.Decode(key)
	if err != nil {
		return 0, err
	}
	return r.routeDecoded(decoded, old)
}

func (r *router) trivial(old int32) (int32, bool) {
	return max(old, 0), r.in.Partitions == 1 || old >= 0 && r.in.Was == r.in.Partitions && !r.in.IsRerouted
}

func (r *router) hash(key []byte) int {
	return int(r.Hash.Partition(key[:max(0, len(key)-span.TailOf(r.Key))], r.in.Partitions))
}

func (r *router) routeDecoded(key any, old int32) (int32, error) {
	switch {
	case r.IsByValue:
		return 0, errors.New("the partitioner of " + r.in.Topic + " may use the value")
	case reflect.TypeOf(key) != r.to.Type():
		return 0, fmt.Errorf("its key has the type %T, and those of %s have %v", key, r.in.Topic, r.to.Type())
	case r.ByKey != nil:
		p, err := call(r.ByKey, key, int(r.in.Partitions))
		if err != nil {
			return 0, err
		}
		return r.check(p.(int), old)
	}
	encoded, err := r.to.Encode(key)
	if err != nil {
		return 0, err
	}
	return r.check(r.hash(encoded), old)
}

// check makes sure that the new partition comes from the old one, and so has its clocks. With a
// hash, that also proves that the key gives the old partition.
func (r *router) check(p int, old int32) (int32, error) {
	switch {
	case p < 0 || p >= int(r.in.Partitions):
		return 0, fmt.Errorf("the function has chosen partition %d of %d", p, r.in.Partitions)
	case old >= 0 && int32(p)%r.in.Was != old:
		return 0, fmt.Errorf("it is in partition %d, but would go to %s/%d, which continues partition %d", old, r.in.Topic,
			p, int32(p)%r.in.Was)
	}
	return int32(p), nil
}
