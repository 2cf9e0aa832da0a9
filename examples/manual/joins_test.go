package manual

import (
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

func Example_joins() {
	prices := topology.JSONTopic[int]("prices")    // product -> cents
	orders := topology.JSONTopic[string]("orders") // product -> customer
	bills := topology.JSONTopic[string]("bills")
	bill := func(customer string, cents int) string { return fmt.Sprint(customer, " pays ", cents) }
	b := topology.New()
	table := b.Table("prices", prices, store.FiniteKeys(1000))
	b.Stream(orders).JoinTable(table, bill).To(bills)

	d := topologytest.Must(b.Build())
	d.Input(orders).SendAt(d.At(5*time.Minute), "tea", "ann") // before the first price
	d.Input(prices).SendAt(d.At(10*time.Minute), "tea", 200)
	d.Input(orders).SendAt(d.At(20*time.Minute), "tea", "bo")
	d.Input(prices).SendAt(d.At(30*time.Minute), "tea", 250)
	d.Input(orders).SendAt(d.At(40*time.Minute), "tea", "cy")
	d.Input(orders).SendAt(d.At(25*time.Minute), "tea", "di") // out of order
	for _, r := range d.Output(bills).Take() {
		fmt.Println(r.Value)
	}
	// Output:
	// bo pays 200
	// cy pays 250
	// di pays 250
}

func joinsTopics() (prices topology.Topic[string, int], orders, bills topology.Topic[string, string]) {
	return topology.JSONTopic[int]("prices"), topology.JSONTopic[string]("orders"), topology.JSONTopic[string]("bills")
}

// joinsSend sends the prices and orders of the page's picture.
func joinsSend(b *topology.Builder) *topologytest.Driver {
	prices, orders, _ := joinsTopics()
	d := topologytest.Must(b.Build())
	d.Input(orders).SendAt(d.At(5*time.Minute), "tea", "ann")
	d.Input(prices).SendAt(d.At(10*time.Minute), "tea", 200)
	d.Input(orders).SendAt(d.At(20*time.Minute), "tea", "bo")
	d.Input(prices).SendAt(d.At(30*time.Minute), "tea", 250)
	d.Input(orders).SendAt(d.At(40*time.Minute), "tea", "cy")
	d.Input(orders).SendAt(d.At(25*time.Minute), "tea", "di")
	return d
}

func joinsPrint(d *topologytest.Driver) {
	_, _, bills := joinsTopics()
	for _, r := range d.Output(bills).Take() {
		fmt.Println(r.Value)
	}
}

func Example_joinsLeft() {
	prices, orders, bills := joinsTopics()
	b := topology.New()
	table := b.Table("prices", prices, store.FiniteKeys(1000))
	b.Stream(orders).LeftJoinTable(table, func(customer string, cents *int) string {
		if cents == nil {
			return customer + " has no price"
		}
		return fmt.Sprint(customer, " pays ", *cents)
	}).To(bills)
	joinsPrint(joinsSend(b))
	// Output:
	// ann has no price
	// bo pays 200
	// cy pays 250
	// di pays 250
}

func Example_joinsWithin() {
	prices, orders, bills := joinsTopics()
	b := topology.New()
	bill := func(customer string, cents int) string { return fmt.Sprint(customer, " pays ", cents) }
	table := b.Table("prices", prices, store.FiniteKeys(1000))
	b.Stream(orders).JoinTableWithin("early-orders", table, 15*time.Minute, bill).To(bills)
	joinsPrint(joinsSend(b))
	// Output:
	// ann pays 200
	// bo pays 200
	// cy pays 250
	// di pays 250
}

func Example_joinsAsOf() {
	prices, orders, bills := joinsTopics()
	b := topology.New()
	bill := func(customer string, cents int) string { return fmt.Sprint(customer, " pays ", cents) }
	history := b.VersionedTable("prices", prices, store.FiniteKeys(1000), 24*time.Hour)
	b.Stream(orders).JoinAsOf(history, bill).To(bills)
	joinsPrint(joinsSend(b))
	// Output:
	// bo pays 200
	// cy pays 250
	// di pays 200
}

func Example_joinsOnDrop() {
	prices, orders, bills := joinsTopics()
	b := topology.New()
	bill := func(customer string, cents int) string { return fmt.Sprint(customer, " pays ", cents) }
	table := b.Table("prices", prices, store.FiniteKeys(1000))
	b.Stream(orders).JoinTable(table, bill, topology.OnDrop(topology.DeadLetter("unpriced"), processor.NoRow)).To(bills)
	d := joinsSend(b)
	for _, r := range d.DeadLetters("unpriced") {
		fmt.Printf("%s %s\n", r.Key, r.Value)
	}
	// Output:
	// tea "ann"
}

func Example_joinsGlobal() {
	prices, _, bills := joinsTopics()
	b := topology.New()
	baskets := topology.JSONTopic[string]("baskets") // customer -> product
	all := b.GlobalTable("prices", prices, store.FiniteKeys(1000))
	b.Stream(baskets).JoinGlobal(all,
		func(_, product string) (string, bool) { return product, true }, // the key to look up
		func(product string, cents int) string { return fmt.Sprint(product, " for ", cents) },
	).To(bills)

	d := topologytest.Must(b.Build())
	d.Input(prices).Send("tea", 200)
	d.Input(baskets).Send("ann", "tea")
	fmt.Println(d.Output(bills).Map())
	// Output:
	// map[ann:tea for 200]
}

// joinsPay sends the orders and payments of the page's second picture, and prints the results.
func joinsPay(b *topology.Builder, orders, payments, statuses topology.Topic[string, string]) {
	d := topologytest.Must(b.Build())
	d.Input(orders).SendAt(d.At(0), "o1", "tea")
	d.Input(orders).SendAt(d.At(10*time.Minute), "o2", "jam")
	d.Input(payments).SendAt(d.At(20*time.Minute), "o1", "card")
	d.Input(payments).SendAt(d.At(50*time.Minute), "o2", "cash")
	for _, r := range d.Output(statuses).Take() {
		fmt.Println(r.Key, r.Value)
	}
}

func Example_joinsStreams() {
	orders, payments := topology.JSONTopic[string]("orders"), topology.JSONTopic[string]("payments")
	statuses := topology.JSONTopic[string]("statuses")
	b := topology.New()
	halfAnHour := window.Following(30 * time.Minute).Grace(5 * time.Minute)
	b.Stream(orders).Join("paid", b.Stream(payments), halfAnHour, func(item, method string) string {
		return item + " paid by " + method
	}).To(statuses)

	d := topologytest.Must(b.Build())
	d.Input(orders).SendAt(d.At(0), "o1", "tea")
	d.Input(orders).SendAt(d.At(10*time.Minute), "o2", "jam")
	d.Input(payments).SendAt(d.At(20*time.Minute), "o1", "card")
	d.Input(payments).SendAt(d.At(50*time.Minute), "o2", "cash")
	for _, r := range d.Output(statuses).Take() {
		fmt.Println(r.Key, r.Value)
	}
	// Output:
	// o1 tea paid by card
}

func Example_joinsStreamsLeft() {
	orders, payments := topology.JSONTopic[string]("orders"), topology.JSONTopic[string]("payments")
	statuses := topology.JSONTopic[string]("statuses")
	b := topology.New()
	halfAnHour := window.Following(30 * time.Minute).Grace(5 * time.Minute)
	b.Stream(orders).LeftJoin("paid", b.Stream(payments), halfAnHour, func(item string, method *string) string {
		if method == nil {
			return item + " unpaid"
		}
		return item + " paid by " + *method
	}).To(statuses)
	joinsPay(b, orders, payments, statuses)
	// Output:
	// o1 tea paid by card
	// o2 jam unpaid
}

func Example_joinsTables() {
	names, cities := topology.JSONTopic[string]("names"), topology.JSONTopic[string]("cities")
	labels := topology.JSONTopic[string]("labels")
	b := topology.New()
	customers := store.FiniteKeys(1000)
	b.Table("names", names, customers).
		Join(b.Table("cities", cities, customers), func(name, city string) string { return name + ", " + city }).
		To(labels)

	d := topologytest.Must(b.Build())
	d.Input(names).Send("c1", "Ann") // no result yet
	d.Input(cities).Send("c1", "Oslo")
	d.Input(cities).Send("c1", "Rome")
	d.Input(names).SendNull("c1")
	for _, r := range d.Output(labels).Take() {
		fmt.Printf("%s %q deleted=%t\n", r.Key, r.Value, r.Deleted)
	}
	// Output:
	// c1 "Ann, Oslo" deleted=false
	// c1 "Ann, Rome" deleted=false
	// c1 "" deleted=true
}

func Example_joinsForeign() {
	labels := topology.JSONTopic[string]("labels")
	b := topology.New()
	orders := topology.JSONTopic[string]("orders") // order -> customer
	cities := topology.JSONTopic[string]("cities") // customer -> city
	b.Table("orders", orders, store.FiniteKeys(100_000)).
		JoinForeign("order-city", b.Table("cities", cities, store.FiniteKeys(1000)),
			func(_, customer string) (string, bool) { return customer, true }, // the foreign key
			func(customer, city string) string { return customer + " in " + city }).
		To(labels)

	d := topologytest.Must(b.Build())
	d.Input(cities).Send("ann", "Oslo")
	d.Input(orders).Send("o1", "ann")
	d.Input(orders).Send("o2", "ann")
	d.Input(cities).Send("ann", "Rome") // updates both orders
	for _, r := range d.Output(labels).Take() {
		fmt.Println(r.Key, r.Value)
	}
	// Output:
	// o1 ann in Oslo
	// o2 ann in Oslo
	// o1 ann in Rome
	// o2 ann in Rome
}

func Example_joinsLeftWithin() {
	prices, orders, bills := joinsTopics()
	b := topology.New()
	table := b.Table("prices", prices, store.FiniteKeys(1000))
	b.Stream(orders).LeftJoinTableWithin("early-orders", table, 3*time.Minute, func(customer string, cents *int) string {
		if cents == nil {
			return customer + " has no price"
		}
		return fmt.Sprint(customer, " pays ", *cents)
	}).To(bills)
	joinsPrint(joinsSend(b))
	// Output:
	// ann has no price
	// bo pays 200
	// cy pays 250
	// di pays 250
}

func Example_joinsLeftForeign() {
	orders, cities := topology.JSONTopic[string]("orders"), topology.JSONTopic[string]("cities")
	labels := topology.JSONTopic[string]("labels")
	b := topology.New()
	b.Table("orders", orders, store.FiniteKeys(100_000)).
		LeftJoinForeign("order-city", b.Table("cities", cities, store.FiniteKeys(1000)),
			func(_, customer string) (string, bool) { return customer, customer != "" },
			func(customer string, city *string) string {
				if city == nil {
					return "no city"
				}
				return customer + " in " + *city
			}).
		To(labels)

	d := topologytest.Must(b.Build())
	d.Input(cities).Send("ann", "Oslo")
	d.Input(orders).Send("o1", "ann")
	d.Input(orders).Send("o2", "") // no customer
	fmt.Println(d.Output(labels).Map())
	// Output:
	// map[o1:ann in Oslo o2:no city]
}
