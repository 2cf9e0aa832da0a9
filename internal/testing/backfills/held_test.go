//go:build scenarios

package backfills

import (
	"cmp"
	"slices"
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

// The old build has dropped the second order, so it still holds the first.
func TestAllSendsWhatOnlyTheRecomputationHasReleased(t *testing.T) {
	for _, policy := range []string{"delete", "compact"} {
		inWorld(t, policy, func(b build) {
			b.Stream(topology.JSONTopic[int]("orders")).
				Filter(func(key string, _ int) bool { return !b.isOld || key != "second" }).
				InOrder("sorted", 30*time.Minute).To(topology.JSONTopic[int]("sorted"))
		}, func(w *world) {
			w.Create("orders", 1)
			w.Create("sorted", 1, "cleanup.policy", policy)
			send := func(minute time.Duration, key string) {
				w.SendAtOnce(&kgo.Record{Topic: "orders", Key: []byte(key), Value: []byte("1"),
					Timestamp: w.now.Add(minute * time.Minute)})
				w.Wait(5 * time.Second)
			}
			w.deploy(true)
			send(0, "first")
			send(40, "second")
			w.deploy(false)
			w.exits(verbs.Negative, w.all(""), "after newer records")
			if policy == "compact" { // no past event is sent there, so the first order would be lost
				w.exits(verbs.Negative, w.all("--send-past sorted"), "after newer records")
				return
			}
			w.repair("--send-past sorted")
			send(200, "third")
			var keys []string
			for _, r := range w.Read("sorted") {
				keys = append(keys, string(r.Key))
			}
			if want := []string{"first", "second"}; !slices.Equal(keys, want) {
				w.T.Errorf("the output has %v, want %v", keys, want)
			}
		})
	}
}

// The old build has stored a wrong price. The next order would make the total wrong again.
func TestBackfillRefusesWhileAJoinedTableIsWrong(t *testing.T) {
	inWorld(t, "prices", func(b build) {
		percent := map[bool]int{true: 10, false: 15}[b.isOld]
		prices := b.Stream(topology.JSONTopic[int]("prices")).MapValues(func(cents int) int { return cents * percent / 100 }).
			ToTable("fees", few)
		b.Stream(topology.JSONTopic[int]("orders")).JoinTable(prices, func(n, fee int) int { return n * fee }).
			GroupByKey().Reduce("owed", few, func(sum, fee int) int { return sum + fee }).To(topology.JSONTopic[int]("owed"))
	}, func(w *world) {
		for _, topic := range []string{"prices", "orders", "owed"} {
			w.Create(topic, 1)
		}
		send := func(topic, value string) {
			w.Send(topic, "ann="+value)
			w.Wait(5 * time.Second)
		}
		w.deploy(true)
		send("prices", "1000")
		send("orders", "1")
		w.deploy(false)
		w.exits(verbs.Negative, execute+"owed", `store "fees" upstream has other rows`)
		w.exits(0, execute+"fees owed")
		send("orders", "1")
		if all := w.Read("owed"); string(all[len(all)-1].Value) != "300" {
			t.Errorf("the total is %s, want 300", all[len(all)-1].Value)
		}
	})
}

// Retention has removed the price of a customer without orders. The table is right to have it.
func TestBackfillLeavesAJoinedTableThatIsOlderThanItsInput(t *testing.T) {
	withCutPrices(t, "right prices", 0, func(w *world, send func(topic, key, value string)) {
		w.exits(0, execute+"owed --allow-missing-history")
		send("orders", "ann", "1")
		send("orders", "bob", "1")
		all := w.Read("owed")
		if ann, bob := string(all[len(all)-2].Value), string(all[len(all)-1].Value); ann != "400" || bob != "14" {
			t.Errorf("the totals are %s and %s, want 400 and 14", ann, bob)
		}
	})
	withCutPrices(t, "wrong prices", 5, func(w *world, _ func(topic, key, value string)) {
		w.exits(verbs.Negative, execute+"owed --allow-missing-history", `store "fees" upstream has other rows`)
	})
}

// Retention has removed the rate, so the recomputed fee is no evidence against the stored one.
func TestBackfillLeavesAJoinedTableThatHasLookedUpALostRow(t *testing.T) {
	inWorld(t, "rates", func(b build) {
		rates := b.Stream(topology.JSONTopic[int]("rates")).ToTable("rates", few)
		fees := b.Stream(topology.JSONTopic[int]("prices")).LeftJoinTable(rates, func(price int, rate *int) int {
			return price * *cmp.Or(rate, new(1))
		}).ToTable("fees", few)
		b.Stream(topology.JSONTopic[int]("orders")).JoinTable(fees, func(n, fee int) int { return n * fee }).
			GroupByKey().Reduce("owed", few, func(sum, fee int) int { return sum + fee })
	}, func(w *world) {
		for _, topic := range []string{"rates", "prices", "orders"} {
			w.Create(topic, 1)
		}
		w.deploy(false)
		for _, topic := range []string{"rates", "prices", "orders"} {
			w.SendAtOnce(&kgo.Record{Topic: topic, Key: []byte("ann"), Value: []byte("2")})
			w.Wait(5 * time.Second)
		}
		w.expireIn("rates", 1)
		w.exits(0, execute+"owed --allow-missing-history")
		if fees := w.Read("app-fees-changelog"); len(fees) != 1 || string(fees[0].Value) != "4" {
			t.Errorf("the fees are %v, want only 4", fees)
		}
	})
}

// withCutPrices has an old build that bills half, and adds surcharge to each price.
func withCutPrices(t *testing.T, name string, surcharge int, body func(*world, func(topic, key, value string))) {
	inWorld(t, name, func(b build) {
		rate, added := 2, 0
		if b.isOld {
			rate, added = 1, surcharge
		}
		prices := b.Stream(topology.JSONTopic[int]("prices")).MapValues(func(cents int) int { return cents + added }).
			ToTable("fees", few)
		b.Stream(topology.JSONTopic[int]("orders")).JoinTable(prices, func(n, fee int) int { return n * fee * rate }).
			GroupByKey().Reduce("owed", few, func(sum, fee int) int { return sum + fee }).To(topology.JSONTopic[int]("owed"))
	}, func(w *world) {
		for _, topic := range []string{"prices", "orders", "owed"} {
			w.Create(topic, 1)
		}
		send := func(topic, key, value string) {
			w.SendAtOnce(&kgo.Record{Topic: topic, Key: []byte(key), Value: []byte(value)})
			w.Wait(5 * time.Second)
		}
		w.deploy(true)
		send("prices", "bob", "7")
		send("prices", "ann", "100")
		send("orders", "ann", "1")
		w.expireIn("prices", 1)
		w.deploy(false)
		body(w, send)
	})
}
