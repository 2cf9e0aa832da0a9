package input

import (
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/testing/sketch"
)

func newSingle() *Queues {
	g := sketch.Graph("a > !out")
	qs := New(Config{Sub: g.Subs[0], Plan: progress.New(g, nil)})
	qs.Start(0, 0, -1, &meta.Meta{PartitionTime: -1}, -1)
	return qs
}

func addOne(t *testing.T, qs *Queues) {
	offset := qs.Position(0)
	if err := qs.Add(0, []Record{{Offset: offset}}, offset+1, offset+1); err != nil {
		t.Fatal(err)
	}
}

func takeOne(t *testing.T, qs *Queues) {
	qs.SetTime(0, EventTime{At: 1})
	qs.Take(qs.Choose(0), -1)
	if err := qs.Pop(0); err != nil {
		t.Fatal(err)
	}
}

// A queue that is never empty must not keep processed records.
func TestQueueThatNeverRunsEmpty(t *testing.T) {
	qs := newSingle()
	addOne(t, qs)
	for range 2000 {
		addOne(t, qs)
		takeOne(t, qs)
	}
	if n := qs.Buffered(0); n != 1 {
		t.Fatalf("%d wait", n)
	}
	if c := cap(qs.all[0].recs); c > 16 {
		t.Errorf("room for %d records", c)
	}
}

func TestQueueAtRestGivesUpTheRoomOfItsBacklog(t *testing.T) {
	qs := newSingle()
	for range 500 {
		addOne(t, qs)
	}
	for range 500 {
		takeOne(t, qs)
	}
	qs.FreeQueues()
	if room, taken := cap(qs.all[0].recs), qs.TakenFrom(0); room != 0 || taken != 500 {
		t.Errorf("the queue has room for %d records, and counts %d as taken", room, taken)
	}
}
