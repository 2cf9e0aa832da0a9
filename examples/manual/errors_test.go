package manual

import (
	"fmt"
	"strconv"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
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

var _ = func(c *kolk.Config) {
	c.OnDecodeError = topology.DeadLetter("bad")
	c.OnProcessError = topology.DeadLetter("bad").AtMost(10, time.Minute)
}

func Example_errorsOnDrop() {
	clicks := topology.JSONTopic[string]("clicks")
	b := topology.New()

	b.Stream(clicks).GroupByKey().
		Windowed(window.Tumbling(time.Hour).Grace(5*time.Minute)).
		Count("hourly", topology.OnDrop(topology.DeadLetter("late-clicks"), processor.Late))

	d := topologytest.Must(b.Build())
	d.Input(clicks).SendAt(d.At(2*time.Hour), "ann", "/home")
	d.Input(clicks).SendAt(d.At(10*time.Minute), "bo", "/cart") // its hour has closed
	for _, r := range d.DeadLetters("late-clicks") {
		node, _ := r.Headers.Get("kolk.node")
		reason, _ := r.Headers.Get("kolk.reason")
		fmt.Printf("%s %s: %s at %s\n", r.Key, r.Value, reason, node)
	}
	// Output:
	// bo "/cart": late at hourly
}
