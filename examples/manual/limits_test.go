package manual

import (
	"errors"
	"reflect"
	"testing"

	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

// Each TestLimit shows the wrong result of an entry of docs/limits.md, and then its remedy.

var limitsKeys = store.FiniteKeys(1000)

func limitsBuild(t *testing.T, declare func(*topology.Builder)) *topology.Topology {
	t.Helper()
	b := topology.New()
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

func TestLimitDeployMixesTwoUnitsInASum(t *testing.T) {
	payments, totals := topology.JSONTopic[int]("payments"), topology.JSONTopic[int]("totals")
	summing := func(centsPerUnit int) *topology.Topology {
		return limitsBuild(t, func(b *topology.Builder) {
			b.Stream(payments).MapValues(func(cents int) int { return cents / centsPerUnit }).
				GroupByKey().Reduce("totals", limitsKeys, limitsSum).To(totals)
		})
	}
	d := topologytest.New(t, summing(1))
	d.Input(payments).Send("ann", 500)
	if err := d.Upgrade(summing(100)); err != nil {
		t.Fatal(err)
	}
	d.Input(payments).Send("ann", 500)
	limitsExpect(t, d, totals, 500, 505)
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
