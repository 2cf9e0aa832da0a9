package chaos

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kgo"
)

// ordered gives each sale the price of its time, and reports the customers who do not pay in time.
//
//	sales -> by article -> join with prices -> by customer -> priced, passed
//	                                                       -> processor -> unpaid
//
// The input comes in bursts. The records of a burst share topic, key and event time, and each burst
// is later than the one before. So event times and offsets give the order of the log.
// With hasDisorder, some bursts of sales are written after later ones.
type ordered struct {
	app    string
	mode   orderMode
	held   []*kgo.Record // a burst that others overtake
	random *rand.Rand
	now    time.Time
	sent   int64
	burst  []*kgo.Record // what Next has yet to return
	log    []logEntry    // the batch
}

// orderMode says how the job is built and fed.
type orderMode int

const (
	isUnordered orderMode = iota // NewUnordered
	isInOrder                    // NewStrict(0)
	hasDisorder                  // NewStrict(orderedDelay), which sorts both inputs
)

// sale is the value of a record of the topic "sales". Its key is a till.
type sale struct {
	Number, Article, Customer, Price int64
	IsPaid                           bool // with all earlier sales of the customer
}

// logEntry is a sale, or the new price of an article. A deleted price is 0.
type logEntry struct {
	sale
	at        int64
	partition int32
	isPrice   bool
}

const (
	orderedTills     = 32
	orderedArticles  = 20
	orderedCustomers = 200
	orderedBurst     = 20 // the most records
	orderedStep      = 10 * time.Millisecond
	orderedTimeout   = 40 * orderedStep // so some sales come exactly when their timer is due
	orderedWeight    = 4                // each burst takes a request, so the job gets this part of the rate
	// orderedDelay is far longer than a burst is held. It must also outlast each fault that stops the
	// feeder while the instances go on.
	orderedDelay = 20 * time.Second
	orderedHold  = 2 * orderedTimeout // the longest, in event time
)

func newOrdered(mode orderMode) func(string, uint64) (Job, error) {
	return func(application string, seed uint64) (Job, error) {
		return &ordered{app: application, mode: mode, random: rand.New(rand.NewPCG(seed, 7)),
			now: time.Now().Add(-24 * time.Hour).Truncate(time.Second)}, nil
	}
}

func (s sale) bytes() []byte {
	b, _ := binary.Append(nil, binary.BigEndian, s) // all fields have a fixed size
	return b
}

// saleOf ignores the bytes after a sale.
func saleOf(value []byte) (s sale) {
	if _, err := binary.Decode(value, binary.BigEndian, &s); err != nil {
		panic(fmt.Sprintf("a sale of %d bytes: %v", len(value), err))
	}
	return s
}

func (j *ordered) topic(name string) string { return j.app + "-" + name }

func (j *ordered) Inputs() []string { return []string{j.topic("sales"), j.topic("prices")} }

func (j *ordered) Outputs() map[string]Output {
	inOrder := Output{Rule: Events, NeedsOrder: true}
	return map[string]Output{j.topic("passed"): {Rule: Events}, j.topic("priced"): inOrder, j.topic("unpaid"): inOrder}
}

func (j *ordered) Internal() []string {
	all := []string{j.topic("by-article-repartition"), j.topic("by-customer-repartition")}
	if j.mode == hasDisorder { // the first of those sorts the sales
		all = append(all, j.topic(j.topic("prices")+"-sorted-repartition"))
	}
	return all
}

func (j *ordered) Tasks(partitions int32) int { return (1 + len(j.Internal())) * int(partitions) }

var (
	openBills  = store.NewKeyValue("bills", serde.String(), serde.Int64(), store.TTL(24*time.Hour))
	billTimers = store.NewTimers("timers", serde.String())
)

// billing sends a checksum of a customer's unpaid sales, once no further one has come for a while.
type billing struct{ timers *store.Timers[string] }

// addToBill does not commute.
func addToBill(bill int64, s sale) int64 { return 31*bill + s.Number + s.Price }

// Init implements processor.Initializer.
func (p *billing) Init(ctx *processor.Context[string, int64]) error {
	bills := ctx.Store(openBills)
	p.timers = ctx.Timers(billTimers, processor.StreamTime, func(customer, _ string, at time.Time) error {
		bill, _ := bills.Get(customer)
		bills.Delete(customer)
		ctx.Forward(processor.Record[string, int64]{Key: named(customer, at.UnixMilli()), Value: bill, Time: at})
		return nil
	})
	return nil
}

// Process implements processor.Processor.
func (p *billing) Process(ctx *processor.Context[string, int64], r processor.Record[string, []byte]) error {
	bills, s := ctx.Store(openBills), saleOf(r.Value)
	if s.IsPaid {
		bills.Delete(r.Key)
		p.timers.Cancel(r.Key, "unpaid")
		return nil
	}
	bill, _ := bills.Get(r.Key)
	bills.Put(r.Key, addToBill(bill, s))
	p.timers.Set(r.Key, "unpaid", r.Time.Add(orderedTimeout))
	return nil
}

func withPrice(value []byte, price *int64) []byte {
	s := saleOf(value)
	if price != nil {
		s.Price = *price
	}
	return s.bytes()
}

func (j *ordered) Topology(m Meter) (*topology.Topology, error) {
	text, number := serde.String(), serde.Int64()
	out := func(name string) topology.Topic[string, int64] { return output(j.topic(name), text, number, m, 0) }
	b := topology.NewUnordered()
	pricesTopic := topology.NewTopic(j.topic("prices"), text, number)
	salesTopic := topology.NewTopic(j.topic("sales"), text, serde.Bytes())
	switch j.mode {
	case isInOrder:
		b = topology.NewStrict(0)
	case hasDisorder:
		b = topology.NewStrict(orderedDelay)
		pricesTopic, salesTopic = pricesTopic.TimedByTimestamp(), salesTopic.TimedByTimestamp()
	}
	prices := b.Table("prices", pricesTopic, store.TTL(24*time.Hour))
	sales := b.Stream(salesTopic).
		SelectKey(func(_ string, v []byte) string { return named("article", saleOf(v).Article) }).
		Repartition("by-article").LeftJoinTable(prices, withPrice).
		SelectKey(func(_ string, v []byte) string { return named("customer", saleOf(v).Customer) }).
		Repartition("by-customer")
	priced := sales.Map(func(_ string, v []byte) (string, int64) {
		s := saleOf(v)
		return named("sale", s.Number), s.Price
	})
	priced.To(out("priced"))
	priced.MapValues(func(int64) int64 { return 0 }).To(out("passed"))
	sales.Process("billing", func() *billing { return new(billing) }, openBills, billTimers).To(out("unpaid"))
	return b.Build()
}

func (j *ordered) First() []*kgo.Record { return nil }

func (j *ordered) Next() *kgo.Record {
	if len(j.burst) == 0 {
		j.burst = j.nextToWrite()
	}
	r := j.burst[0]
	j.burst = j.burst[1:]
	j.sent++
	return r
}

// nextToWrite holds one burst of sales at a time back, if the input has disorder. The prices stay in
// order, since the last one in the log must be the newest.
func (j *ordered) nextToWrite() []*kgo.Record {
	if j.held != nil && (j.random.IntN(30) == 0 || j.now.Sub(j.held[0].Timestamp) >= orderedHold) {
		burst := j.held
		j.held = nil
		return burst
	}
	burst := j.nextBurst()
	if j.mode == hasDisorder && j.held == nil && burst[0].Topic == j.topic("sales") {
		j.held = burst
		return j.nextBurst()
	}
	return burst
}

func (j *ordered) nextBurst() []*kgo.Record {
	if j.random.IntN(3) > 0 {
		return j.sales(1+j.random.Int64N(orderedBurst), func(int64) sale {
			return sale{Customer: j.random.Int64N(orderedCustomers), IsPaid: j.random.IntN(3) == 0}
		})
	}
	j.now = j.now.Add(orderedStep)
	r := &kgo.Record{Topic: j.topic("prices"), Key: []byte(named("article", j.random.Int64N(orderedArticles))),
		Timestamp: j.now}
	if j.random.IntN(10) > 0 {
		r.Value = binary.BigEndian.AppendUint64(nil, 1+j.random.Uint64N(1_000_000))
	}
	return []*kgo.Record{r}
}

// sales returns a burst of one till.
func (j *ordered) sales(n int64, draw func(i int64) sale) (all []*kgo.Record) {
	j.now = j.now.Add(orderedStep)
	till := []byte(named("till", j.random.Int64N(orderedTills)))
	for i := range n {
		s := draw(i)
		s.Number, s.Article = j.sent+i, j.random.Int64N(orderedArticles)
		all = append(all, &kgo.Record{Topic: j.topic("sales"), Key: till, Value: s.bytes(), Timestamp: j.now})
	}
	return all
}

// Touch returns a sale to each customer. The second call comes before the time-out, so its process
// must have the bills and timers of the first.
func (j *ordered) Touch() []*kgo.Record { return j.toEachCustomer(false) }

// Last returns a payment of each customer, which comes too late to cancel any timer.
func (j *ordered) Last() []*kgo.Record {
	j.now = j.now.Add(time.Hour)
	return j.toEachCustomer(true)
}

func (j *ordered) toEachCustomer(isPaid bool) []*kgo.Record {
	all := j.sales(orderedCustomers, func(i int64) sale { return sale{Customer: i, IsPaid: isPaid} })
	j.sent += orderedCustomers
	return all
}

func (j *ordered) Sent() int64 { return j.sent }

func (j *ordered) Add(r *kgo.Record) error {
	e := logEntry{at: r.Timestamp.UnixMilli(), partition: r.Partition, isPrice: r.Topic == j.topic("prices")}
	if !e.isPrice {
		e.sale = saleOf(r.Value)
	} else if _, err := fmt.Sscanf(string(r.Key), "article %d", &e.Article); err != nil {
		return fmt.Errorf("the key %q of a price: %w", r.Key, err)
	} else if r.Value != nil {
		e.Price = int64(binary.BigEndian.Uint64(r.Value))
	}
	j.log = append(j.log, e)
	return nil
}

// Want finds each time-out at the customer's next sale, so it needs the records of Last.
func (j *ordered) Want() map[Row]Value {
	slices.SortStableFunc(j.log, func(a, b logEntry) int {
		return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.partition, b.partition))
	})
	want := make(map[Row]Value)
	expect := func(output, key string, value int64) {
		row := Row{j.topic(output), named(key, value)}
		want[row] = Value{N: want[row].N + 1}
	}
	type bill struct{ checksum, due int64 }
	prices, bills := make(map[int64]int64), make(map[int64]bill)
	for _, e := range j.log {
		if e.isPrice {
			prices[e.Article] = e.Price
			continue
		}
		e.Price = prices[e.Article]
		expect("priced", named("sale", e.Number), e.Price)
		expect("passed", named("sale", e.Number), 0)
		b, isOpen := bills[e.Customer]
		if isOpen && b.due <= e.at {
			expect("unpaid", named(named("customer", e.Customer), b.due), b.checksum)
			b = bill{}
		}
		bills[e.Customer] = bill{addToBill(b.checksum, e.sale), e.at + orderedTimeout.Milliseconds()}
		if e.IsPaid {
			delete(bills, e.Customer)
		}
	}
	return want
}

func (j *ordered) Row(output string, key, value []byte) (Row, Value, error) {
	if len(value) != 8 {
		return Row{}, Value{}, fmt.Errorf("the result %q has %d bytes", key, len(value))
	}
	return Row{output, named(string(key), int64(binary.BigEndian.Uint64(value)))}, Value{}, nil
}

func (j *ordered) Slots() int { return 1 }

func (j *ordered) Slot(Row) int { return 0 }
