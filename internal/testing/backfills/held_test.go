//go:build scenarios

package backfills

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// The old build computes a wrong fee. That of the second order is still held at the backfill.
func TestBackfillRefusesWhileAWrongRecordIsHeld(t *testing.T) {
	type stream = topology.Stream[string, int]
	for name, hold := range map[string]func(build, stream) stream{
		"join": func(b build, fees stream) stream {
			return fees.Join("delivered", b.Stream(topology.JSONTopic[int]("deliveries")), window.Following(time.Hour),
				func(fee, _ int) int { return fee })
		},
		"InOrder": func(_ build, fees stream) stream { return fees.InOrder("sorted", 30*time.Minute) },
	} {
		inWorld(t, name, func(b build) {
			percent := map[bool]int{true: 10, false: 15}[b.isOld]
			fees := b.Stream(topology.JSONTopic[int]("orders")).MapValues(func(cents int) int { return cents * percent / 100 })
			hold(b, fees).GroupByKey().Reduce("owed", few, func(sum, fee int) int { return sum + fee })
		}, func(w *world) {
			w.Create("orders", 1)
			w.Create("deliveries", 1)
			send := func(minute time.Duration, key string, topics ...string) {
				for _, topic := range topics {
					w.SendAtOnce(&kgo.Record{Topic: topic, Key: []byte(key), Value: []byte("1000"),
						Timestamp: w.now.Add(minute * time.Minute)})
				}
				w.Wait(5 * time.Second)
			}
			w.deploy(true)
			send(0, "first", "orders", "deliveries")
			send(40, "second", "orders")
			w.deploy(false)
			w.exits(verbs.Negative, execute+"owed", "holds other records than the recomputation", "backfill --all")
			send(50, "second", "deliveries")
			send(200, "third", "orders", "deliveries")
			w.exits(0, execute+"owed", "owed 0 2 0")
		})
	}
}
