//go:build scenarios

package engine_test

import (
	"testing"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// awaitRows lets the first input wait for the rows of the second, which the first sub-topology writes.
func awaitRows(r *rig) {
	r.sub().Inputs[0].AwaitsRows, r.sub().Inputs[1].AwaitedOrigins = true, r.graph.Subs[0].Inputs
	r.env.Plan = progress.New(r.graph, func(*graph.Sub) int32 { return 2 })
	r.upstreamEnd = r.now + 10
}

func TestStreamWaitsForTheRowsThatWereOnTheBrokerBeforeIt(t *testing.T) {
	r := newRig(t, "c > @rows; a > !joined, rows > !row", awaitRows)
	r.add(0, 100)
	if r.pass(9); r.Wait(r.now).Reason != engine.Rows {
		t.Fatalf("while the table is not committed: %+v", r.Wait(r.now))
	}
	r.ends[1], r.upstreamEnd = 1, engine.NoLimit
	r.add(0, 110)
	r.pass(1)
	r.expect("before the row is fetched", "")
	r.add(1, 500)
	r.pass(10)
	r.expect("the second record needs another round", "!row 500, !joined 100")
}
