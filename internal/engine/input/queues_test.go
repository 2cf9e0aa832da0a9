package input

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/order"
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

func TestArrivalsStayFewAndHardlyLengthenAWait(t *testing.T) {
	const wait = 20_000
	var a arrivals
	for now := range int64(10 * wait) { // a record in each ms, and none is done
		a.note(now+1, 0, now, wait)
		oldest := max(now-wait+1, 0)
		if got := a.of(oldest, now); got < oldest || got > oldest+wait/100 {
			t.Fatalf("at %d, the record of %d counts from %d", now, oldest, got)
		}
	}
	if len(a.all) > mostArrivals {
		t.Errorf("there are %d arrivals", len(a.all))
	}
}

func TestRecordThatReplacesALostOneWaitsAnew(t *testing.T) {
	var a arrivals
	a.note(10, 0, 100, 50)
	a.note(20, 0, 110, 50)
	a.truncate(5)
	a.note(8, 0, 120, 50)
	if kept, replaced := a.of(4, 130), a.of(5, 130); kept != 100 || replaced != 120 {
		t.Errorf("got %d and %d, want 100 and 120", kept, replaced)
	}
}

// An earlier record may have reached the empty source since, and its fetch may be slow.
func TestEndOfAnEmptySourceIsConfirmedAfterTheWait(t *testing.T) {
	for first, want := range map[string]Reason{"c": Unconfirmed, "r": Frontier} {
		g := sketch.Graph("a > @r", first+" > !out, b > !out")
		g.IsOrdered = true
		g.PlanOrder()
		plan, sub := progress.New(g, nil), g.Subs[1]
		qs := New(Config{Sub: sub, Plan: plan, MaxIdle: 30, HasOldEnds: true})
		qs.FindMeetings(false)
		for i := range sub.Inputs {
			qs.Start(i, 0, 0, &meta.Meta{PartitionTime: -1}, -1)
		}
		stamp := order.Stamp{Place: order.Place{Time: 5}}
		if err := qs.Add(0, []Record{{Headers: []Header{{Key: order.Header, Value: stamp.Append(nil)}}}}, 1, 1); err != nil {
			t.Fatal(err)
		}
		qs.SetTime(0, EventTime{At: 5})
		survey := func(now int64) {
			passed := &meta.Meta{Marks: &meta.Marks{Order: meta.Order{Place: meta.Some(9)}}}
			all := []progress.Partition{{Input: g.Subs[0].Inputs[0], Meta: passed, Limit: NoLimit}}
			for i, in := range sub.Inputs {
				all = append(all, progress.Partition{TopicPartition: qs.all[i].partition, Input: in, End: qs.Position(i),
					Limit: NoLimit})
			}
			surveyor := progress.Surveyor{Plan: plan}
			qs.Answer(qs.Question(now), surveyor.Survey(all, time.UnixMilli(now)))
		}
		qs.Choose(100)
		survey(129)
		if _, w := qs.Wait(130); w.Reason != want {
			t.Errorf("%s, with a survey from within the wait: got %+v, want the reason %d", first, w, want)
		}
		survey(130)
		if got := qs.Choose(130); got != 0 {
			t.Errorf("%s, with a survey from its end: got input %d", first, got)
		}
	}
}

func TestOnlyRecordsThatMaxIdleHoldsAreNoBacklog(t *testing.T) {
	const maxIdle = 5000
	// The first input has three records. The second is empty, or has a later record.
	open := func(isQuiet bool) *Queues {
		g := sketch.Graph("a > !out, b > !out")
		g.IsOrdered = true
		g.PlanOrder()
		qs := New(Config{Sub: g.Subs[0], Plan: progress.New(g, nil), MaxIdle: maxIdle})
		for i := range 2 {
			qs.Start(i, 0, 0, &meta.Meta{PartitionTime: -1}, -1)
		}
		for range 3 {
			addOne(t, qs)
		}
		if !isQuiet {
			if err := qs.Add(1, []Record{{}}, 1, 1); err != nil {
				t.Fatal(err)
			}
			qs.SetTime(1, EventTime{At: 9})
		}
		qs.SetTime(0, EventTime{At: 10})
		qs.Choose(0)
		return qs
	}
	take := func(qs *Queues, now int64) {
		qs.Take(qs.Choose(now), -1)
		if err := qs.Pop(0); err != nil {
			t.Fatal(err)
		}
		qs.SetTime(0, EventTime{At: 10})
	}
	expect := func(qs *Queues, now int64, want bool) {
		t.Helper()
		if got := qs.LagsByMaxIdle(now); got != want {
			t.Errorf("at %d: got %t", now, got)
		}
	}
	quiet, busy := open(true), open(false)
	expect(quiet, 100, true)
	take(quiet, maxIdle)
	expect(quiet, maxIdle+100, true)
	expect(quiet, maxIdle+2000, false)
	take(busy, 100)
	expect(busy, 200, false)
	expect(busy, maxIdle, false)

	// The second input delivers a record that is an hour old, just before each wait would end.
	slow := open(true)
	slow.NoteWall(0, 3_600_000)
	for i := range int64(2) {
		now := (i + 1) * (maxIdle - 100)
		if err := slow.Add(1, []Record{{Offset: i}}, i+1, i+1); err != nil {
			t.Fatal(err)
		}
		slow.SetTime(1, EventTime{At: i + 1})
		slow.Take(slow.Choose(now), -1)
		if err := slow.Pop(1); err != nil {
			t.Fatal(err)
		}
	}
	if _, w := slow.Wait(2 * maxIdle); w.Reason != MaxIdle {
		t.Fatalf("the wait is %+v", w)
	}
	expect(slow, 2*maxIdle, false)
}
