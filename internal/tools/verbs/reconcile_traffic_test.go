//go:build scenarios

package verbs_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

func amounts(name string) topology.Topic[string, int] { return topology.JSONTopic[int](name) }

func plus(sum, n int) int { return sum + n }

// busyShop is a service of the default constructor. A wrong build adds a cent to each order.
type busyShop struct {
	*apptest.World
	right, wrong binary
}

// withBusyShop runs the right build. Each 20 ms it gets an order, and with isLate also one that is
// a day old.
func withBusyShop(t *testing.T, isLate bool, declare func(*topology.Builder, topology.Stream[string, int]), body func(busyShop)) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"orders": 2, "rates": 2, "fees": 2, "dead": 1}, func(w *apptest.World) {
		adding := func(cents int) binary {
			return binaryOf(w, "shop", func() *topology.Builder {
				b := topology.New()
				b.DefaultJSON()
				declare(b, b.Stream(amounts("orders")).MapValues(func(n int) int { return n + cents }))
				return b
			})
		}
		s := busyShop{w, adding(0), adding(1)}
		produce(w, []*kgo.Record{{Topic: "rates", Key: []byte("k0"), Value: []byte("2")},
			{Topic: "rates", Key: []byte("k1"), Value: []byte("3")}})
		_, stop := s.right.start()
		defer stop()
		reader := s.right
		defer reconcileLoad(w, &reader, func(i int) []*kgo.Record {
			order := kgo.Record{Topic: "orders", Key: fmt.Append(nil, "k", i%3), Value: fmt.Append(nil, 100*i)}
			if !isLate || i < 100 {
				return []*kgo.Record{&order}
			}
			late := order
			late.Value, late.Timestamp = fmt.Append(nil, -100*i), time.Now().Add(-24*time.Hour)
			return []*kgo.Record{&order, &late}
		})()
		s.wrong.Config.Kafka = reader.Config.Kafka
		w.Wait(6 * time.Second)
		body(s)
	})
}

// check wants a verdict on both builds. Time passes while they read.
func (s busyShop) check(args ...string) outcome {
	s.T.Helper()
	right := s.right
	right.Config.Kafka = s.wrong.Config.Kafka
	right.ok(append([]string{"reconcile"}, args...)...).says("equal: ")
	o := s.wrong.exits(verbs.Negative, append([]string{"reconcile"}, args...)...)
	o.lacks("cannot tell")
	return o
}

// feesAndTotals keeps the orders of k2 as dropped, because they have no rate.
func feesAndTotals(b *topology.Builder, orders topology.Stream[string, int]) {
	rates := b.Table("rates", amounts("rates"), store.FiniteKeys(10))
	fees := orders.Repartition("to-rates").JoinTable(rates, func(cents, rate int) int { return cents * rate })
	fees.To(amounts("fees"))
	fees.GroupBy(func(string, int) string { return "all" }).Reduce("total", store.FiniteKeys(1), plus)
}

func TestReconcileGivesAVerdictUnderTraffic(t *testing.T) {
	withBusyShop(t, false, feesAndTotals, func(s busyShop) {
		s.check("--store=total", "--topic=fees").
			says("store total different 0 0 0 1", "`shop backfill --all --send-past fees`")
	})
}

func TestReconcileGivesAVerdictAtASavepointWithRecordsInFlight(t *testing.T) {
	withBusyShop(t, false, feesAndTotals, func(s busyShop) {
		dir := s.T.TempDir() + "/end"
		s.right.ok("savepoint", "create", dir, "--execute")
		s.check("--store=total", "--topic=fees", "--end", dir).says("store total different", "topic fees different")
	})
}

func TestDeadLettersUnderTrafficCostNoVerdict(t *testing.T) {
	withBusyShop(t, true, func(_ *topology.Builder, orders topology.Stream[string, int]) {
		orders.Deduplicate("seen", time.Hour, func(_ string, n int) int { return n }, topology.OnDrop(topology.DeadLetter("dead"))).
			GroupByKey().Reduce("sums", store.FiniteKeys(10), plus)
	}, func(s busyShop) {
		s.check().says("store sums different 0 0 0 3")
	})
}

func TestKeptRecordsUnderTrafficCostNoVerdict(t *testing.T) {
	withBusyShop(t, true, func(_ *topology.Builder, orders topology.Stream[string, int]) {
		orders.GroupBy(func(string, int) string { return "all" }).Windowed(window.Tumbling(time.Second)).Reduce("sums", plus)
	}, func(s busyShop) {
		s.check().says("store sums different 0")
	})
}

// The first record of the busy key is gone, so the recomputation splits its sessions at other times.
func TestBusyKeyPutsOnlyItsOwnSessionsInDoubt(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1}, func(w heldShop) {
		times := func(factor int) binary {
			return binaryOf(w.World, "shop", func() *topology.Builder {
				b := topology.New()
				b.DefaultJSON()
				b.Stream(amounts("in")).MapValues(func(n int) int { return n * factor }).GroupByKey().
					Sessions(window.Sessions(20*time.Minute).MaxLength(25*time.Minute)).Reduce("visits", plus).Final().
					To(topology.NewTopic("out", window.JSONKeySerde[string](), serde.JSON[int]()))
				return b
			})
		}
		w.Create("out", 1)
		for minute := 0; minute < 300; minute += 10 {
			w.send(w.record("in", 60*minute, "busy", "1"))
			if minute == 150 {
				w.send(w.record("in", 60*minute, "guest", "1"))
			}
		}
		w.send(w.record("in", 60*600, "last", "1"))
		times(1).whileRunning(func() { w.Wait(10 * time.Second) })
		var first kadm.Offsets
		first.Add(kadm.Offset{Topic: "in", At: 1})
		_, err := w.Admin.DeleteRecords(w.T.Context(), first)
		w.OK(err)
		times(1).exits(verbs.CannotTell, "reconcile", "--topic=out").says("retention has removed")
		times(100).exits(verbs.Negative, "reconcile", "--topic=out", "--show=0", "-o=json").
			finds("topic out busy unknown", "topic out guest different")
	})
}

func TestRedatedRecordMattersOnlyIfItIsRecomputed(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1}, func(w heldShop) {
		shop := migrateBinary(w.World, "shop", inOrder(judgedIn))
		process := func(ahead time.Duration) {
			w.send(&kgo.Record{Topic: "in", Key: []byte("k"), Value: []byte("x"), Timestamp: time.Now().Add(ahead)})
			shop.whileRunning(func() { w.Wait(5 * time.Second) })
		}
		const refusal = "has replaced wrong times"
		process(0)
		process(365 * 24 * time.Hour)
		dir := shop.savepoint()
		w.Wait(10 * time.Minute)
		since := "--since=" + time.Now().Format(time.RFC3339)
		process(0)
		shop.exits(verbs.CannotTell, "reconcile", since).says(refusal)
		shop.ok("reconcile", since, "--start", dir).says("topic out equal 1")
		var cut kadm.Offsets
		cut.Add(kadm.Offset{Topic: "in", At: 2})
		_, err := w.Admin.DeleteRecords(w.T.Context(), cut)
		w.OK(err)
		shop.ok("reconcile", since).says("topic out equal 1")
	})
}
