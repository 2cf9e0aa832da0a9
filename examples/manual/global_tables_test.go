package manual

import (
	"context"
	"fmt"

	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

func Example_global_tables() {
	topic := topology.JSONTopic[bool]("flags")
	b := topology.New()
	flags := b.GlobalTable("flags", topic, store.FiniteKeys(1000))
	flags.OnChange(func(name string, isOn *bool) { fmt.Println("changed:", name, isOn != nil && *isOn) })

	d := topologytest.Must(b.Build())
	d.Input(topic).Send("dark-mode", true)
	fmt.Println(d.Store(flags.Store()).Get(context.Background(), "dark-mode"))
	// Output:
	// changed: dark-mode true
	// true true <nil>
}
