//go:build scenarios

package onelog

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

func TestEventTimePassesATopicWithAppendTime(t *testing.T) {
	valid := topology.JSONTopic[event]("valid")
	declare := func(b *topology.Builder) {
		b.Stream(in).To(valid)
		again := b.Stream(valid)
		again.To(other)
		finals(again.GroupByKey().Windowed(window.Tumbling(minute)).Count("n"))
	}
	namesTopics := kversion.Stable()
	namesTopics.SetMaxKeyVersion(kmsg.Produce.Int16(), 12)
	for name, declare := range map[string]job{"NewStrict": strict(declare), "NewUnordered": declare} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 1, func(w *world) {
				w.DefaultToAppendTime()
				w.Create("valid", 1, "message.timestamp.type", "LogAppendTime")
				w.send(in, event{ID: "ann"})
				w.Wait(minute)
				w.send(in, event{ID: "ann"}, event{ID: "ann"})
				w.Wait(3 * minute)
				w.send(in, event{ID: "ann"})
				w.start(kolk.Config{Kafka: []kgo.Opt{kgo.MaxVersions(namesTopics)}}, declare)
				w.Wait(20 * second)
				w.expect("ann="+w.at(0).Format(clock)+" 1", "ann="+w.at(minute).Format(clock)+" 2")
				for _, r := range w.Read("other") {
					if len(r.Headers) > 0 {
						w.T.Errorf("a result has the headers %v", r.Headers)
					}
				}
			})
		})
	}
}
