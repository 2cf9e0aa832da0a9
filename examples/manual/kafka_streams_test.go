package manual

import (
	"fmt"
	"strings"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

func Example_kafkaStreams() {
	lines := topology.NewTopic("lines", serde.String(), serde.String())
	counts := topology.NewTopic("word-counts", serde.String(), serde.Int64())
	b := topology.New()
	b.Stream(lines).
		FlatMapValues(strings.FieldsSeq).
		GroupBy(func(_, word string) string { return word }).
		Count("words", store.FiniteKeys(1_000_000)).
		To(counts)

	d := topologytest.Must(b.Build())
	d.Input(lines).Send("", "to be or not to be")
	fmt.Println(d.Output(counts).Map())
	// Output:
	// map[be:2 not:1 or:1 to:2]
}
