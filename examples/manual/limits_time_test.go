package manual

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

// These tests show the entries under "Event time" in docs/limits.md.

// limitsStatus returns the last status of a parcel whose scans are written in the given order.
func limitsStatus(t *testing.T, table func(*topology.Builder) topology.Table[string, string], scans ...limitsScan) string {
	statuses := topology.JSONTopic[string]("statuses")
	d := limitsDriver(t, func(b *topology.Builder) { table(b).To(statuses) })
	for _, s := range scans {
		d.Input(limitsScans).SendAt(d.At(s.at), "p1", s.status)
	}
	d.End()
	return d.Output(statuses).Map()["p1"]
}

type limitsScan struct {
	status string
	at     time.Duration
}

var limitsScans = topology.JSONTopic[string]("scans")

func limitsToTable(scans topology.Topic[string, string]) func(*topology.Builder) topology.Table[string, string] {
	return func(b *topology.Builder) topology.Table[string, string] {
		return b.Stream(scans).ToTable("statuses", limitsKeys)
	}
}

func TestLimitOlderRowWinsInATable(t *testing.T) {
	timed, scans := limitsScans.TimedByTimestamp(), []limitsScan{{"delivered", time.Second}, {"loaded", 0}}
	table := func(b *topology.Builder) topology.Table[string, string] {
		return b.Table("statuses", timed, limitsKeys)
	}
	if got := limitsStatus(t, table, scans...); got != "loaded" {
		t.Errorf("Table has %q, want loaded", got)
	}
	if got := limitsStatus(t, limitsToTable(timed), scans...); got != "delivered" {
		t.Errorf("ToTable has %q, want delivered", got)
	}
}

func TestLimitSlightDisorderInLogOrder(t *testing.T) {
	scans := []limitsScan{{"delivered", 300 * time.Millisecond}, {"loaded", 0}}
	if got := limitsStatus(t, limitsToTable(limitsScans), scans...); got != "loaded" {
		t.Errorf("in log order the status is %q, want loaded", got)
	}
	if got := limitsStatus(t, limitsToTable(limitsScans.TimedByTimestamp()), scans...); got != "delivered" {
		t.Errorf("with an event time the status is %q, want delivered", got)
	}
}

// The parcel is loaded at second 0, and delivered at second 1.
func TestLimitFastClockReversesTwoScans(t *testing.T) {
	for ahead, want := range map[time.Duration]string{2 * time.Second: "loaded", 0: "delivered"} {
		scans := []limitsScan{{"loaded", ahead}, {"delivered", time.Second}}
		if got := limitsStatus(t, limitsToTable(limitsScans.TimedByTimestamp()), scans...); got != want {
			t.Errorf("with a clock that is %v ahead the status is %q, want %q", ahead, got, want)
		}
	}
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

// "Processing old records" in docs/event-time.md describes this case.
func TestOrderNeedsThePriceThatCompactionRemoves(t *testing.T) {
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
		rows.SendAt(at(12, 5), "cy", customer{City: "Linz", At: at(10, 0)})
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
