//go:build drills

package drills

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/integration/child"
	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

const (
	slowTraffic = 80 * time.Second
	slowKills   = 4
	payWithin   = 3 * time.Second
	// slowInstanceEnv makes the test binary an instance. It has the application, the instance's id,
	// its directory and the seeds, one a line.
	slowInstanceEnv = "KOLKTEST_SLOW_INSTANCE"
)

// trade is an order, a payment or a price.
type trade struct {
	Kind, Article string
	Cents         int
	At            time.Time
}

func tradesTopic(name string) topology.Topic[string, trade] {
	return topology.JSONTopic[trade](name).TimedBy(func(_ string, t trade) time.Time { return t.At })
}

// tradesTopology sends "bill <order>" with the price of its time, and "unpaid <order>".
func tradesTopology(app string) (*topology.Topology, error) {
	b := topology.NewStrict(0)
	b.DefaultJSON()
	out, orders := topology.NewTopic(app+"-out", serde.String(), serde.String()), b.Stream(tradesTopic(app+"-orders"))
	prices := b.Table("prices", tradesTopic(app+"-prices"), store.FiniteKeys(100))
	orders.Map(func(id string, o trade) (string, trade) { return o.Article, trade{Kind: "bill " + id} }).
		Repartition("by-article").
		LeftJoinTable(prices, func(bill trade, price *trade) trade {
			bill.Cents = cmp.Or(price, new(trade)).Cents
			return bill
		}).
		Map(func(_ string, bill trade) (string, string) { return bill.Kind, fmt.Sprint(bill.Cents) }).To(out)
	unpaid := topology.First("order", func(t trade) bool { return t.Kind == "order" }).
		ThenNot("paid", func(t trade) bool { return t.Kind == "paid" }).Within(payWithin)
	orders.Merge(b.Stream(tradesTopic(app+"-payments"))).
		Sequence("unpaid", unpaid, func(string, topology.Match[trade]) string { return "yes" }).
		SelectKey(func(id, _ string) string { return "unpaid " + id }).To(out)
	return b.Build()
}

// delivery is a record with the moment at which its producer sends it.
type delivery struct {
	*kgo.Record
	at, moment time.Time
}

// tradeResult is a result of the batch, and the event time from which its delay counts.
type tradeResult struct {
	value string
	due   time.Time
}

// drawTrades returns 50 orders a second, and the results of a batch by key. Prices and payments come
// from a producer that is 0.5 to 1 s behind. No two topics have a record of the same millisecond.
func drawTrades(d *drill, app string, began time.Time) (all []delivery, want map[string]tradeResult) {
	const step = 20 * time.Millisecond
	random, prices := rand.New(rand.NewPCG(*seed, 1)), make(map[string]int)
	var slow []delivery
	add := func(to []delivery, topic, key string, t trade) []delivery {
		r, err := tradesTopic(app+"-"+topic).Record(key, t)
		d.ok(err)
		r.Timestamp = time.Time{} // the moment of delivery
		return append(to, delivery{r, t.At, t.At})
	}
	want = make(map[string]tradeResult)
	for i := range int(slowTraffic / step) {
		at, id, article := began.Add(time.Duration(i)*step), fmt.Sprint(i), fmt.Sprint("article ", random.IntN(10))
		if random.IntN(50) == 0 {
			prices[article] = i
			slow = add(slow, "prices", article, trade{Cents: i, At: at.Add(-step / 4)})
		}
		all = add(all, "orders", id, trade{Kind: "order", Article: article, At: at})
		want["bill "+id] = tradeResult{fmt.Sprint(prices[article]), at}
		paidAfter := time.Duration(random.IntN(200))*step + step/2
		slow = add(slow, "payments", id, trade{Kind: "paid", At: at.Add(paidAfter)})
		if paidAfter > payWithin {
			want["unpaid "+id] = tradeResult{"yes", at.Add(payWithin)}
		}
	}
	slices.SortStableFunc(slow, func(a, b delivery) int { return a.at.Compare(b.at) })
	for i := range slow { // a batch every half second, as from a connector
		slow[i].moment = slow[i].at.Truncate(500 * time.Millisecond).Add(time.Second)
	}
	all = append(all, slow...)
	slices.SortStableFunc(all, func(a, b delivery) int { return a.moment.Compare(b.moment) })
	return all, want
}

// deliver sends each record at its moment. It returns the longest time from an event to its
// acknowledgement.
func deliver(t *testing.T, producer *kgo.Client, all []delivery) (slowest time.Duration) {
	var mu sync.Mutex
	var pending sync.WaitGroup
	defer pending.Wait()
	for _, x := range all {
		select {
		case <-t.Context().Done():
			return
		case <-time.After(time.Until(x.moment)):
		}
		pending.Add(1)
		producer.Produce(t.Context(), x.Record, func(_ *kgo.Record, err error) {
			defer pending.Done()
			mu.Lock()
			defer mu.Unlock()
			slowest = max(slowest, time.Since(x.at))
			if err != nil && t.Context().Err() == nil {
				t.Errorf("send to %s: %v", x.Topic, err)
			}
		})
	}
	pending.Wait()
	return slowest
}

// runTradesInstance runs until the process is killed.
func runTradesInstance(d *drill, settings []string) {
	top, err := tradesTopology(settings[0])
	d.ok(err)
	app, err := kolk.New(top, kolk.Config{Application: settings[0], InstanceID: settings[1], StateDir: settings[2],
		Brokers: settings[3:], MaxIdle: 2 * time.Second, MinFreeDisk: 1})
	d.ok(err)
	d.ok(app.Run(d.Context()))
}

// tradesFleet has the two instances of an application.
type tradesFleet struct {
	*drill
	app, dir  string
	seeds     []string
	instances [2]*child.Process
}

// restart kills an instance if it runs, and starts it.
func (f *tradesFleet) restart(i int) error {
	if p := f.instances[i]; p != nil {
		if err := cmp.Or(p.CheckAlive(), p.Kill()); err != nil {
			return err
		}
	}
	id := fmt.Sprint("instance-", i)
	settings := append([]string{f.app, id, filepath.Join(f.dir, id)}, f.seeds...)
	cmd := exec.Command(os.Args[0], "-test.run=^"+f.Name()+"$")
	cmd.Env = append(os.Environ(), slowInstanceEnv+"="+strings.Join(settings, "\n"))
	cmd.Stdout = new(strings.Builder)
	cmd.Stderr = cmd.Stdout
	p, err := child.Start(cmd)
	if err == nil {
		f.instances[i] = p
		f.Cleanup(func() { _ = p.Kill() })
	}
	return err
}

// killInTurns spreads the kills over the traffic.
func (f *tradesFleet) killInTurns(began time.Time) {
	for i := range slowKills {
		select {
		case <-f.Context().Done():
			return
		case <-time.After(time.Until(began.Add(slowTraffic * time.Duration(i+1) / (slowKills + 1)))):
		}
		if err := f.restart(i % 2); err != nil {
			f.Error(err)
			return
		}
	}
}

func TestExamplesWithASlowProducerEqualABatchThroughKills(t *testing.T) {
	d := &drill{T: t}
	if settings := os.Getenv(slowInstanceEnv); settings != "" {
		runTradesInstance(d, strings.Split(settings, "\n"))
		return
	}
	c := kafka.Start(t, 1)
	app := c.Name(t)
	for _, topic := range []string{"orders", "payments", "prices", "out"} {
		c.Topic(t, app+"-"+topic, 3)
	}
	fleet := &tradesFleet{drill: d, app: app, dir: t.TempDir(), seeds: c.Seeds()}
	d.ok(cmp.Or(fleet.restart(0), fleet.restart(1)))
	began := time.Now().Add(10 * time.Second).Truncate(time.Second)
	input, want := drawTrades(d, app, began)
	producer := c.Client(t, kgo.ProducerLinger(0))
	reader := c.Client(t, kgo.ConsumeTopics(app+"-out"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))

	var traffic sync.WaitGroup
	var slowest time.Duration
	traffic.Go(func() { slowest = deliver(t, producer, input) })
	traffic.Go(func() { fleet.killInTurns(began) })
	ctx, cancel := context.WithTimeout(t.Context(), slowTraffic+time.Minute)
	defer cancel()
	missing, delays := maps.Clone(want), make(map[string][]time.Duration)
	var wrong []string
	err := kafka.Poll(ctx, reader, func() bool { return len(missing) == 0 }, func(r *kgo.Record) {
		key := string(r.Key)
		result, isMissing := missing[key]
		delete(missing, key)
		if !isMissing || result.value != string(r.Value) {
			wrong = append(wrong, key+"="+string(r.Value))
			return
		}
		kind, _, _ := strings.Cut(key, " ")
		delays[kind] = append(delays[kind], time.Since(result.due))
	})
	traffic.Wait()

	t.Logf("the slowest record has reached Kafka %v after its time", slowest)
	if err != nil || len(wrong) > 0 {
		t.Errorf("%d of %d results are missing (%v), and %d are wrong: %q", len(missing), len(want), err, len(wrong),
			wrong[:min(10, len(wrong))])
	}
	for kind, all := range delays {
		slices.Sort(all)
		median := all[len(all)/2]
		t.Logf("%s: %d results, at a median delay of %v", kind, len(all), median)
		if median > 2500*time.Millisecond {
			t.Errorf("%s: want a median of at most 2.5 s", kind)
		}
	}
}
