package manual

import (
	"fmt"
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

func Example_transformingSharedValue() {
	cards := topology.JSONTopic[[]string]("cards")
	masked, archive := topology.JSONTopic[[]string]("masked"), topology.JSONTopic[string]("archive")
	b := topology.New()

	stream := b.Stream(cards)
	stream.MapValues(func(numbers []string) []string {
		for i, n := range numbers {
			numbers[i] = "****" + n[len(n)-4:]
		}
		return numbers
	}).To(masked)
	stream.MapValues(func(numbers []string) string { return strings.Join(numbers, ",") }).To(archive)

	d := topologytest.Must(b.Build())
	d.Input(cards).Send("ann", []string{"12345678"})
	fmt.Println(d.Output(masked).Map(), d.Output(archive).Map())
	// Output:
	// map[ann:[****5678]] map[ann:12345678]
}

func Example_transformingSkipUnchanged() {
	type customer struct {
		City   string
		Logins int
	}
	customers, cities := topology.JSONTopic[customer]("customers"), topology.JSONTopic[string]("cities")
	b := topology.New()

	b.Table("customers", customers, store.FiniteKeys(1000)).
		MapValues(func(c customer) string { return c.City }).
		Stored("cities").
		SkipUnchanged().
		To(cities)

	d := topologytest.Must(b.Build())
	d.Input(customers).Send("ann", customer{City: "Oslo", Logins: 1})
	d.Input(customers).Send("ann", customer{City: "Oslo", Logins: 2}) // sends nothing
	d.Input(customers).Send("ann", customer{City: "Rome", Logins: 3})
	for _, r := range d.Output(cities).Take() {
		fmt.Println(r.Key, r.Value)
	}
	// Output:
	// ann Oslo
	// ann Rome
}
