package drops

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
)

// headers returns a header for each "name=value".
func headers(all ...string) (out []input.Header) {
	for _, h := range all {
		name, value, _ := strings.Cut(h, "=")
		out = append(out, input.Header{Key: name, Value: []byte(value)})
	}
	return out
}

func TestLetterOfAnInputRecordSaysWhereAndWhyItFailed(t *testing.T) {
	g := newRig(t, Config{OnProcess: dead})
	shared := headers("mine=1", "__key_schema_id=2", "of the next record=3")
	r := g.take(7, shared[:2]...)
	r.Reentry = current.NewReentry(headers("kolk.replay.node=way")[0], nil)
	g.Fail("process", g.operator, r, errBad)
	equal(t, "letters", g.letters, []sent{{"dead", graph.Partition([]byte("k"), 7), "k", "v", 50, []string{
		"mine=1", "__key_schema_id=2", "kolk.replay.node=way",
		"__streams.errors.exception=*errors.errorString", "__streams.errors.message=bad",
		"__streams.errors.topic=orders", "__streams.errors.partition=3", "__streams.errors.offset=7",
		"kolk.application=app", "kolk.node=4", "kolk.reason=skipped"}}})
	equal(t, "told", g.told, []string{"4: bad"})
	equal(t, "the memory behind the record's headers", shared[2].Key, "of the next record")
}

func TestLetterOfAKeptRecordIsWhatItsSenderSent(t *testing.T) {
	g := newRig(t, Config{})
	g.operator.OnDrop = []graph.DropRule{{Policy: dead}}
	own := []string{"__key_schema_id=1", "mine=1", "__value_schema_id=2", "__streams.errors.topic=old"}
	r := g.release(headers(own...)...)
	g.Of(g.operator, "late").Drop(r)
	equal(t, "letters", g.letters, []sent{{"dead", graph.Partition([]byte("K"), 7), "K", "V", 40, []string{
		"mine=1", "kolk.sender=buffer", "kolk.key.format=string", "kolk.value.format=json",
		"kolk.application=app", "kolk.node=4", "kolk.reason=late"}}})
	equal(t, "told", g.told, []string{"4: <nil>"})
	equal(t, "the record's headers", r.Headers, headers(own...))
}

func TestLetterNamesTheTypeOfItsError(t *testing.T) {
	for want, cause := range map[string]error{
		"*current.PanicError":  current.Try(func() { panic("bad") }),
		"*current.RecordError": &current.RecordError{Err: errBad},
		"*fmt.wrapError":       fmt.Errorf("call: %w", &current.PanicError{}),
		"state.Failed":         state.Failed{Err: errBad},
	} {
		g := newRig(t, Config{OnProduce: dead})
		g.Fail("produce", nil, g.take(7), cause)
		equal(t, "header", g.letters[0].headers[0], "__streams.errors.exception="+want)
	}
}

func TestLetterOfACombinedRecordHasItsNumberOnce(t *testing.T) {
	g := newRig(t, Config{OnProcess: dead})
	g.fetch(1, input.Record{Offset: 7, Headers: headers("a=1", "kolk.combined=5", "b=2")})
	g.Fail("process", g.operator, g.take(7), errBad)
	g.Fail("process", g.operator, g.take(7, headers("kolk.combined=2")...), errBad)
	g.Fail("process", g.operator, g.take(6), errBad) // the head of the queue is another record
	for i, want := range [][]string{{"kolk.combined=5"}, {"kolk.combined=2"}, {}} {
		all := g.letters[i].headers
		equal(t, "first headers", all[:slices.Index(all, "__streams.errors.exception=*errors.errorString")], want)
	}
}

func TestLetterHasNoPartitionWithoutAKeyOrACount(t *testing.T) {
	g := newRig(t, Config{OnProcess: dead})
	g.now.Take(1, &input.Record{}, 50)
	g.Fail("process", g.operator, g.now.Rec(), errBad)
	g.operator.OnError = graph.Policy{Kind: graph.DeadLetter, Topic: "unknown"}
	g.Fail("process", g.operator, g.take(7), errBad)
	equal(t, "partitions", []int32{g.letters[0].partition, g.letters[1].partition}, []int32{-1, -1})
}

func TestEachDroppedRecordHasOneLetter(t *testing.T) {
	g := newRig(t, Config{})
	g.operator.OnDrop = []graph.DropRule{{Policy: dead}}
	expect := func(what string, r *current.Rec, want int) {
		t.Helper()
		g.letters = nil
		g.Of(g.operator, "late").Drop(r)
		g.Of(g.operator, "late").Drop(r)
		equal(t, what, len(g.letters), want)
	}
	expect("offset 0 of input 0", new(current.Rec), 1)
	expect("the same offset of another input", g.take(0), 1)
	r := g.release()
	expect("a kept record", r, 1)
	r.Sender.Number++
	expect("the next of its sender", r, 1)
	r.Sender = new(*r.Sender)
	expect("the same number of another sender", r, 1)
	r.Sender = nil
	expect("a kept record without a sender", r, 0)
	expect("a timer", g.timer(), 0)
}

func TestRefusedLetterIsSentAgainWithoutItsTime(t *testing.T) {
	g := newRig(t, Config{OnProcess: dead})
	g.refusals = []error{errBad}
	equal(t, "error", g.fail(g.take(7), errBad), nil)
	equal(t, "time", g.letters[0].at, state.NoTime)
	equal(t, "count", g.Node(g.operator).Stats().DeadLetters, 1)
}

func TestLetterThatCannotBeSentStopsUnlessThatIsForGood(t *testing.T) {
	const failed = `produce at "count", task 2_3, record orders/3@7: send to the dead letter topic dead: no`
	refusal := errors.New("no")
	outage := &serde.Outage{Err: refusal}
	for name, c := range map[string]struct {
		isKept, stops bool
		refusals      []error
	}{
		"refused input record":   {false, true, []error{refusal, refusal}},
		"refused kept record":    {true, false, []error{refusal, refusal}},
		"input record in outage": {false, true, []error{outage}},
		"kept record in outage":  {true, true, []error{outage}},
	} {
		g := newRig(t, Config{OnProcess: dead})
		g.refusals = c.refusals
		r := g.take(7)
		if c.isKept {
			r = g.release()
		}
		err := g.fail(r, errBad)
		if c.stops != (err != nil) || c.stops && (err.Error() != failed || !errors.Is(err, c.refusals[0])) {
			t.Errorf("%s: %v", name, err)
		}
		const warning = `"dead letter refused; the record is dropped" task=2_3 node=count topic=dead error=no`
		equal(t, name+" warns", strings.Contains(g.log.String(), warning), !c.stops)
		equal(t, name+" counts", len(g.letters)+len(g.told)+int(g.Node(g.operator).Stats().DeadLetters), 0)
	}
}

func TestSendersNeedLettersUnlessOnlyDecodingHasThem(t *testing.T) {
	for name, c := range map[string]struct {
		config Config
		node   graph.Node
		want   bool
	}{
		"Skip":    {Config{OnProcess: skip}, graph.Node{OnError: skip, OnDrop: []graph.DropRule{{Policy: skip}}}, false},
		"decode":  {config: Config{OnDecode: dead}},
		"process": {config: Config{OnProcess: dead}, want: true},
		"produce": {config: Config{OnProduce: dead}, want: true},
		"OnError": {node: graph.Node{OnError: dead}, want: true},
		"OnDrop":  {node: graph.Node{OnDrop: []graph.DropRule{{Policy: skip}, {Policy: dead}}}, want: true},
	} {
		g := newRig(t, c.config)
		*g.operator = c.node
		equal(t, name, g.SendsDeadLetters(), c.want)
	}
}
