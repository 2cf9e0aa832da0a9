package manual

import (
	"fmt"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

var _ = func() *topology.Builder {
	b := topology.NewStrict(5 * time.Second) // the longest time from an event until it is in Kafka
	return b
}

func Example_eventTimeOrder() {
	statuses := topology.JSONTopic[string]("statuses")
	type event struct {
		Status string `json:"status"`
		At     int64  `json:"at"` // milliseconds since 1970; for text in RFC 3339, use a time.Time
	}
	events := topology.JSONTopic[event]("events").
		TimedBy(func(_ string, e event) time.Time { return time.UnixMilli(e.At) })

	b := topology.New()
	b.DefaultJSON()
	b.Stream(events).
		MapValues(func(e event) string { return e.Status }).
		ToTable("statuses", store.TTL(24*time.Hour)).
		To(statuses)

	d := topologytest.Must(b.Build())
	d.Input(events).Send("o1", event{"accepted", d.At(time.Second).UnixMilli()})
	d.Input(events).Send("o1", event{"placed", d.At(0).UnixMilli()}) // a second earlier
	fmt.Println(d.Output(statuses).Map())
	// Output:
	// map[o1:accepted]
}

var _ = func(config *kolk.Config) {
	config.CloseIdle = 5 * time.Minute
}

var _ = func() any {
	cities := topology.JSONTopic[string]("cities").LoadFirst()
	return cities
}
