package manual

import (
	"errors"
	"reflect"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

// Each TestLimit shows the wrong result of an entry of docs/limits.md, and then its remedy.

const limitsDelay = 2 * time.Second

var limitsKeys = store.FiniteKeys(1000)

func limitsBuild(t *testing.T, declare func(*topology.Builder)) *topology.Topology {
	t.Helper()
	b := topology.NewStrict(limitsDelay)
	b.DefaultJSON()
	declare(b)
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	return top
}

func limitsDriver(t *testing.T, declare func(*topology.Builder), opts ...topologytest.Option) *topologytest.Driver {
	t.Helper()
	return topologytest.New(t, limitsBuild(t, declare), opts...)
}

// limitsExpect compares all values that were written to a topic.
func limitsExpect[V any](t *testing.T, d *topologytest.Driver, topic topology.Topic[string, V], want ...V) {
	t.Helper()
	var got []V
	for _, r := range d.Output(topic).Take() {
		got = append(got, r.Value)
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s has %v, want %v", topic.Name(), got, want)
	}
}

func limitsSum(sum, cents int) int { return sum + cents }

// An Output that is read before the commit is a consumer with read_uncommitted.
func TestLimitConsumerSeesAbortedResults(t *testing.T) {
	orders, invoices := topology.JSONTopic[int]("orders"), topology.JSONTopic[int]("invoices")
	d := limitsDriver(t, func(b *topology.Builder) { b.Stream(orders).To(invoices) }, topologytest.ManualCommit())
	uncommitted := d.Output(invoices)
	d.Input(orders).Send("o1", 500)
	uncommitted.Next("o1", 500)
	d.Abort()
	d.Commit()
	uncommitted.Next("o1", 500)

	limitsExpect(t, d, invoices, 500)
}

func TestLimitRepeatedEventCountsTwice(t *testing.T) {
	type payment struct {
		ID    string
		Cents int
	}
	payments, totals := topology.JSONTopic[payment]("payments"), topology.JSONTopic[int]("totals")
	run := func(deduplicates bool) *topologytest.Driver {
		d := limitsDriver(t, func(b *topology.Builder) {
			stream := b.Stream(payments)
			if deduplicates {
				stream = stream.Deduplicate("seen", time.Hour, func(_ string, p payment) string { return p.ID })
			}
			stream.MapValues(func(p payment) int { return p.Cents }).
				GroupByKey().Reduce("totals", limitsKeys, limitsSum).To(totals)
		})
		d.Input(payments).Send("ann", payment{"p1", 500})
		d.Input(payments).Send("ann", payment{"p1", 500})
		return d
	}
	limitsExpect(t, run(false), totals, 500, 1000)
	limitsExpect(t, run(true), totals, 500)
}

func TestLimitSideEffectIsRepeated(t *testing.T) {
	orders, mails := topology.JSONTopic[string]("orders"), topology.JSONTopic[string]("mails")
	sent := 0
	d := limitsDriver(t, func(b *topology.Builder) {
		b.Stream(orders).Peek(func(string, string) { sent++ }).To(mails)
	}, topologytest.ManualCommit())
	d.Input(orders).Send("o1", "tea")
	d.Abort()
	d.Commit()
	if sent != 2 {
		t.Errorf("the function has sent %d mails, want 2", sent)
	}

	limitsExpect(t, d, mails, "tea")
}

func TestLimitDeployLeavesAWrongCount(t *testing.T) {
	type ticket struct{ IsOpen, IsSpam bool }
	tickets, open := topology.JSONTopic[ticket]("tickets"), topology.JSONTopic[int64]("open")
	counting := func(counts func(ticket) bool) *topology.Topology {
		return limitsBuild(t, func(b *topology.Builder) {
			b.Table("tickets", tickets, limitsKeys).
				Filter(func(_ string, x ticket) bool { return counts(x) }).
				GroupBy(func(_ string, x ticket) (string, ticket) { return "all", x }).
				Count("open-tickets", limitsKeys).
				To(open)
		})
	}
	d := topologytest.New(t, counting(func(x ticket) bool { return x.IsOpen }))
	isSpam := map[string]bool{"t1": true, "t2": true, "t3": true, "t4": false, "t5": false}
	setAll := func(isOpen bool) {
		for id := range isSpam {
			d.Input(tickets).Send(id, ticket{isOpen, isSpam[id]})
		}
	}
	setAll(true)
	if err := d.Upgrade(counting(func(x ticket) bool { return x.IsOpen && !x.IsSpam })); err != nil {
		t.Fatal(err)
	}
	setAll(false)
	if got := d.Output(open).Map()["all"]; got != 3 {
		t.Errorf("all tickets are closed, and %d count as open; want 3", got)
	}
}

func TestLimitRenamedJSONFieldIsZero(t *testing.T) {
	type order struct {
		Product string `json:"product"`
		Cents   int    `json:"cents"`
	}
	type checkedOrder struct {
		Product string `json:"product"`
		Cents   *int   `json:"cents"`
	}
	renamed := []byte(`{"product": "tea", "amount": 500}`)
	orders, bills := topology.JSONTopic[order]("orders"), topology.JSONTopic[int]("bills")
	d := limitsDriver(t, func(b *topology.Builder) {
		b.Stream(orders).MapValues(func(o order) int { return o.Cents }).To(bills)
	})
	d.Input(orders).SendBytes([]byte("o1"), renamed)
	limitsExpect(t, d, bills, 0)

	checked := topology.JSONTopic[checkedOrder]("orders")
	d = limitsDriver(t, func(b *topology.Builder) {
		b.Stream(checked).TryMapValues(func(o checkedOrder) (int, error) {
			if o.Cents == nil {
				return 0, errors.New("the order has no cents")
			}
			return *o.Cents, nil
		}, topology.OnError(topology.DeadLetter("bad-orders"))).To(bills)
	})
	d.Input(checked).SendBytes([]byte("o1"), renamed)
	limitsExpect(t, d, bills)
	if letters := d.DeadLetters("bad-orders"); len(letters) != 1 {
		t.Errorf("there are %d dead letters, want 1", len(letters))
	}
}
