package topologytest

import (
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/topology"
)

// Input sends records to a topic. The first record has the start time of the driver. Each further
// one is 1 ms later than the record before, whatever topic that was sent to. SendAt and SendRecord
// can set another time.
type Input[K comparable, V any] struct {
	d     *Driver
	topic string
	ends  engine.TopicCodecs[K, V]
}

// Input returns an Input for a topic. The topology must read the topic.
//
// A topic that a pattern matches is created by the first call, with the partitions of the pattern
// unless the option Topic names it. The tasks then commit, and are opened again.
func (d *Driver) Input[K comparable, V any](topic topology.Topic[K, V]) *Input[K, V] {
	d.t.Helper()
	if !d.failed && !d.reads(topic.Name()) && !d.takeUp(topic.Name()) {
		d.fail("topologytest: the topology does not read topic %q", topic.Name())
	}
	return &Input[K, V]{d: d, topic: topic.Name(), ends: engine.TopicCodecsOf(topic)}
}

func (d *Driver) reads(topic string) bool {
	for _, g := range d.graph.Globals {
		if g.Topic == topic {
			return true
		}
	}
	return slices.Contains(d.graph.InputTopics(Application), topic)
}

// Send sends a record.
func (in *Input[K, V]) Send(key K, value V) {
	in.d.t.Helper()
	in.SendAt(time.UnixMilli(in.d.next), key, value)
}

// SendAt sends a record with the given event time.
func (in *Input[K, V]) SendAt(at time.Time, key K, value V) {
	in.d.t.Helper()
	in.SendRecord(processor.Record[K, V]{Key: key, Value: value, Time: at})
}

// SendNull sends a record with a null value.
func (in *Input[K, V]) SendNull(key K) {
	in.d.t.Helper()
	in.SendNullAt(time.UnixMilli(in.d.next), key)
}

// SendNullAt sends a record with a null value and the given event time.
func (in *Input[K, V]) SendNullAt(at time.Time, key K) {
	in.d.t.Helper()
	r := processor.Record[K, V]{Key: key, Time: at}
	in.send(r, func([]byte) ([]byte, error) { return nil, nil })
}

// SendRecord sends a record that may have headers, a null key and its own event time. If Time is
// zero, the record gets the same time as with Send.
func (in *Input[K, V]) SendRecord(r processor.Record[K, V]) {
	in.d.t.Helper()
	if r.Time.IsZero() {
		r.Time = time.UnixMilli(in.d.next)
	}
	in.send(r, func(dst []byte) ([]byte, error) { return in.ends.Value.Encode(dst, r.Value) })
}

func (in *Input[K, V]) send(r processor.Record[K, V], encode func([]byte) ([]byte, error)) {
	in.d.t.Helper()
	if in.d.failed {
		return
	}
	var key []byte
	var err error
	if !r.NullKey {
		if key, err = in.ends.Key.Encode(nil, r.Key); err != nil {
			in.d.fail("topologytest: topic %s: encode key %v: %v", in.topic, r.Key, err)
			return
		}
	}
	value, err := encode(nil)
	if err != nil {
		in.d.fail("topologytest: topic %s: encode value %v: %v", in.topic, r.Value, err)
		return
	}
	partition, n := int32(-1), in.d.partitions(in.topic)
	if key != nil {
		partition = engine.KeyHashOf(in.ends).Partition(key[:max(0, len(key)-in.ends.Tail)], n)
	}
	if f := in.ends.Partition; f != nil {
		if partition = int32(f(r.Key, r.Value, int(n))); partition < 0 || partition >= n {
			in.d.fail("topologytest: topic %s: PartitionedBy gives partition %d of %d", in.topic, partition, n)
			return
		}
	}
	in.d.send(in.topic, partition, key, value, r.Time.UnixMilli(), engine.HeadersOf(&r.Headers))
}

// SendBytes sends a record that is already encoded. Use it for records that cannot be decoded. nil
// means null.
func (in *Input[K, V]) SendBytes(key, value []byte) {
	in.d.t.Helper()
	if in.d.failed {
		return
	}
	partition := int32(-1)
	if key != nil {
		partition = engine.KeyHashOf(in.ends).Partition(key, in.d.partitions(in.topic))
	}
	in.d.send(in.topic, partition, key, value, in.d.next, nil)
}

// send writes a record to a topic and runs the tasks, now or in release. If partition is negative,
// it is chosen by key.
func (d *Driver) send(topic string, partition int32, key, value []byte, at int64, headers []engine.Header) {
	d.t.Helper()
	defer d.change()()
	l := d.log(topic)
	if partition < 0 && key != nil {
		partition = graph.Partition(key, int32(len(l.parts)))
	}
	e := newEntry(partition, key, value, at, headers, -1)
	d.next = at + 1
	if eventTime, isDeferred := d.timeToSortBy(topic, e); isDeferred {
		d.deferred.deferSend(topic, e, eventTime)
		return
	}
	d.release()
	d.write(topic, e)
	d.settle()
}

// write adds a record of the test to its topic.
func (d *Driver) write(topic string, e *entry) {
	e.input, e.sent = d.sends, true
	d.log(topic).add(e)
	d.sends++
	d.shown = d.sends
	d.fresh = true
}
