package topology_test

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/keycheck"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// placed sends records of a topic with 4 partitions through the task of partition 1. It returns
// what the task found out about their keys.
func placed[K comparable](t *testing.T, topic topology.Topic[K, string], keys ...K) keycheck.PartitionCheck {
	t.Helper()
	w := run(t, func(b *topology.Builder) { b.Table("rows", topic, few).Store() }, func(w *world) {
		w.counts["in"], w.partition = 4, 1
	})
	ends := engine.TopicCodecsOf(topic)
	for i, k := range keys {
		key, err := ends.Key.Encode(nil, k)
		if err != nil {
			t.Fatal(err)
		}
		value := []byte("v")
		if i == 0 {
			value = nil
		}
		if err := w.give(emitted{topic: "in", key: key, value: value, at: int64(i)}); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.give(emitted{topic: "in", value: []byte("no key"), at: 9}); err != nil {
		t.Fatal(err)
	}
	all := w.tasks[0].Readers().PartitionChecks()
	if len(all) != 1 {
		t.Fatalf("%d inputs are checked", len(all))
	}
	return all[0]
}

// The partitions of keys are compared with the topic's partitioner. Null keys are left out, and so
// are null values that the partitioner cannot get.
func TestPartitionCheck(t *testing.T) {
	plain := topology.NewTopic("in", serde.Int64(), serde.String())
	if p := placed(t, plain, 0, 1, 2, 3, 4, 5, 6, 7); p.Sampled != 8 || p.Misplaced == 0 || p.Misplaced == 8 ||
		p.HasPartitioner {
		t.Errorf("by hash: %+v", p)
	}
	modulo := plain.PartitionedBy(func(k int64, v string, n int) int {
		if v != "v" || n != 4 {
			t.Errorf("asked about %q of %d", v, n)
		}
		return int(k) % n
	})
	if p := placed(t, modulo, 1, 5, 9, 14); p.Sampled != 3 || p.Misplaced != 1 ||
		p.Example != (keycheck.Misplaced{Partition: 1, Expected: 2, Offset: 3, Key: "14"}) || !p.HasPartitioner {
		t.Errorf("by a partitioner of its own: %+v", p)
	}
	byKey := plain.PartitionedByKey(func(k int64, n int) int { return int(k) % n })
	if p := placed(t, byKey, 1, 5, 9, 14); p.Sampled != 3 || p.Misplaced != 1 {
		t.Errorf("by the key: %+v", p)
	}
	if p := placed(t, plain.PartitionedBy(nil), 0, 1); p.Sampled != 2 || p.HasPartitioner {
		t.Errorf("by none: %+v", p)
	}
	// A partitioner that panics must not fail records that are only read.
	if p := placed(t, plain.PartitionedBy(func(int64, string, int) int { panic("no") }), 1, 2, 3); p.Sampled != 0 {
		t.Errorf("by one that panics: %+v", p)
	}
	// The window of a key does not affect its partition.
	ten := window.Tumbling(10 * time.Second)
	windowed := topology.NewTopic("in", window.KeySerde(serde.String(), ten), serde.String())
	var keys []window.Key[string]
	for at := range int64(6) {
		keys = append(keys, window.Of("k", time.UnixMilli(10_000*at), time.UnixMilli(10_000*(at+1))))
	}
	if p := placed(t, windowed, keys...); p.Sampled != 6 || p.Misplaced != 0 && p.Misplaced != 6 {
		t.Errorf("windows of one key are in several partitions: %+v", p)
	}
}
