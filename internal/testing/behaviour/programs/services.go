//go:build scenarios

package programs

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// These services rely on what the catalogue's cases have too little of: ties that decide a result,
// quick updates, slow functions, large values and bad records.

func byValue(_, v string) string { return v }
func both(a, b string) string    { return a + "+" + b }

func bothOrLeft(a string, b *string) string {
	if b == nil {
		return a
	}
	return both(a, *b)
}

// firstOrders joins each order with an aggregate that the order itself updates.
func firstOrders(p *program, r *rand.Rand) {
	s := newScript(p, oneOf[int32](r, 1, 3), func(b *topology.Builder) {
		orders := b.Stream(in)
		byCustomer := orders.SelectKey(byValue).Repartition("by-customer")
		byCustomer.LeftJoinTable(orders.GroupBy(byValue).Reduce("earlier", few, both), bothOrLeft).To(out)
	})
	customers := oneOf(r, 10, 30)
	s.tell("%d customers", customers)
	for i := range 30 {
		s.after(330 * time.Millisecond)
		s.put(in, fmt.Sprint("order", i), fmt.Sprint("customer", i%customers))
	}
}

// checkouts joins events with rows that are changed or deleted at the same time.
func checkouts(p *program, r *rand.Rand) {
	isTableFirst := p.Seed&4 != 0
	s := newScript(p, oneOf[int32](r, 1, 3), func(b *topology.Builder) {
		if isTableFirst {
			carts := b.Table("carts", rows, few)
			b.Stream(in).JoinTable(carts, both).To(out)
			return
		}
		b.Stream(in).JoinTable(b.Table("carts", rows, few), both).To(out)
	})
	s.tell("the table is declared first: %v", isTableFirst)
	for i := range 10 {
		s.put(rows, fmt.Sprint("cart", i), "tea")
	}
	for i := range 10 {
		s.after(500 * time.Millisecond)
		s.put(in, fmt.Sprint("cart", i), "checkout")
		s.put(rows, fmt.Sprint("cart", i), oneOf(r, "", "", "cocoa"))
	}
}

// shipments takes the updates of a foreign-key join for events.
func shipments(p *program, r *rand.Rand) {
	operator, pause := oneOf(r, "Table.JoinForeign", "Table.LeftJoinForeign"), oneOf(r, 20, 1000)*int(time.Millisecond)
	customerOf := func(_, _ string) (string, bool) { return "ann", true }
	s := newScript(p, oneOf[int32](r, 1, 3), func(b *topology.Builder) {
		orders, customers := b.Table("orders", in, few), b.Table("customers", rows, few)
		var joined topology.Table[string, string]
		if operator == "Table.JoinForeign" {
			joined = orders.JoinForeign("fk", customers, customerOf, both)
		} else {
			joined = orders.LeftJoinForeign("fk", customers, customerOf, bothOrLeft)
		}
		joined.Stream().FilterValues(func(v string) bool { return strings.HasPrefix(v, "shipped") }).To(out)
	})
	p.Outputs["out"][operator] = nil
	s.tell("%s; updates are %v apart", operator, time.Duration(pause))
	s.put(rows, "ann", "Ann")
	for _, status := range []string{"new", "paid", "packed", "shipped"} {
		s.after(time.Duration(pause))
		for i := range 10 {
			s.put(in, fmt.Sprint("order", i), status)
		}
	}
}

var (
	openBatches = store.NewKeyValue("batches", serde.String(), serde.String(), few)
	flushes     = store.NewTimers("flushes", serde.String())
)

// batcher collects the values of a key, and sends their size a second after the first. It takes 20
// records a second.
type batcher struct{ timers *store.Timers[string] }

func (b *batcher) Init(ctx *processor.Context[string, string]) error {
	b.timers = ctx.Timers(flushes, processor.WallTime, func(key, _ string, at time.Time) error {
		batch, _ := ctx.Store(openBatches).Get(key)
		ctx.Store(openBatches).Delete(key)
		ctx.Forward(processor.Record[string, string]{Key: key, Value: fmt.Sprint(len(batch)), Time: at})
		return nil
	})
	return nil
}

func (b *batcher) Process(ctx *processor.Context[string, string], r processor.Record[string, string]) error {
	time.Sleep(50 * time.Millisecond)
	batch, isOpen := ctx.Store(openBatches).Get(r.Key)
	if !isOpen {
		b.timers.Set(r.Key, "", ctx.WallTime().Add(time.Second))
	}
	ctx.Store(openBatches).Put(r.Key, batch+r.Value)
	return nil
}

// batches has timers of the wall clock. If they stand still, a batch may outgrow a Kafka record.
func batches(p *program, r *rand.Rand) {
	s := newScript(p, 1, func(b *topology.Builder) {
		b.Stream(in).Process("batch", func() *batcher { return new(batcher) }, openBatches, flushes).To(out)
	})
	size := oneOf(r, 10, 5000, 5000)
	s.tell("values of %d bytes", 2*size)
	for range 15 {
		s.after(700 * time.Millisecond)
		for range 10 {
			value := make([]byte, size)
			for i := range value {
				value[i] = byte(r.Uint32()) // so that it cannot be compressed
			}
			s.put(in, "key", fmt.Sprintf("%x", value))
		}
	}
}

// bypass calls a service for half of its keys, and merges the others in again.
func bypass(p *program, r *rand.Rand) {
	keys, endsInTable := oneOf(r, 10, 100, 1000), r.IntN(2) == 0
	needsCall := func(_, v string) bool { return v[0] == '0' }
	call := func(_ context.Context, _, v string) (string, error) {
		time.Sleep(50 * time.Millisecond)
		return v + "!", nil
	}
	calls := topology.Calls{AtOnce: 100, Timeout: 5 * time.Second}
	s := newScript(p, 1, func(b *topology.Builder) {
		all := b.Stream(in)
		if endsInTable {
			rest := all.Filter(func(k, v string) bool { return !needsCall(k, v) })
			all.Filter(needsCall).LookUpAsync("call", calls, call).Merge(rest).ToTable("last", few).To(out)
			return
		}
		split := all.Split()
		split.Branch("ask", needsCall).LookUpAsync("call", calls, call).Merge(split.Rest()).To(out)
	})
	s.tell("%d keys; ends in a table: %v", keys, endsInTable)
	s.after(time.Second)
	for i := range 1000 {
		s.put(in, fmt.Sprint(i%keys), fmt.Sprint(i%2, ":", i))
	}
}

// closingRecords ends its input with a record in each partition that is ahead of the wall clock.
func closingRecords(p *program, r *rand.Rand) {
	const partitions = 3
	s := newScript(p, partitions, func(b *topology.Builder) {
		b.Stream(in).GroupBy(byValue).Windowed(window.Tumbling(time.Hour)).Count("sales").Final().
			ByKey(func(_ window.Key[string], n int64) string { return fmt.Sprint(n) }).To(out)
	})
	ahead := oneOf(r, 2*time.Hour, 48*time.Hour)
	s.tell("the closing records are %v ahead", ahead)
	for i := range 24 {
		s.after(100 * time.Millisecond)
		s.put(in, fmt.Sprint("sale", i), fmt.Sprint("shop", i%12))
	}
	s.after(time.Second)
	for partition := range int32(partitions) {
		closing := s.put(in, "closing", "shop0")
		closing.Partition, closing.Timestamp = partition, s.now.Add(ahead)
	}
}

// badRecords has a record that cannot be decoded, and one at which a function panics.
func badRecords(p *program, r *rand.Rand) {
	policies := map[string]topology.Policy{"the default": {}, "stop": topology.Stop, "skip": topology.Skip,
		"dead": topology.DeadLetter("dead")}
	onDecode := oneOf(r, "the default", "stop", "skip", "dead", "dead", "dead")
	onProcess := oneOf(r, "the default", "stop", "skip", "skip", "dead", "dead")
	s := newScript(p, 1, func(b *topology.Builder) {
		b.Stream(topology.NewTopic("in", serde.String(), serde.JSON[int]())).
			MapValues(func(n int) string { return fmt.Sprint(100 / n) }).
			GroupByKey().Reduce("all", few, both).To(out)
	})
	s.tell("policies: %s for decoding, %s for functions", onDecode, onProcess)
	p.config.OnDecodeError, p.config.OnProcessError = policies[onDecode], policies[onProcess]
	p.topics, p.Outputs["dead"] = append(p.topics, topicSpec{"dead", 1, false}), nil
	for _, value := range []string{"1", "2", "", "0", "4", "five", "10"} {
		s.after(time.Second)
		s.put(in, oneOf(r, "a", "b"), value)
	}
}
