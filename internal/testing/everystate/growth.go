package everystate

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// This file has an input whose results are the same with 1, 2, 4 and 8 partitions. Before each
// event, "ticks" bring the clocks of all partitions to its time.

// Inputs are the topics that the application reads, without its name.
var Inputs = []string{"events", "prices", "rates", "owners", "shops", "names"}

// spread returns one key for each of eight partitions.
func spread(prefix string) []string {
	keys, partitioner := make([]string, 8), kgo.StickyKeyPartitioner(nil).ForTopic("")
	for i := 0; slices.Contains(keys, ""); i++ {
		key := fmt.Sprint(prefix, i)
		keys[partitioner.Partition(&kgo.Record{Key: []byte(key)}, len(keys))] = key
	}
	return keys
}

// Spread returns the records of a step. Those of step -1 are the global table.
func (d *Driver) Spread(step int) (out []*kgo.Record) {
	keys, ticks, random := spread("k"), spread("tick"), rand.New(rand.NewPCG(2, uint64(step)))
	add := func(topic, key, value string, second int) {
		out = append(out, &kgo.Record{Topic: d.App + "." + topic, Key: []byte(key), Value: []byte(value),
			Timestamp: epoch.Add(time.Duration(step/2*60+second) * time.Second)})
	}
	tick := func(second int) {
		for _, key := range ticks {
			add("events", key, "a", second)
		}
	}
	for i, key := range keys {
		switch {
		case step < 0:
			add("names", key, "n"+key, 0)
		case step == Half && i%2 == 0: // responds to subscriptions from before the savepoint
			add("shops", key, "s4", -6)
		case step == Steps-1 || step > 1 && (i+step/2)%2 == 0:
		case step%2 == 0:
			for _, topic := range []string{"prices", "rates", "shops"} {
				add(topic, key, fmt.Sprint(topic[:1], step), -6)
			}
		default:
			add("owners", key, keys[(i+step)%len(keys)], -6)
		}
		if step > 1 && step%2 == 1 {
			add("events", key, "b-late", -50)
		}
	}
	for second := 6; second < 60 && step%2 == 1; second += 12 {
		tick(second)
		for _, key := range keys {
			if n := random.IntN(4); n < 3 {
				add("events", key, fmt.Sprintf("%c%d", 'a'+n, step/2*60+second), second)
			}
		}
	}
	if step == Steps-1 {
		tick(24*3600 - 60)
	}
	return out
}

// Produce sends records to the partitions that the topics have now.
func (d *Driver) Produce(records []*kgo.Record) {
	client := d.connect(kgo.UnknownTopicRetries(-1))
	defer client.Close()
	d.ok(client.ProduceSync(d.ctx, records...).FirstErr())
}

// ProcessSpread is Process for the records of Spread.
func (d *Driver) ProcessSpread(first, end int) {
	d.t.Helper()
	for step := first; step < end; step++ {
		d.Produce(d.Spread(step))
		d.Settle()
	}
}

// SpreadOutput is Output without the results that depend on which keys share a partition.
func (d *Driver) SpreadOutput() []string {
	return slices.DeleteFunc(d.Output(), func(line string) bool {
		return strings.Contains(line, "tick") || strings.HasPrefix(line, "dedup ")
	})
}

// Records returns the committed records of a topic.
func (d *Driver) Records(topic string) []*kgo.Record {
	records, _ := d.read(topic)
	return records
}

// Recreate makes empty topics of the user, in place of those that exist.
func (d *Driver) Recreate(partitions int32, names ...string) {
	for _, name := range names {
		topic, policy := d.App+"."+name, "compact"
		if name == "events" || name == "out" {
			policy = "delete"
		}
		if _, err := d.admin.DeleteTopic(d.ctx, topic); !errors.Is(err, kerr.UnknownTopicOrPartition) {
			d.ok(err)
		}
		d.awaitPartitions(topic, 0)
		_, err := d.admin.CreateTopic(d.ctx, partitions, -1,
			map[string]*string{"cleanup.policy": &policy, "retention.ms": new("-1")}, topic)
		d.ok(err)
		d.awaitPartitions(topic, int(partitions))
	}
}

// Grow adds partitions to topics of the user.
func (d *Driver) Grow(partitions int, names ...string) {
	for _, name := range names {
		got, err := d.admin.UpdatePartitions(d.ctx, partitions, d.App+"."+name)
		d.ok(errors.Join(err, got.Error()))
		d.awaitPartitions(d.App+"."+name, partitions)
	}
}

func (d *Driver) awaitPartitions(topic string, n int) {
	d.Until("the brokers know of "+topic, func() bool { return len(d.topics()[topic].Partitions) == n })
}
