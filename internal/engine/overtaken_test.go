//go:build scenarios

package engine

import (
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

func TestOvertakenKeysHoldOnlyLaterRecords(t *testing.T) {
	source, task := new(graph.Node), new(Task)
	task.Sub = &graph.Sub{Inputs: []*graph.Input{{Node: source}}}
	task.queues = newQueues(task.Sub, 0, &Env{Plan: progress.New(new(graph.Graph), nil)})
	task.Add(0, nil, 10, 10)
	o := task.context().Overtaken(source)
	note := func(key int, offset int64, isStale bool) {
		task.Add(0, nil, offset+1, offset+1)
		if o.Wants(isStale) {
			o.Note([16]byte{byte(key), byte(key >> 8)}, offset, isStale)
		}
	}
	settled := func(when string, finished, since, want int64) {
		t.Helper()
		if got := task.Settled(0, finished, since); got != want {
			t.Errorf("%s: %d, want %d", when, got, want)
		}
	}
	settled("after a round trip under a former owner", 10, 9, 0)
	note(1, 10, true)
	settled("with a key that may be owed for long", 11, 10, 0)
	note(1, 11, false)
	note(2, 12, true)
	settled("before its answer is committed", 11, -1, 0)
	settled("after that", 13, -1, 12)
	note(2, 13, true)
	settled("overtaken again", 14, 13, 12)
	settled("after a round trip without an answer", 14, 14, 14)
	for i := range mostDebts + 1 {
		note(i, int64(14+i), true)
	}
	settled("with too many keys", 15+mostDebts, 14, 0)
}
