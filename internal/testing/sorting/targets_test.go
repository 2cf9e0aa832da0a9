//go:build scenarios

package sorting

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/testing/tier"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// Two producers write each topic, and both keep to the delay of 2 s. The slow one sends that a parcel
// was picked up, with N = 1, and the quick one that it was delivered, with N = 2.
const slowTakes, quickTakes = 1500 * time.Millisecond, 20 * time.Millisecond

type parcel struct {
	id              string
	pickedUp, ended time.Duration
}

func (p parcel) tookOverASecond() bool { return p.ended-p.pickedUp > time.Second }

// shipment is a record that is sent some time after its event.
type shipment struct {
	topic, key string
	n          int
	at, takes  time.Duration
}

type topic = topology.Topic[string, amount]

// workload is a job with the last result that each parcel must have; "" stands for none.
type workload struct {
	name    string
	declare func(b *builder, in, rows topic)
	want    func(parcel) string
	records func(parcel) []shipment // nil for bothEvents
}

func bothEvents(p parcel) []shipment {
	return []shipment{{"in", p.id, 1, p.pickedUp, slowTakes}, {"in", p.id, 2, p.ended, quickTakes}}
}

func always(result string) func(parcel) string { return func(parcel) string { return result } }

func ifSlow(result, otherwise string) func(parcel) string {
	return func(p parcel) string {
		if p.tookOverASecond() {
			return result
		}
		return otherwise
	}
}

func sendRows(t topology.Table[string, amount]) {
	t.MapValues(func(a amount) string { return fmt.Sprint(a.N) }).To(out)
}

func sendCounts(t topology.Table[string, int64]) {
	t.MapValues(func(n int64) string { return fmt.Sprint(n) }).To(out)
}

var orderedWorkloads = []workload{
	{name: "ToTable", want: always("2"), declare: func(b *builder, in, _ topic) { sendRows(b.Stream(in).ToTable("t", few)) }},
	{name: "Reduce behind a repartition topic", want: always("2"), declare: func(b *builder, in, _ topic) {
		sendRows(b.Stream(in).GroupBy(byID).Reduce("t", few, last))
	}},
	{name: "JoinTable", want: always("1"), declare: func(b *builder, in, rows topic) {
		send(b.Stream(in).JoinTable(b.Table("t", rows, few), withRow))
	}, records: func(p parcel) []shipment {
		return []shipment{{"rows", p.id, 1, p.pickedUp, slowTakes}, {"in", p.id, 0, p.ended, quickTakes},
			{"rows", "other", 2, p.ended, quickTakes}}
	}},
	{name: "timeout", want: ifSlow("late", ""), declare: func(b *builder, in, _ topic) {
		is := func(n int) func(amount) bool { return func(a amount) bool { return a.N == n } }
		late := topology.First("picked-up", is(1)).ThenNot("delivered", is(2)).Within(time.Second)
		b.Stream(in).Sequence("late", late, func(string, topology.Match[amount]) string { return "late" }).To(out)
	}},
	{name: "Deduplicate", want: always("1"), declare: func(b *builder, in, _ topic) {
		send(b.Stream(in).Deduplicate("seen", time.Hour, byID))
	}},
	{name: "count with a TTL", want: ifSlow("1", "2"), declare: func(b *builder, in, _ topic) {
		sendCounts(b.Stream(in).GroupByKey().Count("n", store.TTL(time.Second)))
	}},
	{name: "Reduce in a window", want: always("2"), declare: func(b *builder, in, _ topic) {
		b.Stream(in).GroupByKey().Windowed(window.Tumbling(time.Hour)).Reduce("t", last).Stream().
			ByKey(func(_ window.Key[string], a amount) string { return fmt.Sprint(a.N) }).To(out)
	}},
}

var plainCount = workload{name: "count behind a repartition topic", want: always("1"),
	declare: func(b *builder, in, _ topic) { sendCounts(b.Stream(in).GroupBy(byID).Count("n", few)) },
	records: func(p parcel) []shipment { return []shipment{{"in", p.id, 1, p.ended, quickTakes}} }}

// TestTargets prints its figures with -v. Its long form has 400 parcels, and all workloads.
func TestTargets(t *testing.T) {
	parcels := tier.Pick(60, 400)
	for _, x := range orderedWorkloads[:tier.Pick(2, len(orderedWorkloads))] {
		wrong, median := x.measure(t, parcels, in, rows)
		unsorted, before := x.measure(t, parcels, in.InLogOrder(), rows.InLogOrder())
		t.Logf("%s: %d of %d wrong, median %v; with InLogOrder %d wrong, median %v", x.name, wrong, parcels, median, unsorted, before)
		if wrong > 0 || median > 2800*time.Millisecond || unsorted == 0 {
			t.Errorf("%s: want no wrong result within 2.8 s, and some with InLogOrder", x.name)
		}
	}
	wrong, median := plainCount.measure(t, parcels, in, rows)
	t.Logf("%s: %d of %d wrong, median %v", plainCount.name, wrong, parcels, median)
	if wrong > 0 || median > 265*time.Millisecond {
		t.Errorf("%s: want no wrong result within 265 ms", plainCount.name)
	}
}

// measure returns the number of parcels with a wrong result, and the median time from the event of a
// result until a consumer has it.
func (x workload) measure(t *testing.T, n int, in, rows topic) (wrong int, median time.Duration) {
	r := rand.New(rand.NewPCG(1, 0))
	var parcels []parcel
	var all []shipment
	if x.records == nil {
		x.records = bothEvents
	}
	for i := range n {
		p := parcel{id: fmt.Sprint("parcel", i), pickedUp: time.Duration(i) * 50 * time.Millisecond}
		p.ended = p.pickedUp + time.Duration(5+10*r.IntN(200))*time.Millisecond
		parcels, all = append(parcels, p), append(all, x.records(p)...)
	}
	for i := range n + 160 { // other traffic, which also moves the clocks past the last parcel
		all = append(all, shipment{"in", fmt.Sprint("other", i), 0, time.Duration(i) * 50 * time.Millisecond, quickTakes})
	}
	inWorld(t, 4, func(w world) {
		w.start(func(b *builder) { x.declare(b, in, rows) })
		results, waits := w.listen(func() { w.play(all) })
		for _, p := range parcels {
			if results[p.id] != x.want(p) {
				wrong++
			}
		}
		if len(waits) > 0 {
			slices.Sort(waits)
			median = waits[len(waits)/2].Round(time.Millisecond)
		}
	})
	return wrong, median
}

// play sends each record in its time, and waits for the results.
func (w world) play(all []shipment) {
	began := time.Now()
	slices.SortStableFunc(all, func(a, b shipment) int { return int(a.at + a.takes - b.at - b.takes) })
	for _, s := range all {
		w.Wait(time.Until(began.Add(s.at + s.takes)))
		w.Client.Produce(context.Background(), record(s.topic, s.key, amount{N: s.n, At: began.Add(s.at), ID: s.key}), nil)
	}
	w.Wait(5 * time.Second)
}

// listen returns the last value of each parcel that was written during a call, and the age of each
// result when it was read.
func (w world) listen(during func()) (results map[string]string, waits []time.Duration) {
	client, err := kgo.NewClient(kgo.SeedBrokers(w.Fake.ListenAddrs()...), kgo.Dialer(w.Net.DialContext),
		kgo.ConsumeTopics("out"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	w.OK(err)
	defer client.Close()
	results = map[string]string{}
	ctx, stop := context.WithCancel(context.Background())
	var reading sync.WaitGroup
	reading.Go(func() {
		for ctx.Err() == nil {
			client.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
				if r.Value != nil && strings.HasPrefix(string(r.Key), "parcel") {
					results[string(r.Key)], waits = string(r.Value), append(waits, time.Since(r.Timestamp))
				}
			})
		}
	})
	during()
	stop()
	reading.Wait()
	return results, waits
}
