package current

import (
	"reflect"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/input"
)

var ordersID = [16]byte{1, 2, 3}

// newRecord returns the Record of task 2_3. Only the id of its second input is known.
func newRecord(drain EndDrain) *Record {
	ids := map[string][16]byte{"orders": ordersID, "": {9}} // nobody may ask for the topic of a timer
	c := New(Config{Task: "2_3", Partition: 3, Topics: []string{"users", "orders"}, Drain: drain,
		TopicID: func(topic string) [16]byte { return ids[topic] }})
	c.Reset()
	return &c
}

func order(offset int64) *input.Record {
	return &input.Record{Key: []byte("k"), Value: []byte("v"), Time: 100, Offset: offset,
		Headers: []input.Header{{Key: "h"}}}
}

// recOf returns the Rec of order(offset), with an event time.
func recOf(offset, at int64) Rec {
	return Rec{Time: at, Input: 1, Offset: offset, RawKey: []byte("k"), RawValue: []byte("v"),
		Headers: []input.Header{{Key: "h"}}}
}

// usedRec has every field set, as operators may leave it when they panic.
func usedRec() Rec {
	r := recOf(5, 6)
	r.NullKey, r.Kept, r.IsRestored, r.Erasure = true, true, true, new(Erasure)
	r.Repaired, r.Sender, r.Reentry = new(Repaired), new(Sender), new(Reentry)
	return r
}

func equal[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s: got %+v, want %+v", what, got, want)
	}
}

// results lets equal compare all results of a call.
func results(all ...any) []any { return all }

func TestNothingOfARecordIsLeftForTheNext(t *testing.T) {
	for name, step := range map[string]struct {
		do   func(*Record)
		want Rec
	}{
		"BeginDecoding": {func(c *Record) { c.BeginDecoding(1, order(7)) }, recOf(7, 100)},
		"Take":          {func(c *Record) { c.Take(1, order(7), 50) }, recOf(7, 50)},
		"null key":      {func(c *Record) { c.Take(0, &input.Record{}, 50) }, Rec{Time: 50, NullKey: true}},
		"empty key":     {func(c *Record) { c.Take(0, &input.Record{Key: []byte{}}, 0) }, Rec{RawKey: []byte{}}},
		"BeginTimer":    {func(c *Record) { c.BeginTimer(50) }, Rec{Time: 50, Input: -1}},
		"Resume":        {func(c *Record) { c.Resume(new(recOf(7, 50))) }, recOf(7, 50)},
		"BeginRestore":  {func(c *Record) { c.BeginRestore(1, order(7), nil) }, recOf(7, 100)},
		"EndRestore":    {(*Record).EndRestore, Rec{Input: -1}},
		"Reset":         {(*Record).Reset, Rec{Input: -1}},
	} {
		c := newRecord(nil)
		r := c.Rec() // operators keep this pointer
		*r = usedRec()
		step.do(c)
		equal(t, name, *r, step.want)
	}
}

func TestLastInputIsThatOfTheLastRecordTaken(t *testing.T) {
	c := newRecord(nil)
	equal(t, "at first", c.LastInput(), -1)
	c.Take(1, order(7), 50)
	c.BeginDecoding(0, order(8))
	c.BeginRestore(0, order(2), nil)
	c.EndRestore()
	c.BeginTimer(60)
	equal(t, "after other work", c.LastInput(), 1)
	c.Take(0, order(8), 70)
	equal(t, "after the next record", c.LastInput(), 0)
}

func TestATimerHasNoTopicAndNoOffset(t *testing.T) {
	c := newRecord(nil)
	c.Take(0, order(7), 50)
	equal(t, "a record", results(c.Last()), results("users", int64(7)))
	equal(t, "another record", c.Topic(&Rec{Input: 1}), "orders")
	c.BeginTimer(60)
	equal(t, "a timer", results(c.Last()), results("", int64(-1)))
	equal(t, "its topic", c.Topic(c.Rec()), "")
}

func TestUnknownTopicIDIsZero(t *testing.T) {
	equal(t, "known", newRecord(nil).TopicID("orders"), ordersID)
	c := New(Config{})
	equal(t, "without ids", c.TopicID("orders"), [16]byte{})
}

func TestRestoreRunsAtItsSourceUntilItEnds(t *testing.T) {
	c, source := newRecord(nil), &graph.Node{Name: "source"}
	equal(t, "before", c.IsRestoring(), false)
	c.BeginRestore(1, order(7), source)
	equal(t, "during", results(c.IsRestoring(), c.Node()), results(true, source))
	c.EndRestore()
	equal(t, "after", c.IsRestoring(), false)
}

func TestResultHasTheArrivalOfItsCall(t *testing.T) {
	for name, end := range map[string]func(*Record){"EndResult": (*Record).EndResult, "Reset": (*Record).Reset} {
		c := newRecord(nil)
		c.BeginResult(42)
		equal(t, "the result", results(c.Result()), results(int64(42), true))
		end(c)
		_, isResult := c.Result()
		equal(t, "is a result after "+name, isResult, false)
	}
}

func TestResetForgetsTheNode(t *testing.T) {
	c, n := newRecord(nil), &graph.Node{Name: "count"}
	c.SetNode(n)
	equal(t, "the node", c.Node(), n)
	c.Reset()
	equal(t, "after Reset", c.Node(), nil)
}

func TestDoingFollowsEachKindOfWork(t *testing.T) {
	c := newRecord(nil)
	c.BeginDecoding(0, order(0))
	equal(t, "the very first record", c.Doing(), "record users/3@0")
	c.Take(1, order(1<<50), 50)
	equal(t, "a large offset", c.Doing(), "record orders/3@1125899906842624")
	c.BeginTimer(60)
	equal(t, "a timer", c.Doing(), "in a timer")
	c.Resume(new(recOf(7, 50)))
	equal(t, "after a commit", c.Doing(), "record orders/3@7")
	*c.Rec() = recOf(4, 40)
	c.BeginResult(0)
	equal(t, "the result of a call", c.Doing(), "record orders/3@4")

	wide := New(Config{Topics: append(make([]string, 4094), "last")})
	wide.Take(4094, order(7), 50)
	equal(t, "the last of many inputs", wide.Doing(), "record last/0@7")
}

func TestDoingNeverMixesTwoRecords(t *testing.T) {
	c, done := newRecord(nil), make(chan struct{})
	c.Take(0, order(10), 0)
	go func() {
		defer close(done)
		for i := range 2000 {
			c.Take(i%2, order(int64(10+i%2)), 0)
		}
	}()
	for range 2000 {
		if got := c.Doing(); got != "record users/3@10" && got != "record orders/3@11" {
			t.Errorf("got %q", got)
			break
		}
	}
	<-done
}

func TestKeptRecordHasOnlyThePlaceOfTheLaterOne(t *testing.T) {
	r, headers := usedRec(), []input.Header{{Key: "own"}}
	equal(t, "the previous record", r.Keep(3, headers), usedRec())
	equal(t, "the kept record", r, Rec{Time: 3, Headers: headers, Input: 1, Offset: 5, Kept: true})
}

func TestOnlyStrictBytesOfAnInputRecordMayBeCopied(t *testing.T) {
	k, v, none := []byte("k"), []byte("v"), []byte(nil)
	fixedKey, fixedValue := []byte("K"), []byte("V")
	both := &Repaired{fixedKey, fixedValue}
	for name, c := range map[string]struct {
		rec     Rec
		isInput bool
		want    []any
	}{
		"input": {Rec{RawKey: k, RawValue: v}, true, results(k, v, true, true)},
		"timer": {Rec{Input: -1}, false, results(none, none, false, false)},
		"kept":  {Rec{Kept: true}, false, results(none, none, false, false)},
		"repaired": {Rec{RawKey: k, RawValue: v, Repaired: both}, true,
			results(fixedKey, fixedValue, true, true)},
		"repaired and kept": {Rec{Kept: true, Repaired: both}, false, results(fixedKey, fixedValue, false, false)},
		"only the key": {Rec{RawKey: k, RawValue: v, Repaired: &Repaired{Key: fixedKey}}, true,
			results(fixedKey, none, true, false)},
		"tombstone": {Rec{RawKey: k, Repaired: &Repaired{}}, true, results(none, none, false, true)},
	} {
		equal(t, name, results(c.rec.Strict()), c.want)
		equal(t, name+" is input", c.rec.IsInput(), c.isInput)
	}
}
