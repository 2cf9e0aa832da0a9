//go:build scenarios

package savepoint

import (
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// The table is its own changelog, so only the repartition topic shows the number of tasks.
func TestTaskWithoutACommitIsNoGrowth(t *testing.T) {
	rows := &graph.Input{Topic: graph.Topic{Name: "rows"}}
	moved := &graph.Input{Topic: graph.Topic{Name: "moved", Repartition: true}}
	committed := Partition{Metadata: new(meta.Meta).Encode()}
	for _, tasks := range []int32{2, 3} {
		partitions := []Partition{committed, committed, {Next: -1}}
		m := &Manifest{Application: "app", Topics: []*Topic{
			{Name: moved.Full("app"), Role: Internal, Partitions: partitions[:tasks]},
			{Name: "rows", Role: Input, Partitions: partitions},
		}}
		if _, count := m.Source(&graph.Sub{Inputs: []*graph.Input{rows, moved}}, rows); count != tasks {
			t.Errorf("the state of %d tasks counts as placed by %d partitions", tasks, count)
		}
	}
}
