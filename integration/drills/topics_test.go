//go:build drills

package drills

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/integration/kafka"
)

func days(n int64) string { return fmt.Sprint(n * (24 * time.Hour).Milliseconds()) }

// cut deletes the old records of a topic, which must be in several partitions.
func (d *drill) cut(name string, isOld func(*kgo.Record) bool) {
	topic, before := d.topic(name), d.records(name)
	starts := make(map[int32]kadm.Offset)
	for _, r := range before {
		if isOld(r) {
			starts[r.Partition] = kadm.Offset{Topic: topic, Partition: r.Partition, At: r.Offset + 1}
		}
	}
	deleted, err := d.adm.DeleteRecords(d.Context(), kadm.Offsets{topic: starts})
	d.ok(errors.Join(err, deleted.Error()))
	after := d.records(name)
	d.ok(unless(len(starts) > 1 && !slices.ContainsFunc(after, isOld), "the broker has not cut %s", topic))
	d.Logf("%s keeps %d of %d records", topic, len(after), len(before))
}

// configure returns when the broker has the settings of a topic.
func (d *drill) configure(name string, settings map[string]string) {
	var changes []kadm.AlterConfig
	for key, value := range settings {
		changes = append(changes, kadm.AlterConfig{Name: key, Value: &value})
	}
	altered, err := d.adm.AlterTopicConfigs(d.Context(), changes, d.topic(name))
	d.ok(err)
	d.ok(altered[0].Err)
	d.until(func() error {
		described, err := d.adm.DescribeTopicConfigs(d.Context(), d.topic(name))
		d.ok(err)
		for _, c := range described[0].Configs {
			if want, isSet := settings[c.Key]; isSet && c.MaybeValue() != want {
				return fmt.Errorf("%s has %s=%s, want %s", name, c.Key, c.MaybeValue(), want)
			}
		}
		return described[0].Err
	})
}

// records returns what a topic has now.
func (d *drill) records(name string) (all []*kgo.Record) {
	d.ok(kafka.ReadAll(d.Context(), d.cluster.Seeds(), d.topic(name), func(r *kgo.Record) error {
		all = append(all, r)
		return nil
	}))
	return all
}

// newProducer has Java's partitioner, and the partition counts of this moment.
func (d *drill) newProducer() *kgo.Client {
	return d.cluster.Client(d, kgo.ProducerLinger(0), kgo.MetadataMinAge(100*time.Millisecond))
}
