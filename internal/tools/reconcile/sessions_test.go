//go:build scenarios

package reconcile

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/tools/diff"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

func TestOnlySessionsShareTheirStarts(t *testing.T) {
	to := func(name string, key serde.Serde[window.Key[string]]) topology.Topic[window.Key[string], int64] {
		return topology.NewTopic(name, key, serde.Int64())
	}
	b, hour := topology.NewUnordered(), window.Tumbling(time.Hour)
	groups := b.Stream(words).GroupByKey()
	hours, visits := groups.Windowed(hour).Count("h"), groups.Sessions(window.Sessions(time.Minute)).Count("v")
	hours.To(to("hours", window.KeySerde(serde.String(), hour)))
	hours.To(to("json-hours", window.JSONKeySerde[string]()))
	visits.To(to("visits", window.SessionKeySerde(serde.String())))
	visits.To(to("json-visits", window.JSONKeySerde[string]()))
	w, g := witnessOf(t, b), new(group)
	g.places[got] = 2
	excuses := map[string]string{"hours": scattered.say(), "json-hours": scattered.say(), "visits": "", "json-visits": ""}
	for topic, excuse := range excuses {
		f := fileJob{job: &job{facts: w.facts}, t: &target{Shape: ShapeOf(w.graph, topic)}}
		if found := f.excuse(w.view, g, diff.Row{Want: []byte("1"), Got: []byte("2")}); found != excuse {
			t.Errorf("%s: the excuse is %q, want %q", topic, found, excuse)
		}
	}
}
