// Word count: lines in, a running count of each word out.
package main

import (
	"strings"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/cli"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

var (
	lines  = topology.NewTopic("lines", serde.String(), serde.String())
	counts = topology.NewTopic("word-counts", serde.String(), serde.Int64())
)

func wordCount() (*topology.Topology, error) {
	b := topology.New()
	b.Stream(lines).
		FlatMapValues(strings.FieldsSeq).
		GroupBy(func(_, word string) string { return word }).
		Count("words", store.FiniteKeys(1_000_000)).
		To(counts)
	return b.Build()
}

func main() {
	cli.Main(cli.Service{
		Topology: wordCount,
		Config:   kolk.Config{Application: "word-count", Brokers: []string{"localhost:9092"}, StateDir: "state"},
	})
}
