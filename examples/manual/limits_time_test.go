package manual

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

// These tests show the entries under "Event time" in docs/limits.md.

func TestLimitOlderRecordWinsWithinAPartition(t *testing.T) {
	scans, statuses := topology.JSONTopic[string]("scans"), topology.JSONTopic[string]("statuses")
	run := func(sorts bool) *topologytest.Driver {
		d := limitsDriver(t, func(b *topology.Builder) {
			stream := b.Stream(scans)
			if sorts {
				stream = stream.InOrder("sorted", 10*time.Minute)
			}
			stream.ToTable("statuses", limitsKeys).To(statuses)
		})
		d.Input(scans).SendAt(d.At(5*time.Minute), "p1", "delivered")
		d.Input(scans).SendAt(d.At(0), "p1", "loaded")
		d.End()
		return d
	}
	limitsExpect(t, run(false), statuses, "delivered", "loaded")
	limitsExpect(t, run(true), statuses, "loaded", "delivered")
}

func TestLimitSlowRecordMissesATimeout(t *testing.T) {
	orders, payments := topology.JSONTopic[string]("orders"), topology.JSONTopic[string]("payments")
	reminders := topology.JSONTopic[string]("reminders")
	unpaid := topology.First("order", func(event string) bool { return event == "ordered" }).
		ThenNot("payment", func(event string) bool { return event == "paid" }).
		Within(time.Hour)
	run := func(sorts bool) *topologytest.Driver {
		d := limitsDriver(t, func(b *topology.Builder) {
			events := b.Stream(orders).Merge(b.Stream(payments))
			if sorts {
				events = events.InOrder("sorted", 10*time.Minute)
			}
			events.Sequence("unpaid", unpaid, func(id string, _ topology.Match[string]) string { return id }).To(reminders)
		}, topologytest.MaxIdle(limitsDelay))
		d.Input(orders).SendAt(d.At(0), "o1", "ordered")
		d.Advance(61 * time.Minute)
		d.Input(orders).SendAt(d.At(61*time.Minute), "o2", "ordered")
		d.Advance(3 * time.Minute)
		d.Input(payments).SendAt(d.At(59*time.Minute), "o1", "paid") // five minutes after the event
		d.Input(payments).SendAt(d.At(64*time.Minute), "o2", "paid")
		d.Advance(time.Minute)
		d.End()
		if drops := d.Drops(); len(drops) > 0 {
			t.Errorf("a drop tells of the slow record: %v", drops)
		}
		return d
	}
	limitsExpect(t, run(false), reminders, "o1")
	limitsExpect(t, run(true), reminders)
}

// limitsPriceRises sends an order between two changes of its price, and reads them as a backlog.
// The driver needs RandomSpeeds.
func limitsPriceRises(d *topologytest.Driver, isCompacted bool) {
	prices, orders := topology.JSONTopic[int]("prices"), topology.JSONTopic[string]("orders")
	d.Input(prices).SendAt(d.At(-4*time.Hour), "tea", 200)
	d.CatchUp()
	if !isCompacted {
		d.Input(prices).SendAt(d.At(-3*time.Hour), "tea", 250)
	}
	d.Input(orders).SendAt(d.At(-2*time.Hour), "tea", "o1")
	d.Input(prices).SendAt(d.At(-time.Hour), "tea", 300)
	d.CatchUp()
}

func limitsJoinPrices(b *topology.Builder) {
	prices := b.Table("prices", topology.JSONTopic[int]("prices"), limitsKeys)
	b.Stream(topology.JSONTopic[string]("orders")).
		JoinTable(prices, func(_ string, cents int) int { return cents }).
		To(topology.JSONTopic[int]("bills"))
}

func TestLimitCompactionRemovesThePriceOfAnOrder(t *testing.T) {
	for isCompacted, want := range map[bool]int{true: 200, false: 250} {
		d := limitsDriver(t, limitsJoinPrices, topologytest.RandomSpeeds(1))
		limitsPriceRises(d, isCompacted)
		limitsExpect(t, d, topology.JSONTopic[int]("bills"), want)
	}
}

func TestLimitGlobalTableGivesTheLatestPrice(t *testing.T) {
	bills := topology.JSONTopic[int]("bills")
	d := limitsDriver(t, func(b *topology.Builder) {
		prices := b.GlobalTable("prices", topology.JSONTopic[int]("prices"), limitsKeys)
		b.Stream(topology.JSONTopic[string]("orders")).
			JoinGlobal(prices, func(product, _ string) (string, bool) { return product, true },
				func(_ string, cents int) int { return cents }).
			To(bills)
	}, topologytest.RandomSpeeds(1))
	limitsPriceRises(d, false)
	limitsExpect(t, d, bills, 300)

	d = limitsDriver(t, limitsJoinPrices, topologytest.RandomSpeeds(1))
	limitsPriceRises(d, false)
	limitsExpect(t, d, bills, 250)
}

func TestLimitTombstoneOvertakesAnOrder(t *testing.T) {
	type customer struct {
		City      string
		IsDeleted bool
		At        time.Time
	}
	customers := topology.JSONTopic[customer]("customers").TimedBy(func(_ string, c customer) time.Time { return c.At })
	orders := topology.JSONTopic[time.Time]("orders").TimedBy(func(_ string, at time.Time) time.Time { return at })
	parcels := topology.JSONTopic[string]("parcels")
	run := func(usesTombstone bool) *topologytest.Driver {
		d := limitsDriver(t, func(b *topology.Builder) {
			existing := b.Table("customers", customers, limitsKeys).
				Filter(func(_ string, c customer) bool { return !c.IsDeleted })
			b.Stream(orders).JoinTable(existing, func(_ time.Time, c customer) string { return c.City }).To(parcels)
		}, topologytest.RandomSpeeds(1))
		at := func(hour, minute time.Duration) time.Time { return d.At((hour-24)*time.Hour + minute*time.Minute) }
		rows := d.Input(customers)
		rows.SendAt(at(8, 0), "ann", customer{City: "Bonn", At: at(8, 0)})
		rows.SendAt(at(11, 0), "bo", customer{City: "Graz", At: at(9, 0)}) // two hours after its change
		d.Input(orders).SendAt(at(11, 30), "ann", at(11, 30))
		if usesTombstone {
			rows.SendNullAt(at(12, 0), "ann")
		} else {
			rows.SendAt(at(12, 0), "ann", customer{IsDeleted: true, At: at(12, 0)})
		}
		d.CatchUp()
		return d
	}
	d := run(true)
	limitsExpect(t, d, parcels)
	if drops := d.Drops(processor.NoRow); len(drops) != 1 {
		t.Errorf("the drops are %v, want the order", drops)
	}

	limitsExpect(t, run(false), parcels, "Bonn")
}
