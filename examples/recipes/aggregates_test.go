package recipes

import (
	"fmt"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

func Example_anotherKeyForATable() {
	b := builder()
	owners := topology.JSONTopic[string]("owners") // mail address -> customer
	mails := topology.JSONTopic[string]("mails")   // customer -> mail address
	customers := store.FiniteKeys(100_000)
	b.Table("mails", mails, customers).
		GroupBy(func(customer, mail string) (string, string) { return mail, customer }).
		Min("by-mail", customers, func(customer string) string { return customer }).
		To(owners)
	d := topologytest.Must(b.Build())
	d.Input(mails).Send("ann", "ann@old.example")
	d.Input(mails).Send("bob", "bob@old.example")
	d.Input(mails).Send("ann", "ann@new.example")
	d.Input(mails).SendNull("bob")
	fmt.Println(d.Output(owners).Map())
	// Output: map[ann@new.example:ann]
}

func Example_cumulatingWindows() {
	b := builder()
	const period, step = time.Hour, 20 * time.Minute
	type periodOf struct {
		Depot string
		Start time.Time
	}
	soFar := topology.JSONTopic[string]("so-far")
	b.Stream(scans).
		GroupBy(func(_ string, s scan) periodOf { return periodOf{s.Depot, s.At.UTC().Truncate(period)} }).
		Sliced(window.Hopping(period, step).Grace(5 * time.Minute)).
		Count("steps").
		Final().
		Filter(func(k window.Key[periodOf], _ int64) bool { return !k.Start().After(k.Key.Start) }).
		Map(func(k window.Key[periodOf], n int64) (string, string) {
			return k.Key.Depot, fmt.Sprint(n, " until ", k.End().UTC().Format("15:04"))
		}).
		To(soFar)
	show(b, soFar)
	// Output:
	// north 2 until 09:20
	// north 3 until 09:40
	// south 1 until 09:40
	// north 3 until 10:00
	// south 2 until 10:00
	// west 1 until 10:00
}

func Example_overAggregation() {
	b := builder()
	const reach = 30 * time.Minute
	rates := topology.JSONTopic[string]("rates")
	b.Stream(scans).
		MapValues(func(s scan) []scan { return []scan{s} }).
		GroupByKey().
		Reduce("recent", store.TTL(2*reach), func(recent, next []scan) []scan {
			isOld := func(s scan) bool { return next[0].At.Sub(s.At) > reach }
			return slices.DeleteFunc(slices.Concat(recent, next), isOld)
		}).
		Stream().
		MapValues(func(recent []scan) string { return fmt.Sprint(recent[len(recent)-1].Status, " ", len(recent)) }).
		To(rates)
	show(b, rates)
	// Output:
	// p1 received 1
	// p2 received 1
	// p2 sorted 2
	// p2 loaded 3
	// p1 loaded 1
	// p1 delivered 2
}
