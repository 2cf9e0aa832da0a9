//go:build scenarios

package verbs_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// earlyOrders lists the prices of the orders of each product. An order may come before its price.
type earlyOrders struct {
	binary
	w               *apptest.World
	rekeys, isTimed bool
	currency        string // of a bill
}

func (s *earlyOrders) declare() *topology.Builder {
	b := topology.New()
	in, prices := tallyTopic("in"), tallyTopic("prices")
	if s.isTimed {
		in, prices = in.TimedByTimestamp(), prices.TimedByTimestamp()
	}
	orders := b.Stream(in)
	if s.rekeys {
		orders = orders.SelectKey(func(_, product string) string { return product }).Repartition("by-product")
	}
	currency := s.currency
	bill := func(_, price string) string { return currency + price }
	orders.JoinTable(b.Table("prices", prices, store.FiniteKeys(9)), bill).
		GroupByKey().Reduce("bills", store.FiniteKeys(9), func(x, y string) string { return x + "+" + y }).
		To(tallyTopic("out"))
	return b
}

// withEarlyOrders runs a test for each shape, with a stopped application that has no records yet.
func withEarlyOrders(t *testing.T, body func(*earlyOrders)) {
	t.Parallel()
	for name, s := range map[string]earlyOrders{
		"join": {}, "sorted join": {isTimed: true},
		"repartitioned join": {rekeys: true}, "sorted and repartitioned join": {rekeys: true, isTimed: true},
	} {
		t.Run(name, func(t *testing.T) {
			savepointWorld(t, map[string]int32{"in": 2, "prices": 2, "out": 1}, func(w *apptest.World) {
				s.w, s.binary = w, binaryOf(w, "shop", s.declare)
				dlqRun(w, s.binary)
				body(&s)
			})
		})
	}
}

// orderEarly lets an order of tea miss its price. Then the price comes.
func (s *earlyOrders) orderEarly() {
	sendSlowly(s.w, "in", "tea=tea")
	sendSlowly(s.w, "prices", "tea=200")
}

func (s *earlyOrders) replay(sent string) {
	s.t.Helper()
	s.ok("dlq", "replay", "--reason", "no_row", "--state", "kept,risky", "--execute").says("sent: " + sent + ".")
	s.w.Wait(15 * time.Second)
}

// bills runs an application, and checks the last of the results that it has added to a topic.
func (s *earlyOrders) bills(app, topic, want string) {
	s.t.Helper()
	before := len(s.w.Read(topic))
	binaryOf(s.w, app, s.declare).whileRunning(func() { s.w.Wait(30 * time.Second) })
	added := s.w.Read(topic)[before:]
	if len(added) == 0 {
		s.t.Fatalf("%s has sent no bill, want %s", app, want)
	}
	if got := string(added[len(added)-1].Value); got != want {
		s.t.Fatalf("%s has billed %s, want %s", app, got, want)
	}
}

func TestOrderThatHadNoRowIsBilledOnceAfterEachRebuild(t *testing.T) {
	withEarlyOrders(t, func(s *earlyOrders) {
		before := s.savepoint()
		s.whileRunning(func() {
			s.orderEarly()
			s.replay("1")
			sendSlowly(s.w, "in", "tea=tea")
			outHas(s.w, "200 200+200")
		})
		s.ok("savepoint", "restore", before, "--replace", "--execute").lacks("--skip")
		s.bills("shop", "out", "200+200")
		s.replay("0")

		s.ok("dualrun", "start", "v2", "--savepoint", before, "--execute")
		s.bills(dualrunName, dualrunName+"-out-trial-topic", "200+200")
		s.ok("dualrun", "start", "v3", "--from=earliest", "--execute")
		const v3 = "shop-dualrun-v3"
		s.bills(v3, v3+"-out-trial-topic", "200+200")

		binaryOf(s.w, "store", s.declare).ok("savepoint", "restore", before, "--execute")
		s.bills("store", "out", "200+200")
	})
}

func TestOrderThatHadNoRowIsBilledOnceAfterAReset(t *testing.T) {
	withEarlyOrders(t, func(s *earlyOrders) {
		s.whileRunning(func() {
			s.orderEarly()
			s.replay("1")
		})
		s.ok("reset", "--execute")
		s.bills("shop", "out", "200")
		s.replay("0")
	})
}

func TestRecomputationsCountAReplayedOrderOnce(t *testing.T) {
	withEarlyOrders(t, func(s *earlyOrders) {
		s.whileRunning(func() {
			s.orderEarly()
			s.replay("1")
			sendSlowly(s.w, "prices", "tea=300")
			sendSlowly(s.w, "in", "tea=tea")
			outHas(s.w, "200 200+300")
			s.ok("reconcile").says("equal")
		})
		s.currency = "$"
		s.binary = binaryOf(s.w, "shop", s.declare)
		s.whileRunning(func() {
			s.ok("backfill", "bills", "--execute", "--no-save")
			s.w.Wait(15 * time.Second)
			outHas(s.w, "200 200+300 $200+$300")
		})
	})
}

func TestRecomputationsCountAReplayedDeadLetterOnce(t *testing.T) {
	withRefunds(t, func(s *refunds) {
		before := s.savepoint()
		s.fail()
		failed := s.savepoint()
		s.replay()
		s.ok("backfill", "totals", "--execute", "--no-save") // the copy is still unread
		s.totals("70")
		for _, start := range [][]string{nil, {"--start", before}, {"--start", failed}} {
			s.ok(append([]string{"reconcile"}, start...)...).says("equal")
			s.ok(append([]string{"backfill", "totals", "--execute", "--no-save"}, start...)...)
			s.totals("70")
		}
	})
}

func TestOrderThatHadNoRowBeforeTheSavepointIsBilledOnce(t *testing.T) {
	withEarlyOrders(t, func(s *earlyOrders) {
		s.whileRunning(func() { sendSlowly(s.w, "in", "tea=tea") })
		failed := s.savepoint()
		s.whileRunning(func() {
			s.ok("dlq", "replay", "--reason", "no_row", "--state", "dropped", "--execute").says("sent: 1.") // too early
			s.w.Wait(15 * time.Second)
			sendSlowly(s.w, "prices", "tea=200")
			s.replay("1")
			outHas(s.w, "200")
			s.ok("reconcile", "--start", failed).says("equal")
		})
		for range 2 {
			s.ok("savepoint", "restore", failed, "--replace", "--execute").lacks("lacks the records")
			s.bills("shop", "out", "200")
		}
	})
}

func TestOrderThatWaitedAtTheSavepointIsBilledOnce(t *testing.T) {
	withEarlyOrders(t, func(s *earlyOrders) {
		s.whileRunning(func() {
			s.w.Wait(5 * time.Second)
			s.w.Send("in", "tea=tea")
			s.w.Wait(500 * time.Millisecond)
		})
		if s.isTimed && len(s.w.Read(keptTopic)) > 0 {
			s.t.Fatal("the order is kept already, want it to wait")
		}
		waiting := s.savepoint()
		s.whileRunning(func() {
			s.w.Wait(15 * time.Second)
			sendSlowly(s.w, "prices", "tea=200")
			s.replay("1")
		})
		s.ok("savepoint", "restore", waiting, "--replace", "--execute")
		s.bills("shop", "out", "200")
	})
}

func denyLedger(w *apptest.World) *kfake.FaultHandle {
	return w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Metadata, kmsg.ListOffsets, kmsg.Fetch},
		Topic: "shop-replayed-topic", Err: kerr.TopicAuthorizationFailed, Count: -1})
}

func TestOnlyARebuildAfterAReplayNeedsTheLedger(t *testing.T) {
	withRefunds(t, func(s *refunds) {
		s.ok("reset", "--execute")
		denial := denyLedger(s.w)
		s.totals("100") // nothing was replayed
		denial.Remove()
		before := s.savepoint()
		s.fail()
		s.replay()

		denial = denyLedger(s.w)
		s.totals("70")
		s.rollBack()
		s.totals("70") // an upgrade
		const step = "grant READ on that topic"
		binaryOf(s.w, "store", s.declare).exits(3, "savepoint", "restore", before).says("shop-replayed-topic", step)
		denial.Remove()

		s.ok("reset", "--execute")
		denial = denyLedger(s.w)
		err := s.w.Start(s.declare(), s.w.Config("shop")).Failed()
		if err == nil || !strings.Contains(err.Error(), "shop-replayed-topic") || !strings.Contains(err.Error(), step) {
			t.Fatalf("the start after the reset ends with %v, want the ACL to grant", err)
		}
		denial.Remove()
		s.totals("70")

		s.w.Wait(time.Minute)
		s.w.SendAtOnce(&kgo.Record{Topic: "in", Key: []byte("ann"), Value: []byte("1")})
		s.totals("71")
		defer denyLedger(s.w).Remove()
		s.totals("71") // the pass is past its replays, so no start reads them
	})
}

func TestRepairOfAllStoresKeepsAReplayedOrder(t *testing.T) {
	withEarlyOrders(t, func(s *earlyOrders) {
		s.whileRunning(func() {
			s.orderEarly()
			s.replay("1")
		})
		s.currency = "$"
		s.binary = binaryOf(s.w, "shop", s.declare)
		dir := s.t.TempDir()
		s.ok("backfill", "--all", "--save", dir, "--execute")
		saved, err := filepath.Glob(filepath.Join(dir, "*"))
		s.w.OK(err)
		saved = slices.DeleteFunc(saved, func(name string) bool { return strings.Contains(name, "-before-") })
		s.ok("savepoint", "restore", saved[0], "--replace", "--execute").lacks("lacks the records")
		s.whileRunning(func() {
			sendSlowly(s.w, "in", "tea=tea")
			outHas(s.w, "200 $200 $200+$200")
			s.ok("reconcile").says("equal")
		})
	})
}
