//go:build drills

package drills

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/integration/kafka"
)

// age lets the broker do to the topics what it does within weeks.
func (s *story) age() {
	s.cut("invoices", func(r *kgo.Record) time.Time { return r.Timestamp })
	s.cut("usage", func(r *kgo.Record) time.Time { return s.decode(r).At })
	var retained []string
	for _, r := range s.records("usage") {
		retained = append(retained, s.decode(r).ID)
	}
	s.books.retainOnly(retained)

	s.compactPrices()
	s.books.completeFrom = minute(s.traffic.next)
	// From now on the operator follows the checklist.
	s.configure("prices", map[string]string{"min.compaction.lag.ms": days(30), "segment.ms": days(7)})
	s.configure("usage", map[string]string{"retention.ms": days(30)})
}

func days(n int64) string { return fmt.Sprint(n * (24 * time.Hour).Milliseconds()) }

// cut deletes the oldest records of a topic. As after retention, each partition is cut at another
// time, between 1:10 and 2:10.
func (s *story) cut(name string, timeOf func(*kgo.Record) time.Time) {
	topic, before := s.topic(name), s.records(name)
	isOld := func(r *kgo.Record) bool { return timeOf(r).Before(minute(70 + 20*int(r.Partition))) }
	starts := make(map[int32]kadm.Offset)
	for _, r := range before {
		if isOld(r) {
			starts[r.Partition] = kadm.Offset{Topic: topic, Partition: r.Partition, At: r.Offset + 1}
		}
	}
	deleted, err := s.adm.DeleteRecords(s.Context(), kadm.Offsets{topic: starts})
	s.ok(errors.Join(err, deleted.Error()))
	after := s.records(name)
	s.ok(unless(len(starts) > 1 && !slices.ContainsFunc(after, isOld), "the broker has not cut %s", topic))
	s.Logf("%s keeps %d of %d records", topic, len(after), len(before))
}

// compactPrices gives each customer a new price, and waits until the broker has removed all others.
func (s *story) compactPrices() {
	ends, err := s.adm.ListEndOffsets(s.Context(), s.topic("prices"))
	s.ok(errors.Join(err, ends.Error()))
	isOld := func(r *kgo.Record) bool { return r.Offset < ends[r.Topic][r.Partition].Offset }
	s.configure("prices", map[string]string{"segment.ms": "1", "min.cleanable.dirty.ratio": "0.0"})
	s.until(func() error {
		// The cleaner leaves out the newest segment, and only a record closes that.
		s.ok(s.traffic.setAllPrices(s.Context(), 12))
		return unless(!slices.ContainsFunc(s.records("prices"), isOld), "the broker has not compacted the prices")
	})
}

// configure returns when the broker has the settings of a topic.
func (s *story) configure(name string, settings map[string]string) {
	var changes []kadm.AlterConfig
	for key, value := range settings {
		changes = append(changes, kadm.AlterConfig{Name: key, Value: &value})
	}
	altered, err := s.adm.AlterTopicConfigs(s.Context(), changes, s.topic(name))
	s.ok(err)
	s.ok(altered[0].Err)
	s.until(func() error {
		described, err := s.adm.DescribeTopicConfigs(s.Context(), s.topic(name))
		s.ok(err)
		for _, c := range described[0].Configs {
			if want, isSet := settings[c.Key]; isSet && c.MaybeValue() != want {
				return fmt.Errorf("%s has %s=%s, want %s", name, c.Key, c.MaybeValue(), want)
			}
		}
		return described[0].Err
	})
}

// records returns what a topic has now.
func (s *story) records(name string) (all []*kgo.Record) {
	s.ok(kafka.ReadAll(s.Context(), s.cluster.Seeds(), s.topic(name), func(r *kgo.Record) error {
		all = append(all, r)
		return nil
	}))
	return all
}

// sentReading is the value of a record of usage.
type sentReading struct {
	ID string
	At time.Time
}

func (s *story) decode(r *kgo.Record) (v sentReading) {
	s.ok(json.Unmarshal(r.Value, &v))
	return v
}
