//go:build scenarios

package backfills

import (
	"encoding/json/v2"
	"fmt"
	"regexp"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// orderEvent is a step of an order, under the order's id.
type orderEvent struct {
	Step, Shop string
	Cents      int64
	IsTest     bool
	At         time.Time
}

// fee is what a shop owes for an order.
type fee struct {
	Order, Shop string
	Cents       int64
}

func isStep(step string) func(orderEvent) bool {
	return func(e orderEvent) bool { return e.Step == step }
}

// The bugs of the old build of delivery.
const (
	truncates  = "truncates"
	billsTests = "bills test orders"
	skipsShop  = "skips a shop"
)

// delivery has operators that no plain backfill replaces. The bug is before a join of streams.
func delivery(bug string) job {
	return func(b build) {
		has := func(name string) bool { return b.isOld && bug == name }
		events := b.Stream(topology.NewTopic("usage", serde.String(), serde.JSON[orderEvent]()).
			TimedBy(func(_ string, e orderEvent) time.Time { return e.At }))
		only := func(step string) topology.Stream[string, orderEvent] {
			return events.Filter(func(_ string, e orderEvent) bool { return e.Step == step })
		}
		unaccepted := topology.First("placed", isStep("placed")).ThenNot("accepted", isStep("accepted")).Within(4 * time.Second)
		events.Sequence("unaccepted", unaccepted, func(_ string, m topology.Match[orderEvent]) string {
			return m.At("placed").Shop
		}).To(output[string, string](b, ".alerts"))
		trips(events.MapValues(func(e orderEvent) int64 { return e.Cents }), processor.StreamTime, 12*time.Second).
			To(output[string, int64](b, ".trips"))

		rates := b.VersionedTable("rates", topology.NewTopic("customers", serde.String(), serde.JSON[int64]()).
			TimedByTimestamp(), few, time.Hour)
		fees := only("placed").
			Filter(func(_ string, e orderEvent) bool {
				return (!e.IsTest || has(billsTests)) && (e.Shop != "s1" || !has(skipsShop))
			}).
			Map(func(id string, e orderEvent) (string, fee) { return e.Shop, fee{id, e.Shop, e.Cents} }).
			Repartition("by-shop").
			JoinAsOf(rates, func(f fee, percent int64) fee {
				if has(truncates) {
					return fee{f.Order, f.Shop, f.Cents * percent / 100}
				}
				return fee{f.Order, f.Shop, (f.Cents*percent + 50) / 100}
			}).
			SelectKey(func(_ string, f fee) string { return f.Order }).Repartition("by-order").
			Join("delivered", only("delivered").Repartition("deliveries"), window.Following(30*time.Second),
				func(f fee, _ orderEvent) fee { return f })
		fees.To(output[string, fee](b, ".fees"))
		byShop := fees.Map(func(_ string, f fee) (string, int64) { return f.Shop, f.Cents }).Repartition("owing").
			GroupByKey(topology.AnyOrder())
		byShop.Reduce("owed", few, sum).To(output[string, int64](b, ".table"))
		byShop.Windowed(window.Tumbling(10*time.Second).Grace(time.Second)).Reduce("periods", sum).
			Final().To(windowed[int64](b, ".finals"))
	}
}

// shop is a world in which orders keep coming, up to a second out of order.
type shop struct {
	*world
	closeShop func()
}

func inShop(t *testing.T, name string, j job, body func(s *shop)) {
	inWorld(t, name, j, func(w *world) {
		w.isOrdered, w.delay = true, 2*time.Second
		for _, topic := range []string{".alerts", ".trips", ".fees"} {
			w.Create("app"+topic, 2)
			w.Create("ref"+topic, 2)
		}
		s := &shop{world: w}
		s.sendRates(0)
		w.Start(w.builder("ref", false), w.Config("ref")).Ready()
		w.deploy(true)
		s.open()
		defer func() { s.closeShop() }()
		body(s)
	})
}

func (s *shop) sendRates(n int) {
	for i := range 3 {
		s.SendAtOnce(&kgo.Record{Topic: "customers", Key: fmt.Append(nil, "s", i), Value: fmt.Append(nil, 11+i+n%7),
			Timestamp: time.Now()})
	}
}

func (s *shop) open() {
	closed := make(chan struct{})
	var sending sync.WaitGroup
	sending.Go(func() {
		for {
			select {
			case <-closed:
				return
			case <-time.After(time.Second):
				s.sent++
				s.sendOrders(s.sent)
			}
		}
	})
	s.closeShop = sync.OnceFunc(func() {
		close(closed)
		sending.Wait()
	})
}

// sendOrders places order n, and takes earlier ones a step further.
func (s *shop) sendOrders(n int) {
	var all []*kgo.Record
	for age, step := range []string{0: "placed", 2: "accepted", 9: "delivered"} {
		id := n - age
		if step == "" || id < 1 || step == "accepted" && id%4 == 0 {
			continue
		}
		value, _ := json.Marshal(orderEvent{Step: step, Shop: fmt.Sprint("s", id%3), Cents: int64(1000 + id*37),
			IsTest: id%5 == 0, At: time.Now().Add(-time.Duration(s.random.IntN(1000)) * time.Millisecond)})
		all = append(all, &kgo.Record{Topic: "usage", Key: fmt.Append(nil, "o", id), Value: value})
	}
	s.SendAtOnce(all...)
	if n%10 == 0 {
		s.sendRates(n)
	}
}

var restoreCommand = regexp.MustCompile(`run: app (savepoint restore (\S+) --replace --execute)`)

// recompute runs `backfill --all`, and returns the command that it prints, and its savepoint.
func (w *world) recompute(flags string, texts ...string) (restore, dir string) {
	w.T.Helper()
	code, text := w.command(w.T.Context(), w.all(flags))
	printed := restoreCommand.FindStringSubmatch(text)
	if code != 0 || printed == nil || !containsAll(text, texts) {
		w.T.Fatalf("backfill --all %s exits with %d, want 0 and %q: %s", flags, code, texts, text)
	}
	return printed[1], printed[2]
}

func (w *world) all(flags string) string {
	return execute + "--all --save " + w.T.TempDir() + " " + flags
}

// repair follows what `backfill --all` prints.
func (w *world) repair(flags string, texts ...string) (dir string) {
	w.T.Helper()
	restore, dir := w.recompute(flags, texts...)
	w.stop()
	w.exits(0, restore, "is restored")
	w.deploy(false)
	return dir
}

// endsRight checks the results after more orders. Each event that was right has come once.
func (s *shop) endsRight() {
	s.T.Helper()
	s.Wait(25 * time.Second)
	s.closeShop()
	s.Wait(15 * time.Second)
	s.equalsTwin(".table", "-owed-changelog", ".fees")
	s.sameRecords(".alerts", ".trips")
	for _, topic := range []string{"app.fees", "app.finals"} {
		all := s.records(topic)
		if n := len(slices.Compact(slices.Clone(all))); n < len(all) {
			s.T.Errorf("%s has %d records twice: %v", topic, len(all)-n, all)
		}
	}
}

func (w *world) sameRecords(endings ...string) {
	w.T.Helper()
	for _, ending := range endings {
		if got, want := w.records("app"+ending), w.records("ref"+ending); len(want) == 0 || !slices.Equal(got, want) {
			w.T.Errorf("app%s:\n got %v\nwant %v", ending, got, want)
		}
	}
}
