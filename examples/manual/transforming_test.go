package manual

import (
	"context"
	"fmt"
	"iter"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

func Example_transformingFilter() {
	comments, accepted := topology.JSONTopic[string]("comments"), topology.JSONTopic[string]("accepted")
	b := topology.New()
	b.Stream(comments).
		Filter(func(user, _ string) bool { return user != "spambot" }).
		MapValues(strings.ToLower).
		To(accepted)

	d := topologytest.Must(b.Build())
	d.Input(comments).Send("ann", "Nice SHOES")
	d.Input(comments).Send("spambot", "BUY NOW")
	fmt.Println(d.Output(accepted).Map())
	// Output:
	// map[ann:nice shoes]
}

func Example_transformingFlatMap() {
	baskets, items := topology.JSONTopic[string]("baskets"), topology.JSONTopic[string]("items")
	b := topology.New()

	b.Stream(baskets).
		FlatMapValues(strings.FieldsSeq).
		Map(func(user, item string) (string, string) { return item, "bought by " + user }).
		To(items)

	d := topologytest.Must(b.Build())
	d.Input(baskets).Send("ann", "tea milk")
	fmt.Println(d.Output(items).Map())
	// Output:
	// map[milk:bought by ann tea:bought by ann]
}

func Example_transformingFlatMapKeys() {
	calls, contacts := topology.JSONTopic[string]("calls"), topology.JSONTopic[string]("contacts")
	b := topology.New()

	b.Stream(calls).
		FlatMap(func(caller, callee string) iter.Seq2[string, string] {
			return func(yield func(string, string) bool) {
				if yield(caller, "called "+callee) {
					yield(callee, "was called by "+caller)
				}
			}
		}).
		To(contacts)

	d := topologytest.Must(b.Build())
	d.Input(calls).Send("ann", "bo")
	fmt.Println(d.Output(contacts).Map())
	// Output:
	// map[ann:called bo bo:was called by ann]
}

func Example_transformingPeek() {
	comments, accepted := topology.JSONTopic[string]("comments"), topology.JSONTopic[string]("accepted")
	b := topology.New()

	b.Stream(comments).Peek(func(user, text string) { fmt.Println(user, "wrote", text) }).To(accepted)

	d := topologytest.Must(b.Build())
	d.Input(comments).Send("ann", "hello")
	// Output:
	// ann wrote hello
}

func Example_transformingSelectKey() {
	orders, customers := topology.JSONTopic[string]("orders"), topology.JSONTopic[string]("customers")
	labels := topology.JSONTopic[string]("labels")
	b := topology.New()

	cities := b.Table("cities", customers, store.FiniteKeys(1000))
	b.Stream(orders).
		SelectKey(func(_, customer string) string { return customer }).
		Repartition("by-customer").
		JoinTable(cities, func(_, city string) string { return "ship to " + city }).
		To(labels)

	d := topologytest.Must(b.Build())
	d.Input(customers).Send("ann", "Oslo")
	d.Input(orders).Send("order-1", "ann")
	fmt.Println(d.Output(labels).Map())
	// Output:
	// map[ann:ship to Oslo]
}

func Example_transformingSplit() {
	payments, review := topology.JSONTopic[int64]("payments"), topology.JSONTopic[int64]("review")
	refunds, approved := topology.JSONTopic[int64]("refunds"), topology.JSONTopic[int64]("approved")
	b := topology.New()

	split := b.Stream(payments).Split()
	split.Branch("large", func(_ string, cents int64) bool { return cents >= 100_000 }).To(review)
	split.Branch("negative", func(_ string, cents int64) bool { return cents < 0 }).To(refunds)
	split.Rest().To(approved)

	d := topologytest.Must(b.Build())
	d.Input(payments).Send("p1", 250_000)
	d.Input(payments).Send("p2", -500)
	d.Input(payments).Send("p3", 990)
	fmt.Println("review:  ", d.Output(review).Map())
	fmt.Println("refunds: ", d.Output(refunds).Map())
	fmt.Println("approved:", d.Output(approved).Map())
	// Output:
	// review:   map[p1:250000]
	// refunds:  map[p2:-500]
	// approved: map[p3:990]
}

func Example_transformingMerge() {
	webOrders, phoneOrders := topology.JSONTopic[string]("web-orders"), topology.JSONTopic[string]("phone-orders")
	orders := topology.JSONTopic[string]("orders")
	b := topology.New()

	b.Stream(webOrders).Merge(b.Stream(phoneOrders)).To(orders)

	d := topologytest.Must(b.Build())
	d.Input(webOrders).Send("ann", "tea")
	d.Input(phoneOrders).Send("bo", "milk")
	fmt.Println(d.Output(orders).Map())
	// Output:
	// map[ann:tea bo:milk]
}

func Example_transformingToEach() {
	logs := topology.JSONTopic[string]("logs")
	b := topology.New()

	b.Stream(logs).ToEach(logs, func(tenant, _ string) string { return "logs-" + tenant })

	d := topologytest.Must(b.Build())
	d.Input(logs).Send("acme", "login")
	d.Input(logs).Send("globex", "logout")
	for _, topic := range []string{"logs-acme", "logs-globex"} {
		fmt.Printf("%s has %s\n", topic, d.Records(topic)[0].Value)
	}
	// Output:
	// logs-acme has "login"
	// logs-globex has "logout"
}

func Example_transformingHeaders() {
	events, stamped := topology.JSONTopic[string]("events"), topology.JSONTopic[string]("stamped")
	b := topology.New()

	type record = processor.FixedKeyRecord[string, string]
	b.Stream(events).
		MapRecordValues(func(r record) record {
			origin, _ := r.Headers.Get("origin")
			r.Headers = r.Headers.Without("origin").With("checked-by", []byte("shop"))
			return r.WithValue(fmt.Sprintf("%s from %s at %s", r.Value, origin, r.Time.UTC().Format("15:04")))
		}).
		To(stamped)

	d := topologytest.Must(b.Build())
	d.Input(events).SendRecord(processor.Record[string, string]{
		Key: "ann", Value: "login", Time: d.At(9 * time.Hour),
		Headers: processor.Headers{}.With("origin", []byte("web")),
	})
	out := d.Output(stamped).Take()[0]
	fmt.Println(out.Value)
	for name, value := range out.Headers.All() {
		fmt.Printf("header %s=%s\n", name, value)
	}
	// Output:
	// login from web at 09:00
	// header checked-by=shop
}

func Example_transformingTableFilter() {
	plans, paying := topology.JSONTopic[string]("plans"), topology.JSONTopic[string]("paying")
	b := topology.New()

	b.Table("plans", plans, store.FiniteKeys(1000)).
		Filter(func(_, plan string) bool { return plan != "free" }).
		MapValues(strings.ToUpper).
		To(paying)

	d := topologytest.Must(b.Build())
	d.Input(plans).SendAt(d.At(0), "ann", "pro")
	d.Input(plans).SendAt(d.At(time.Hour), "ann", "free")
	for _, r := range d.Output(paying).Take() {
		fmt.Println(r)
	}
	// Output:
	// ann=PRO at 2026-01-01T00:00:00.000Z
	// ann deleted at 2026-01-01T01:00:00.000Z
}

func Example_transformingSkipUnchanged() {
	orders, labels := topology.JSONTopic[string]("orders"), topology.JSONTopic[string]("labels")
	b := topology.New()

	type customer struct {
		City   string
		Logins int
	}
	customers := topology.JSONTopic[customer]("customers")
	cities := b.Table("customers", customers, store.FiniteKeys(1000)).
		MapValues(func(c customer) string { return c.City }).
		Stored("cities").
		SkipUnchanged()
	b.Table("orders", orders, store.FiniteKeys(100_000)).
		JoinForeign("order-city", cities,
			func(_, customer string) (string, bool) { return customer, true },
			func(customer, city string) string { return customer + " in " + city }).
		To(labels)

	d := topologytest.Must(b.Build())
	d.Input(customers).Send("ann", customer{"Oslo", 1})
	d.Input(orders).Send("o1", "ann")
	d.Input(customers).Send("ann", customer{"Oslo", 2}) // sends nothing
	d.Input(customers).Send("ann", customer{"Rome", 3})
	for _, r := range d.Output(labels).Take() {
		fmt.Println(r.Key, r.Value)
	}
	// Output:
	// o1 ann in Oslo
	// o1 ann in Rome
}

func Example_transformingToTable() {
	logins, updates := topology.JSONTopic[string]("logins"), topology.JSONTopic[string]("updates")
	b := topology.New()

	lastCity := b.Stream(logins).ToTable("last-city", store.FiniteKeys(1000))
	lastCity.Stream().To(updates)
	rows := lastCity.Store()

	d := topologytest.Must(b.Build())
	d.Input(logins).Send("ann", "Oslo")
	d.Input(logins).Send("ann", "Rome")
	city, _, _ := d.Store(rows).Get(context.Background(), "ann")
	fmt.Println("row:", city)
	for _, r := range d.Output(updates).Take() {
		fmt.Println("event:", r.Value)
	}
	// Output:
	// row: Rome
	// event: Oslo
	// event: Rome
}

func Example_transformingChanges() {
	plans, news := topology.JSONTopic[string]("plans"), topology.JSONTopic[string]("news")
	b := topology.New()

	b.Table("plans", plans, store.FiniteKeys(1000)).
		Changes(func(_ string, c topology.Change[string]) string {
			switch {
			case c.New == nil:
				return "left"
			case c.Old == nil:
				return "joined with " + *c.New
			}
			return "changed from " + *c.Old + " to " + *c.New
		}).
		To(news)

	d := topologytest.Must(b.Build())
	d.Input(plans).Send("ann", "free")
	d.Input(plans).Send("ann", "pro")
	d.Input(plans).SendNull("ann") // a tombstone
	for _, r := range d.Output(news).Take() {
		fmt.Println(r.Key, r.Value)
	}
	// Output:
	// ann joined with free
	// ann changed from free to pro
	// ann left
}
