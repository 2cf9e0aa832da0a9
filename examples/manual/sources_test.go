package manual

import (
	"context"
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

func Example_sources() {
	plans := topology.NewTopic("plans", serde.String(), serde.String())
	b := topology.New()
	latest := b.Table("plans", plans, store.FiniteKeys(1000)).Store()
	changes := b.Stream(plans).GroupByKey().Count("changes", store.FiniteKeys(1000)).Store()

	d := topologytest.Must(b.Build())
	d.Input(plans).Send("ann", "free")
	d.Input(plans).Send("ann", "gold")
	fmt.Println(d.Store(latest).Get(context.Background(), "ann"))
	fmt.Println(d.Store(changes).Get(context.Background(), "ann"))
	// Output:
	// gold true <nil>
	// 2 true <nil>
}

var _ = func(b *topology.Builder, clicks topology.Topic[string, string]) {
	b.Stream(clicks, topology.From(topology.Ago(2*time.Hour)))
}

func Example_sourcesPattern() {
	logins := topology.JSONTopic[string]("logins") // gives the serdes; this topic need not exist
	all := topology.JSONTopic[string]("all-logins")
	b := topology.New()
	b.StreamMatching(logins, `logins-.*`, 6).To(all)

	d := topologytest.Must(b.Build())
	d.Input(topology.JSONTopic[string]("logins-eu")).Send("ann", "Oslo")
	d.Input(topology.JSONTopic[string]("logins-us")).Send("bo", "Boston")
	fmt.Println(d.Output(all).Map())
	// Output:
	// map[ann:Oslo bo:Boston]
}
