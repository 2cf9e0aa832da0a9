package changelog

import (
	"cmp"
	"context"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
)

// controlSuffix ends the name of the topic through which operators reach all instances.
const controlSuffix = "-control-topic"

// droppedSuffix ends the name of the topic that keeps dropped records.
const droppedSuffix = "-dropped-topic"

// week is in milliseconds.
const week = 7 * 24 * 60 * 60 * 1000

// preferred returns the defaults that the state does not depend on. They are left out where a
// broker refuses them, as some hosted ones do.
func (s Spec) preferred() map[string]string {
	switch {
	case s.Kind == RepartitionTopic:
		return map[string]string{segmentBytes: "52428800"} // small, so that a purge frees whole segments soon
	case strings.HasSuffix(s.Name, controlSuffix):
		// Each start reads the topic, and only closed segments are compacted.
		return map[string]string{segmentMS: "86400000"}
	case strings.HasSuffix(s.Name, droppedSuffix):
		// Retention deletes whole segments, so a record stays until the last one of its segment expires.
		// Some hosted brokers refuse less than ten minutes.
		retention := cmp.Or(number(s.Overrides[retentionMS]), week)
		return map[string]string{segmentMS: strconv.FormatInt(min(max(retention/7, 600_000), week/7), 10)}
	case strings.HasSuffix(s.Name, "-changelog") && (s.Kind == KeyValue || s.Kind == Windowed):
		// Brokers compact only when enough is dirty, so an erased value could stay for good. They refuse
		// a maximum below the minimum, which Protect raises without limit for a versioned store.
		least := number(cmp.Or(s.Overrides[compactionLag], s.Common[compactionLag]))
		return map[string]string{maxCompactionLag: strconv.FormatInt(max(week, least), 10)}
	}
	return nil
}

// smallSegment is the segment.bytes of new compacted topics. Brokers never compact the newest
// segment, so with their default a tiny, busy store would replay up to 1 GiB. It is not part of
// Spec.Config, because an existing topic with other segments is as it should be.
const smallSegment = 100 << 20

const (
	maxMessageBytes  = "max.message.bytes"
	maxCompactionLag = "max.compaction.lag.ms"
)

// createSmall tries to create topics of one configuration with small segments, and returns those
// that are left. Any failure leaves them to the attempt without this setting.
func (e *ensurer) createSmall(ctx context.Context, w wanted, replicas int16, names []string) (left []string) {
	if !strings.Contains(w.config[cleanupPolicy], compact) || w.config[segmentBytes] != "" {
		return names
	}
	config := map[string]*string{}
	for key, value := range w.initial {
		config[key] = &value
	}
	// A dry run tells what the topics would inherit, without an ACL on the cluster.
	dry, err := e.adm.ValidateCreateTopics(ctx, w.Partitions, replicas, config, names[0])
	if err != nil || !suitsSmallSegments(dry[names[0]].Configs) {
		return names
	}
	config[segmentBytes] = new(strconv.Itoa(smallSegment))
	created, _ := e.adm.CreateTopics(ctx, w.Partitions, replicas, config, names...)
	for _, name := range names {
		if c, ok := created[name]; !ok || c.Err != nil {
			left = append(left, name)
		}
	}
	return left
}

// suitsSmallSegments reports whether smallSegment lowers the size, and has room for every batch.
// Brokers refuse a batch that is larger than a segment. If they report no settings, theirs stay.
func suitsSmallSegments(settings map[string]kadm.Config) bool {
	value := func(key string) int64 {
		c := settings[key]
		return number(c.MaybeValue())
	}
	return value(segmentBytes) > smallSegment && value(maxMessageBytes) <= smallSegment
}
