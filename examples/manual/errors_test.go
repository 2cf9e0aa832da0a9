package manual

import (
	"fmt"
	"strconv"

	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

func Example_errors() {
	typed, amounts := topology.JSONTopic[string]("typed"), topology.JSONTopic[int64]("amounts")
	parse := func(s string) (int64, error) { return strconv.ParseInt(s, 10, 64) }
	b := topology.New()
	b.Stream(typed).TryMapValues(parse, topology.OnError(topology.DeadLetter("bad"))).To(amounts)

	d := topologytest.Must(b.Build())
	d.Input(typed).Send("ann", "ten")
	d.Input(typed).Send("bo", "12")
	why, _ := d.DeadLetters("bad")[0].Headers.Get("__streams.errors.message")
	fmt.Printf("%v\n%s\n", d.Output(amounts).Map(), why)
	// Output:
	// map[bo:12]
	// strconv.ParseInt: parsing "ten": invalid syntax
}
