package inflight

import (
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

func TestKeysWithStaleAnswersHoldOnlyLaterRecords(t *testing.T) {
	source := new(graph.Node)
	sub := &graph.Sub{Inputs: []*graph.Input{{Node: source}}}
	queues := input.New(input.Config{Sub: sub, Plan: progress.New(new(graph.Graph), nil)})
	readUpTo := func(end int64) {
		if err := queues.Add(0, nil, end, end); err != nil {
			t.Fatal(err)
		}
	}
	var calls Calls
	calls.Open(Config{Sub: sub, Queues: queues})
	readUpTo(10)
	o := calls.StaleAnswers(source)
	note := func(key int, offset int64, isStale bool) {
		readUpTo(offset + 1)
		if o.Wants(isStale) {
			o.Note([16]byte{byte(key), byte(key >> 8)}, offset, isStale)
		}
	}
	settled := func(when string, finished, since, want int64) {
		t.Helper()
		if got := calls.Settled(0, finished, since); got != want {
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
	for i := range mostPending + 1 {
		note(i, int64(14+i), true)
	}
	settled("with too many keys", 15+mostPending, 14, 0)
}
