package main

import (
	"fmt"
	"strconv"
	"time"

	"github.com/kolkstreams/kolk/internal/testing/everystate"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// tapes lists the events of each key in the order in which they are processed, and counts them in
// windows. The value of an event is its time in ms. The latest release sorts neither input. Main gives
// the bids a sorting topic, and sorts the claims in their repartition topic.
func tapes(app string) *topology.Builder {
	b := map[string]*topology.Builder{
		"New":       topology.New(),
		"Ordered":   everystate.Ordered(2 * time.Second),
		"NewStrict": topology.NewStrict(2 * time.Second),
	}[*tapesBuilder]
	topic := func(name string) topology.Topic[string, string] {
		return topology.NewTopic(app+"."+name, serde.String(), serde.String())
	}
	timeOf := func(_, value string) time.Time {
		ms, _ := strconv.ParseInt(value, 10, 64)
		return time.UnixMilli(ms)
	}
	list := func(name string, events topology.Stream[string, string]) {
		byKey := events.GroupByKey()
		byKey.Reduce(name, store.FiniteKeys(100), func(tape, v string) string { return tape + " " + v }).Stream().
			SelectKey(func(key, _ string) string { return name + "/" + key }).To(topic("out"))
		byKey.Windowed(window.Tumbling(10 * time.Second).Grace(5 * time.Minute)).Count(name + "-counts").Stream().
			ByKey(func(k window.Key[string], n int64) string { return fmt.Sprint(k.Start().Unix(), " ", n) }).
			SelectKey(func(key, _ string) string { return name + "-counts/" + key }).To(topic("out"))
	}
	list("bids", b.Stream(topic("bids").TimedBy(timeOf)))
	list("claims", b.Stream(topic("claims").TimedBy(timeOf)).Repartition("claims"))
	return b
}
