//go:build scenarios

package cost

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// Each function takes some time, and each operator is said to have worked as long as its own
// function has. One record in 61 is measured: 40 of the 2500 records, half of them even.
func TestTimeIsMeasuredByOperator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		work := func(ms int) { <-time.After(time.Duration(ms) * time.Millisecond) }
		p := newPipe(t, graph.Policy{}, func(b *topology.Builder) {
			b.Stream(numbers).
				Filter(func(_, v int64) bool { work(1); return v%2 == 0 }, topology.Named("even")).
				MapValues(func(v int64) int64 { work(2); return v }, topology.Named("copy")).
				GroupByKey().
				Aggregate("sum", serde.Int64(), store.FiniteKeys(1000), func(_, v, sum int64) int64 { work(3); return sum + v }).
				To(sums)
		})
		p.prepare(50)
		for range 5 {
			p.process(t)
		}
		var got []string
		for _, w := range p.task.NodeStats() {
			got = append(got, fmt.Sprintf("%s %d %v", w.Node.Name, w.Records, w.Busy.Round(time.Millisecond)))
		}
		want := "numbers-source 2500 0s, even 2500 2.44s, copy 1250 2.44s, " +
			"sum 1250 3.66s, sum-stream 1250 0s, sums-sink 1250 0s"
		if strings.Join(got, ", ") != want {
			t.Errorf("got %s\nwant %s", strings.Join(got, ", "), want)
		}
	})
}
