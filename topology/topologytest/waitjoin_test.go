package topologytest_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

const rowWait = 10 // seconds

func withRow(v string, row *string) string {
	if row == nil {
		return v + "+none"
	}
	return v + "+" + *row
}

func waitingJoin(s asking, table topology.Table[string, string], isLeft bool) asking {
	letters := topology.OnDrop(topology.DeadLetter("missed"), processor.NoRow)
	if isLeft {
		return s.LeftJoinTableWithin("early", table, rowWait*time.Second, withRow)
	}
	return s.JoinTableWithin("early", table, rowWait*time.Second, func(v, row string) string { return withRow(v, &row) },
		letters)
}

func driverOf(t *testing.T, b *topology.Builder, opts ...topologytest.Option) *topologytest.Driver {
	t.Helper()
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	return topologytest.New(t, top, opts...)
}

func sentTo(d *topologytest.Driver, topic string) (all []string) {
	for _, x := range d.Records(topic) {
		all = append(all, fmt.Sprintf("%s=%s@%d", x.Key, x.Value, x.Time.Sub(d.At(0))/time.Second))
	}
	return all
}

// rowEvent is a record, a row, or the delete of a row.
type rowEvent struct {
	key, value      string
	at, since       int
	isRow, isDelete bool
}

func rowEvents(r *rand.Rand, disorder int) (all []rowEvent) {
	now := 100
	for i := range 300 {
		if now += r.IntN(2); r.IntN(30) == 0 {
			now += r.IntN(30)
		}
		e := rowEvent{key: fmt.Sprint(r.IntN(3) * r.IntN(5)), value: fmt.Sprint(i), at: now - r.IntN(disorder+1)}
		e.isRow = r.IntN(4) == 0
		e.isDelete = e.isRow && r.IntN(3) > 0
		all = append(all, e)
	}
	return all
}

func (e rowEvent) send(d *topologytest.Driver) {
	switch at := d.At(time.Duration(e.at) * time.Second); {
	case e.isDelete:
		d.Input(facts).SendNullAt(at, e.key)
	case e.isRow:
		d.Input(facts).SendAt(at, e.key, e.value)
	default:
		d.Input(questions).SendAt(at, e.key, e.value)
	}
}

// modelOfWaitingJoin returns the results and the dead letters, and how many records still wait.
func modelOfWaitingJoin(events []rowEvent, isLeft bool) (results, missed []string, left int) {
	var waiting []rowEvent
	rows, now := make(map[string]*string), 0
	leave := func(goes func(rowEvent) bool, hasRow bool) {
		for _, w := range waiting {
			switch {
			case !goes(w):
			case hasRow:
				results = append(results, fmt.Sprintf("%s=%s@%d", w.key, withRow(w.value, rows[w.key]), w.at))
			case isLeft:
				results = append(results, fmt.Sprintf("%s=%s@%d", w.key, withRow(w.value, nil), w.at))
			default:
				missed = append(missed, fmt.Sprintf("%s=%s@%d", w.key, w.value, w.at))
			}
		}
		waiting = slices.DeleteFunc(waiting, goes)
	}
	for _, e := range events {
		if e.isDelete {
			delete(rows, e.key)
			continue
		}
		now = max(now, e.at)
		leave(func(w rowEvent) bool { return now > w.since+rowWait }, false)
		if e.since = now; e.isRow {
			rows[e.key] = &e.value
		} else {
			waiting = append(waiting, e)
		}
		leave(func(w rowEvent) bool { return rows[w.key] != nil }, true)
	}
	return results, missed, len(waiting)
}

// byFirstByte sorts by key, and keeps the order of each key.
func byFirstByte(all []string) []string {
	return slices.SortedStableFunc(slices.Values(all), func(a, b string) int { return int(a[0]) - int(b[0]) })
}

func checkWaitingJoin(t *testing.T, seed uint64, d *topologytest.Driver, events []rowEvent) {
	t.Helper()
	results, missed, left := modelOfWaitingJoin(events, seed%2 == 0)
	diff := cmp.Diff(byFirstByte(results), byFirstByte(sentTo(d, "replies"))) +
		cmp.Diff(byFirstByte(missed), byFirstByte(sentTo(d, "missed")))
	if diff != "" || len(results) == 0 {
		t.Fatalf("seed %d:\n%s", seed, diff)
	}
	rows, n := make(map[string]bool), 0
	for _, r := range d.Changelog("early") {
		rows[string(r.Key)] = r.Value != nil
	}
	for _, has := range rows {
		if has {
			n++
		}
	}
	if n < 2*left || n > 3*left { // a record and its deadline, and a header for each key
		t.Fatalf("seed %d: %d rows for %d records", seed, n, left)
	}
}

func TestWaitingJoinFollowsItsModelThroughFaults(t *testing.T) {
	t.Parallel()
	for seed := range uint64(30) {
		b, r := topology.NewUnordered(), rand.New(rand.NewPCG(seed, 0))
		waitingJoin(b.Stream(questions), b.Table("facts", facts, store.FiniteKeys(100)), seed%2 == 0).To(replies)
		d, events := driverOf(t, b, topologytest.ManualCommit()), rowEvents(r, 25)
		for _, e := range events {
			e.send(d)
			if i := r.IntN(30); i < 4 {
				[]func(){d.Commit, d.Abort, d.Crash, d.Restart}[i]()
			}
		}
		d.Commit()
		checkWaitingJoin(t, seed, d, events)
	}
}

func TestWaitingJoinFollowsItsModelInSteps(t *testing.T) {
	t.Parallel()
	for seed := range uint64(30) {
		b, r, steps := topology.NewUnordered(), rand.New(rand.NewPCG(seed, 0)), 0
		table := b.Table("facts", facts, store.FiniteKeys(100)) // is read first at equal times
		waitingJoin(b.Stream(questions), table, seed%2 == 0).To(replies)
		d := driverOf(t, b, topologytest.RandomSpeeds(seed),
			topologytest.InSteps(func(int, bool) bool { steps++; return r.IntN(2) == 0 }))
		events := rowEvents(r, 0)
		slices.SortStableFunc(events, func(a, b rowEvent) int {
			rank := map[bool]int{false: 1}
			return 2*(a.at-b.at) + rank[a.isRow] - rank[b.isRow]
		})
		for _, e := range events {
			e.send(d)
		}
		d.CatchUpAt(1)
		checkWaitingJoin(t, seed, d, events)
		if steps < 50 {
			t.Fatalf("seed %d: only %d chances to end a step", seed, steps)
		}
	}
}

// Partitions are read at different speeds. No record may run out of time for that, nor be late behind
// the next repartition topic.
func TestWaitingJoinGoesByWatermarks(t *testing.T) {
	t.Parallel()
	const n = 200
	for seed := range uint64(10) {
		b := topology.NewUnordered()
		byValue := b.Stream(questions).SelectKey(func(_, v string) string { return v }).Repartition("by-value")
		joined := waitingJoin(byValue, b.Table("facts", facts, store.FiniteKeys(n)), true)
		joined.To(replies)
		joined.SelectKey(lastDigit).GroupByKey().Windowed(window.Tumbling(time.Second)).
			Reduce("last", func(_, v string) string { return v })
		d := driverOf(t, b, topologytest.Partitions(3), topologytest.RandomSpeeds(seed))
		var want []string
		for i := range n {
			key, row := fmt.Sprint(i), "none"
			rowEvent{key: fmt.Sprint(i % 7), value: key, at: i}.send(d)
			if i%3 > 0 {
				row = "row"
				rowEvent{key: key, value: row, at: i + rowWait, isRow: true}.send(d)
			}
			want = append(want, fmt.Sprintf("%s=%s+%s@%d", key, key, row, i))
		}
		for i := range 20 { // the end of the time in all partitions
			rowEvent{key: fmt.Sprint(i), value: fmt.Sprint("end", i), at: 2 * n}.send(d)
		}
		d.CatchUp()
		got := sentTo(d, "replies")
		slices.Sort(got)
		slices.Sort(want)
		if diff := cmp.Diff(want, got); diff != "" || len(d.Drops()) > 0 {
			t.Fatalf("seed %d, %d drops:\n%s", seed, len(d.Drops()), diff)
		}
	}
}

func TestWaitingJoinEndsWithCloseIdle(t *testing.T) {
	t.Parallel()
	b := topology.NewUnordered()
	waitingJoin(b.Stream(questions), b.Table("facts", facts, store.FiniteKeys(1)), true).To(replies)
	d := driverOf(t, b, topologytest.CloseIdle(time.Second))
	out := d.Output(replies)
	d.Input(questions).SendRecord(processor.Record[string, string]{NullKey: true, Value: "no key", Time: d.At(0)})
	if got := out.Take(); len(got) != 1 || !got[0].NullKey || got[0].Value != "no key+none" {
		t.Errorf("a record without a key gives %v", got)
	}
	d.Input(questions).SendAt(d.At(0), "", "")
	d.Restart()
	d.Advance(rowWait * time.Second)
	out.None()
	d.Advance(time.Second)
	out.Next("", "+none")
}

func TestRecordThatWaitsWithinOneTransactionIsNotStored(t *testing.T) {
	t.Parallel()
	b := topology.NewUnordered()
	late := b.Table("questions", questions, store.FiniteKeys(2)).OnCommit().Stream()
	waitingJoin(b.Stream(replies).Merge(late), b.Table("facts", facts, store.FiniteKeys(2)), false).
		To(topology.NewTopic("joined", serde.String(), serde.String()))
	d := driverOf(t, b, topologytest.ManualCommit())
	d.Input(replies).SendAt(d.At(0), "a", "1")
	rowEvent{key: "a", value: "row", isRow: true}.send(d)
	if d.Commit(); len(d.Changelog("early")) > 0 {
		t.Errorf("changelog: %v", d.Changelog("early"))
	}
	rowEvent{key: "b", value: "2"}.send(d) // begins to wait during the commit
	d.Restart()
	rowEvent{key: "b", value: "row", isRow: true}.send(d)
	d.Commit()
	if diff := cmp.Diff([]string{"a=1+row@0", "b=2+row@0"}, sentTo(d, "joined")); diff != "" {
		t.Error(diff)
	}
}

// A record finds a row whose update the table still holds back.
func TestWaitingJoinKeepsTheOrderWithADelayedTable(t *testing.T) {
	t.Parallel()
	b := topology.NewUnordered()
	waitingJoin(b.Stream(questions), b.Table("facts", facts, store.FiniteKeys(1)).OnCommit(), false).To(replies)
	d := driverOf(t, b, topologytest.ManualCommit())
	for _, e := range []rowEvent{{value: "1"}, {value: "row", isRow: true}, {value: "2"}} {
		e.send(d)
	}
	d.Commit()
	if diff := cmp.Diff([]string{"=1+row@0", "=2+row@0"}, sentTo(d, "replies")); diff != "" {
		t.Error(diff)
	}
}

// One input record is first a row, and then a record that finds it. The join learns of the row last.
func TestWaitingJoinKeepsTheOrderWithinOneSource(t *testing.T) {
	t.Parallel()
	b := topology.NewUnordered()
	table := b.Table("facts", facts, store.FiniteKeys(1))
	waitingJoin(b.Stream(questions).Merge(table.Stream()), table, false).To(replies)
	d := driverOf(t, b)
	rowEvent{value: "1"}.send(d)
	rowEvent{value: "row", isRow: true}.send(d)
	if diff := cmp.Diff([]string{"=1+row@0", "=row+row@0"}, sentTo(d, "replies")); diff != "" {
		t.Error(diff)
	}
}
