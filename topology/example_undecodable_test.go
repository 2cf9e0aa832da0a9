package topology_test

import (
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

// On a source, OnError catches a poison pill: a record that cannot be decoded.
func ExampleOnError_undecodable() {
	amounts, copied := topology.JSONTopic[int64]("amounts"), topology.JSONTopic[int64]("copied")
	b := topology.NewStrict(2 * time.Second)

	b.Stream(amounts, topology.OnError(topology.DeadLetter("bad"))).To(copied)

	d := topologytest.Must(b.Build())
	d.Input(amounts).SendBytes([]byte("ann"), []byte("<html>"))
	d.Input(amounts).Send("bo", 12)
	fmt.Printf("output: %v\ndead letter: %s\n", d.Output(copied).Map(), d.DeadLetters("bad")[0].Value)
	// Output:
	// output: map[bo:12]
	// dead letter: <html>
}
