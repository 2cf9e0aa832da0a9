package topology_test

import (
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

func ExampleGlobalTable_OnChange() {
	flags := topology.JSONTopic[string]("flags")
	b := topology.NewUnordered()
	b.GlobalTable("flags", flags, store.FiniteKeys(100)).OnChange(func(name string, value *string) {
		if value == nil {
			fmt.Println(name, "is deleted")
		} else {
			fmt.Println(name, "is", *value)
		}
	})

	d := topologytest.Must(b.Build())
	d.Input(flags).Send("theme", "dark")
	d.Input(flags).SendNull("theme")
	// Output:
	// theme is dark
	// theme is deleted
}

func ExamplePolicy_AtMost() {
	in, out := topology.JSONTopic[string]("in"), topology.JSONTopic[string]("out")
	b := topology.NewUnordered()
	b.Stream(in, topology.OnError(topology.DeadLetter("bad").AtMost(1, time.Minute))).To(out)

	d := topologytest.Must(b.Build())
	d.Input(in).SendBytes([]byte("ann"), []byte("{"))
	d.Advance(time.Minute) // without this, the second failure would stop the application
	d.Input(in).SendBytes([]byte("ann"), []byte("{"))
	fmt.Println(len(d.DeadLetters("bad")))
	// Output: 2
}
