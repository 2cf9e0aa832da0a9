//go:build scenarios

package deploys

import (
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/topology"
)

// mskExpressSettings are the topic settings that MSK Express publishes. None is about segments.
var mskExpressSettings = strings.Fields(`cleanup.policy compression.type delete.retention.ms max.compaction.lag.ms
	max.message.bytes message.timestamp.after.max.ms message.timestamp.before.max.ms message.timestamp.type
	min.compaction.lag.ms retention.bytes retention.ms`)

// ownSetting returns a setting of a topic, or "" if the topic inherits it.
func (w *world) ownSetting(topic, key string) string {
	described, err := w.Admin.DescribeTopicConfigs(w.T.Context(), topic)
	w.OK(err)
	w.OK(described[0].Err)
	for _, c := range described[0].Configs {
		if c.Key == key && c.Source == kmsg.ConfigSourceDynamicTopicConfig {
			return c.MaybeValue()
		}
	}
	return ""
}

func TestPreferredSettingsAreLeftOutOnlyWhereRefused(t *testing.T) {
	count := func(b *topology.Builder) {
		b.Stream(topic("in")).Repartition("again").GroupByKey().Count("totals", few).To(out)
	}
	pauseAndResume := func(w *world, segmentMS, segmentBytes, compactionLag string) {
		w.deploy(count)
		w.OK(w.running.App.Pause(w.T.Context(), "test"))
		w.send("in", "a=x")
		w.expect(counts{})
		w.OK(w.running.App.Resume(w.T.Context()))
		w.expect(counts{"a": 1})
		if got := w.ownSetting("app-control-topic", "segment.ms"); got != segmentMS {
			w.T.Errorf("segment.ms of the control topic is %q, want %q", got, segmentMS)
		}
		if got := w.ownSetting("app-again-repartition", "segment.bytes"); got != segmentBytes {
			w.T.Errorf("segment.bytes of the repartition topic is %q, want %q", got, segmentBytes)
		}
		if got := w.ownSetting("app-totals-changelog", "max.compaction.lag.ms"); got != compactionLag {
			w.T.Errorf("max.compaction.lag.ms of the changelog is %q, want %q", got, compactionLag)
		}
	}
	inWorld(t, "allowed", func(w *world) { pauseAndResume(w, "86400000", "52428800", "604800000") })
	inWorld(t, "one is refused", func(w *world) {
		w.RefuseTopicSettings(func(name, _ string) bool { return name == "max.compaction.lag.ms" })
		pauseAndResume(w, "86400000", "52428800", "")
	})
	inWorld(t, "refused", func(w *world) {
		w.LimitTopicSettings(mskExpressSettings...)
		pauseAndResume(w, "", "", "604800000")
	})
	inWorld(t, "set by the user", func(w *world) {
		w.LimitTopicSettings(mskExpressSettings...)
		c := w.Config("app")
		c.InternalTopics.Config["segment.ms"] = "86400000"
		top, err := builder(count).Build()
		w.OK(err)
		c.Kafka = append(c.Kafka, kgo.Dialer(w.Net.DialContext))
		app, err := kolk.New(top, c)
		w.OK(err)
		err = app.Pause(w.T.Context(), "test")
		refusal, ok := errors.AsType[*kolk.TopicError](err)
		if !ok || refusal.Topic != "app-control-topic" || !strings.Contains(refusal.Remedy, "segment.ms=86400000") {
			w.T.Errorf("got %v, want a refusal of the control topic", err)
		}
	})
}
