package chaos

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
	"github.com/twmb/franz-go/pkg/kgo"
)

// baskets collects the picks of each customer in a map and a list, until a timer says that the
// customer has left. The same picks feed the operators that rank, combine and slice.
//
//	picks -> processor -> left, totals
//	      -> distinct count, top 3, minimum, merged sum, slices -> totals
//
// Event time is as in pairs. The value of a pick is its price, which is also its article.
type baskets struct {
	app    string
	random *rand.Rand
	began  time.Time
	sent   int64
	picks  []pick // the batch, in the order of each partition
}

type pick struct {
	customer  string
	price, at int64
	partition int32
}

const (
	basketsCustomers = 500
	basketsPrices    = 40
	basketsGap       = 900 // ms of event time after which a customer has left
	basketsSize      = 4000
	basketsHop       = 1000
	basketsGrace     = 8000 // for records that their producer sends again
	basketsWeight    = 8    // a pick passes so many operators, so the job gets this part of the rate
)

func newBaskets(application string, seed uint64) (Job, error) {
	return &baskets{app: application, random: rand.New(rand.NewPCG(seed, 6)),
		began: time.Now().Add(-24 * time.Hour).Truncate(time.Second)}, nil
}

func (j *baskets) topic(name string) string { return j.app + "-" + name }

func (j *baskets) Inputs() []string { return []string{j.topic("picks")} }

func (j *baskets) Outputs() map[string]Output {
	return map[string]Output{j.topic("left"): {Rule: Events}, j.topic("totals"): {Rule: Totals}}
}

func (j *baskets) Internal() []string {
	return []string{j.topic("lowest-repartition"), j.topic("sums-partials-repartition"), j.topic("peaks-repartition")}
}

func (j *baskets) Tasks(partitions int32) int { return 4 * int(partitions) }

var (
	basketArticles = store.NewMap("articles", serde.String(), serde.Int64(), serde.Int64(), store.TTL(24*time.Hour))
	basketPicks    = store.NewList("picks", serde.String(), serde.Int64(), store.TTL(24*time.Hour))
	basketTimers   = store.NewTimers("timers", serde.String())
)

// basket sends a checksum of a customer's map and list when the customer has left.
type basket struct{ timers *store.Timers[string] }

// Init implements processor.Initializer.
func (p *basket) Init(ctx *processor.Context[string, int64]) error {
	articles, picks := ctx.Store(basketArticles), ctx.Store(basketPicks)
	p.timers = ctx.Timers(basketTimers, processor.StreamTime, func(customer, _ string, at time.Time) error {
		sum := int64(articles.Len(customer)+100*picks.Len(customer)) << 32
		for price, n := range articles.All(customer) {
			sum += price * n * n
		}
		for i, price := range picks.All(customer) {
			sum += int64(i) * price
		}
		articles.Clear(customer)
		picks.Clear(customer)
		ctx.Forward(processor.Record[string, int64]{Key: named(customer, at.UnixMilli()), Value: sum, Time: at})
		return nil
	})
	return nil
}

// Process implements processor.Processor.
func (p *basket) Process(ctx *processor.Context[string, int64], r processor.Record[string, int64]) error {
	n, _ := ctx.Store(basketArticles).Get(r.Key, r.Value)
	ctx.Store(basketArticles).Put(r.Key, r.Value, n+1)
	ctx.Store(basketPicks).Append(r.Key, r.Value)
	p.timers.Set(r.Key, "left", r.Time.Add(basketsGap*time.Millisecond))
	return nil
}

func named(name string, n int64) string { return name + " " + strconv.FormatInt(n, 10) }

// shelf returns the group of a customer, which has a few of them.
func shelf(customer string) string { return customer[:len(customer)-1] }

func sumOf(prices []int64) (sum int64) {
	for _, price := range prices {
		sum += price
	}
	return sum
}

func (j *baskets) Topology(m Meter) (*topology.Topology, error) {
	text, number, bound := serde.String(), serde.Int64(), store.FiniteKeys(basketsCustomers*basketsPrices*2)
	totals := output(j.topic("totals"), text, number, m, 0)
	total := func(kind string, s topology.Stream[string, int64]) {
		s.Map(func(key string, n int64) (string, int64) { return kind + " " + key, n }).To(totals)
	}
	price, add := func(n int64) int64 { return n }, func(_ string, a, b int64) int64 { return a + b }
	b := topology.NewUnordered()
	picks := b.Stream(topology.NewTopic(j.topic("picks"), text, number))

	left := picks.Process("baskets", func() *basket { return new(basket) }, basketArticles, basketPicks, basketTimers)
	left.To(output(j.topic("left"), text, number, m, 0))
	total("basket", left.Stream)

	byCustomer := picks.GroupByKey()
	total("distinct", byCustomer.CountDistinct("distinct", bound, price).Stream())
	total("top", topology.Top(byCustomer, "top", bound, 3, price).Lists().MapValues(sumOf).Stream())
	total("lowest", byCustomer.Reduce("last", bound, func(_, n int64) int64 { return n }).
		GroupBy(func(customer string, n int64) (string, int64) { return shelf(customer), n }).
		Min("lowest", bound, price).Stream())
	total("sum", picks.GroupBy(func(customer string, _ int64) string { return shelf(customer) }, topology.HotKeys()).
		AggregateWithMerge("sums", number, bound, add, add).Stream())

	hopping := window.Hopping(basketsSize*time.Millisecond, basketsHop*time.Millisecond).
		Grace(basketsGrace * time.Millisecond)
	total("windows", byCustomer.Sliced(hopping).Count("slices").Final().
		Regroup(func(_ window.Key[string], n int64) (string, int64) { return "all", n }).
		Reduce("peaks", func(sum, n int64) int64 { return sum + n }).Stream().
		Map(func(k window.Key[string], n int64) (string, int64) { return named(k.Key, k.Start().UnixMilli()), n }))
	return b.Build()
}

func (j *baskets) First() []*kgo.Record { return nil }

func (j *baskets) Next() *kgo.Record { return j.record(j.random.IntN(basketsCustomers), j.sent) }

// record returns a pick with an event time in ms after the first record.
func (j *baskets) record(customer int, at int64) *kgo.Record {
	j.sent++
	return &kgo.Record{Topic: j.topic("picks"), Key: []byte("c" + strconv.Itoa(customer)),
		Value:     binary.BigEndian.AppendUint64(nil, 1+j.random.Uint64N(basketsPrices)),
		Timestamp: j.began.Add(time.Duration(at) * time.Millisecond)}
}

// Touch returns a pick of each customer. The second call comes within the gap, so its process must
// have the baskets and timers of the first.
func (j *baskets) Touch() (all []*kgo.Record) {
	for customer := range basketsCustomers {
		all = append(all, j.record(customer, j.sent))
	}
	return all
}

// Last returns picks that are an hour later, in all partitions. All other customers have left then.
func (j *baskets) Last() (all []*kgo.Record) {
	at := j.sent + time.Hour.Milliseconds()
	for customer := range closers {
		all = append(all, j.record(basketsCustomers+customer, at))
	}
	return all
}

func (j *baskets) Sent() int64 { return j.sent }

func (j *baskets) Add(r *kgo.Record) error {
	if len(r.Value) != 8 {
		return fmt.Errorf("the price of %q has %d bytes", r.Key, len(r.Value))
	}
	j.picks = append(j.picks, pick{string(r.Key), int64(binary.BigEndian.Uint64(r.Value)), r.Timestamp.UnixMilli(),
		r.Partition})
	return nil
}

func (j *baskets) Want() map[Row]Value {
	totals, prices, end := make(map[string]int64), make(map[string][]int64), int64(0)
	for _, p := range j.picks {
		prices[p.customer], end = append(prices[p.customer], p.price), max(end, p.at)
		totals["sum "+shelf(p.customer)] += p.price
	}
	for _, p := range j.picks {
		for start := p.at - p.at%basketsHop; start+basketsSize > p.at; start -= basketsHop {
			if start+basketsSize+basketsGrace <= end {
				totals[named("windows all", start)]++
			}
		}
	}
	for customer, all := range prices {
		if lowest, last := "lowest "+shelf(customer), all[len(all)-1]; totals[lowest] == 0 || last < totals[lowest] {
			totals[lowest] = last
		}
		slices.Sort(all)
		totals["top "+customer] = sumOf(all[max(0, len(all)-3):])
		totals["distinct "+customer] = int64(len(slices.Compact(all)))
	}
	want := make(map[Row]Value)
	j.eachBasket(end, func(name string, prices []int64) {
		row := Row{j.topic("left"), name}
		want[row], totals["basket "+name] = Value{N: want[row].N + 1}, checksum(prices)
	})
	for name, n := range totals {
		want[Row{j.topic("totals"), name}] = Value{N: n}
	}
	return want
}

// eachBasket visits the baskets of the customers that have left by the time end.
func (j *baskets) eachBasket(end int64, visit func(name string, prices []int64)) {
	now, due, open := make(map[int32]int64), make(map[string]int64), make(map[string][]int64)
	leave := func(customer string, by int64) {
		if prices := open[customer]; prices != nil && due[customer] <= by {
			visit(named(customer, due[customer]), prices)
			delete(open, customer)
		}
	}
	for _, p := range j.picks {
		now[p.partition] = max(now[p.partition], p.at)
		leave(p.customer, now[p.partition])
		open[p.customer], due[p.customer] = append(open[p.customer], p.price), p.at+basketsGap
	}
	for customer := range open {
		leave(customer, end)
	}
}

func checksum(prices []int64) (sum int64) {
	times := make(map[int64]int64)
	for i, price := range prices {
		times[price]++
		sum += int64(i) * price
	}
	for price, n := range times {
		sum += price * n * n
	}
	return sum + int64(len(times)+100*len(prices))<<32
}

func (j *baskets) Row(output string, key, value []byte) (Row, Value, error) {
	if len(value) != 8 {
		return Row{}, Value{}, fmt.Errorf("the result %q has %d bytes", key, len(value))
	}
	return Row{output, string(key)}, Value{N: int64(binary.BigEndian.Uint64(value))}, nil
}

func (j *baskets) Slots() int { return 1 }

func (j *baskets) Slot(Row) int { return 0 }
