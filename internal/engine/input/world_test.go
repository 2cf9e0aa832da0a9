package input_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/order"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/testing/sketch"
)

// world is a broker, and a task that drives its queues as package engine does. The task reads the
// source "b", and some of these topics:
//
//	c      a source, which may be loaded first
//	r      a repartition topic, which two tasks write from the partitions of the source "a"
//	loop   a repartition topic that closes a cycle
//
// With ordering and MaxIdle, most worlds are live: each record reaches the broker within
// MaxIdle of its place. Otherwise all records of sources are there from the start.
type world struct {
	*input.Queues
	t       *testing.T
	rand    *rand.Rand
	name    string
	history []string

	config   input.Config
	graph    *graph.Graph
	surveyor progress.Surveyor
	now      int64
	isLive   bool
	logs     []*log   // by input
	writers  []writer // of "r"
	halt     input.Halt
	answer   func() // hands over the survey that is under way; nil if there is none

	events  []*event // all, in the order of a plain sort
	open    []*event // popped since the last commit
	offsets []meta.Committed
}

// event is a record of a source, or of "loop".
type event struct {
	input     int // where the task reads it
	offset    int64
	time      int64
	place     order.Place
	arrival   int64 // when its source partition gets it, on the clock of the queues
	isDropped bool  // it cannot be decoded
	isDone    bool
}

func (e *event) String() string {
	return fmt.Sprintf("input %d, offset %d, place %v", e.input, e.offset, e.place)
}

// log is a partition. A nil event is a control record.
type log struct {
	events []*event
	recs   []input.Record
	toCome int64 // how many of the events have not arrived
}

func (l *log) end() int64 { return int64(len(l.events)) - l.toCome }

func (l *log) append(e *event, headers ...input.Header) {
	if e != nil {
		e.offset = int64(len(l.events))
		l.recs = append(l.recs, input.Record{Offset: e.offset, Time: e.time, Headers: headers})
	}
	l.events = append(l.events, e)
}

// writer is a task that copies a partition of "a" to "r".
type writer struct {
	events []*event
	next   int
}

// epoch is what the clock of the queues shows at the event time 0.
const epoch = 1000

func pick[T any](w *world, all ...T) T { return all[w.rand.IntN(len(all))] }

func newWorld(t *testing.T, seed uint64) *world {
	w := &world{t: t, rand: rand.New(rand.NewPCG(seed, 0)), now: epoch}
	isOrdered, isReplay := pick(w, true, true, true, false), w.rand.IntN(8) == 0
	paths := []string{"b > !out"}
	for _, path := range []string{"c > !out", "r > !out", "loop > !out, b > @loop"} {
		// The driver of a replay keeps the order of repartition topics itself.
		if w.rand.IntN(3) > 0 && (!isReplay || path[0] == 'c') {
			paths = append(paths, path)
		}
	}
	w.graph = sketch.Graph("a > @r", strings.Join(paths, ", "))
	w.graph.IsOrdered = isOrdered
	w.graph.PlanOrder()
	w.config = input.Config{App: "app", Sub: w.graph.Subs[1], IsReplay: isReplay,
		HasOldEnds: !isReplay && pick(w, true, false),
		MaxIdle:    pick[int64](w, 0, 30, -1), KeepsAborted: pick(w, true, false), ScratchDir: "no file is needed",
		Plan: progress.New(w.graph, func(*graph.Sub) int32 { return 2 })}
	if isOrdered && !isReplay {
		w.config.MaxIdle = max(w.config.MaxIdle, 0)
	}
	w.isLive = isOrdered && !isReplay && w.config.MaxIdle > 0 && pick(w, true, true, false)
	w.config.HasOldEnds = w.config.HasOldEnds || w.isLive
	w.surveyor = progress.Surveyor{Plan: w.config.Plan, Patience: progress.PatienceOf(w.config.MaxIdle, 0)}
	w.name = fmt.Sprintf("seed %d, %q, Ordered %t, replay %t, MaxIdle %d, live %t", seed, paths, isOrdered,
		isReplay, w.config.MaxIdle, w.isLive)
	w.fillLogs()
	w.pass(0)
	w.offsets = slices.Repeat([]meta.Committed{{Meta: meta.Meta{PartitionTime: -1}}}, len(w.logs))
	w.start(false)
	w.commit()
	return w
}

func (w *world) in(i int) *graph.Input { return w.config.Sub.Inputs[i] }

func (w *world) fillLogs() {
	for i, in := range w.config.Sub.Inputs {
		l := new(log)
		w.logs = append(w.logs, l)
		if in.Name == "r" {
			a := w.graph.Subs[0].Inputs[0]
			w.writers = []writer{{events: w.draw(i, a, 0)}, {events: w.draw(i, a, 1)}}
			continue
		}
		if in.Name == "c" {
			in.Load = pick(w, graph.LoadsNothing, graph.LoadsAll)
		}
		for _, e := range w.draw(i, in, 0) {
			l.append(e)
			if w.rand.IntN(5) == 0 {
				l.append(nil)
			}
		}
	}
	slices.SortFunc(w.events, func(a, b *event) int {
		p, q := a.place, b.place
		return cmp.Or(cmp.Compare(p.Time, q.Time), cmp.Compare(p.Source, q.Source), cmp.Compare(p.Partition, q.Partition),
			cmp.Compare(p.Offset, q.Offset))
	})
}

// draw returns the events of a partition. Their times have ties and lag. The time of a place is the
// latest one of its partition so far, and rows that are loaded go before all other records.
func (w *world) draw(i int, source *graph.Input, partition int32) (all []*event) {
	var at, latest, arrival int64
	for n := range w.rand.Int64N(12) {
		at += w.rand.Int64N(4)
		e := &event{input: i, offset: -1, time: max(0, at-pick[int64](w, 0, 0, 0, 5)), isDropped: w.rand.IntN(8) == 0}
		if !e.isDropped || w.in(i).Repartition { // a writer has decoded it
			latest = max(latest, e.time)
		}
		e.place = order.Place{Time: latest, Source: uint64(source.Rank) << 32, Partition: partition, Offset: n}
		if source.Load == graph.LoadsAll {
			e.place.Time -= 1000
		} else if w.isLive {
			arrival = max(arrival, epoch+latest+pick(w, 0, 0, w.config.MaxIdle/2, w.config.MaxIdle))
		}
		e.arrival = arrival
		all = append(all, e)
	}
	w.events = append(w.events, all...)
	return all
}

// pass lets some ms pass, in which records arrive.
func (w *world) pass(ms int64) {
	w.now += ms
	for i, l := range w.logs {
		if w.in(i).Name != "r" {
			l.toCome = int64(len(l.events) - w.arrived(l.events))
		}
	}
}

// arrived returns how many of the events of a source partition are on the broker.
func (w *world) arrived(events []*event) int {
	if i := slices.IndexFunc(events, func(e *event) bool { return e != nil && e.arrival > w.now }); i >= 0 {
		return i
	}
	return len(events)
}

func (w *world) note(format string, args ...any) {
	w.history = append(w.history, fmt.Sprintf(format, args...))
}

func (w *world) fatalf(format string, args ...any) {
	w.t.Helper()
	w.t.Fatalf("%s: %s\n%s", w.name, fmt.Sprintf(format, args...), strings.Join(w.history, "; "))
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.fatalf("%v", err)
	}
}

// start gives the partitions to a new owner, at the last commit.
func (w *world) start(hasOldEnds bool) {
	w.note("start")
	w.forgetOpen()
	w.Queues, w.answer = input.New(w.config), nil
	w.FindMeetings(false)
	w.NoteWall(w.now, w.now-epoch)
	for i, o := range w.offsets {
		end := w.logs[i].end()
		if hasOldEnds && !w.in(i).Repartition {
			end = o.Next
		}
		w.Start(i, o.Next, end, &o.Meta, o.Meta.PartitionTime)
	}
	w.setHalt(w.halt)
}

func (w *world) commit() {
	w.note("commit")
	for i := range w.offsets {
		var m meta.Meta
		w.Save(i, &m)
		stored, err := meta.DecodeMeta(m.Encode())
		w.must(err)
		w.offsets[i] = meta.Committed{Next: w.Next(i), Meta: stored}
	}
	w.Committed()
	w.open = nil
}

func (w *world) rollback() {
	w.note("rollback")
	w.Rollback()
	w.forgetOpen()
}

func (w *world) forgetOpen() {
	for _, e := range w.open {
		e.isDone = false
	}
	w.open = nil
}

func (w *world) setHalt(h input.Halt) {
	w.note("limits %v", h.Limits)
	w.halt = h
	_, err := w.SetHalt(h)
	w.must(err)
}

// fetch adds some offsets of an input. It may begin with some that the queue has had.
func (w *world) fetch(i int, again, n int64) {
	l := w.logs[i]
	from, to := max(0, w.Position(i)-again), min(w.Position(i)+n, l.end())
	w.note("fetch %d up to %d", i, to)
	recs := slices.DeleteFunc(slices.Clone(l.recs), func(r input.Record) bool { return r.Offset < from || r.Offset >= to })
	w.must(w.Add(i, recs, to, l.end()))
}

// write lets a task upstream commit its next records.
func (w *world) write(partition, n int) {
	x := &w.writers[partition]
	for ; n > 0 && x.next < w.arrived(x.events); n-- {
		e := x.events[x.next]
		stamp := order.Stamp{Place: e.place, Writer: int32(partition)}
		stamp.Path = stamp.Path.Result(0)
		if w.isLive {
			stamp.Waited = int32(min(w.now-e.arrival, pick(w, 0, w.config.MaxIdle)))
		}
		w.logs[e.input].append(e, input.Header{Key: order.Header, Value: stamp.Append(nil)})
		x.next++
		if n == 1 {
			w.logs[e.input].append(nil)
		}
	}
	w.note("writer %d at %d", partition, x.next)
}

// ask asks for a survey. w.answer hands it over.
func (w *world) ask() {
	w.note("ask at %d", w.now)
	question := w.Question(w.now)
	var all []progress.Partition
	add := func(in *graph.Input, partition int, next, end int64, m meta.Meta) {
		at := progress.TopicPartition{Topic: in.Full("app"), Partition: int32(partition)}
		all = append(all, progress.Partition{TopicPartition: at, Input: in, Next: next, End: end, Meta: &m,
			Limit: input.NoLimit})
	}
	for partition, x := range w.writers {
		m := meta.Meta{PartitionTime: -1, Marks: new(meta.Marks)}
		if x.next > 0 {
			m.PartitionTime = x.events[x.next-1].place.Time
		}
		m.Marks.Order.Place = meta.Some(m.PartitionTime)
		add(w.graph.Subs[0].Inputs[0], partition, int64(x.next), int64(w.arrived(x.events)), m)
	}
	for i, o := range w.offsets {
		add(w.in(i), 0, o.Next, w.logs[i].end(), o.Meta)
	}
	s := w.surveyor.Survey(all, time.UnixMilli(w.now))
	w.answer = func() {
		w.note("answer")
		w.answer = nil
		w.Answer(question, s)
	}
}

func (w *world) eventOf(i int, r *input.Record) *event { return w.logs[i].events[r.Offset] }

// decode gives the head of an input its time, or drops it.
func (w *world) decode(i int) {
	if e := w.eventOf(i, w.Undecoded(i)); e.isDropped {
		w.pop(e)
	} else {
		w.SetTime(i, input.EventTime{At: e.time})
	}
}

// prepare decodes all that must be decoded before a choice.
func (w *world) prepare() {
	for i := range w.logs {
		for !w.IsSorted(i) && w.Undecoded(i) != nil {
			w.decode(i)
		}
	}
}

func (w *world) pop(e *event) {
	w.note("pop %d@%d", e.input, e.offset)
	if e.isDone {
		w.fatalf("a second time: %v", e)
	}
	if w.isPastLimit(e) {
		w.fatalf("past the limit: %v", e)
	}
	e.isDone, w.open = true, append(w.open, e)
	w.must(w.Pop(e.input))
}

func (w *world) isPastLimit(e *event) bool {
	return w.halt.Limits != nil && e.offset >= w.halt.Limits[e.input]
}
