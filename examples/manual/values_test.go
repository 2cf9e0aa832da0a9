package manual

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

func Example_values() {
	cards := topology.JSONTopic[[]string]("cards")
	masked, archive := topology.JSONTopic[[]string]("masked"), topology.JSONTopic[string]("archive")
	b := topology.New()

	stream := b.Stream(cards)
	stream.MapValues(func(numbers []string) []string {
		numbers = slices.Clone(numbers) // without this line, the archive gets the masks too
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
