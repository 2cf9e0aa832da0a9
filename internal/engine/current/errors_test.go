package current

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
)

var errBad = errors.New("bad")

func panicOf(f func()) (p any) {
	defer func() { p = recover() }()
	f()
	return nil
}

func TestErrorNamesItsNodeAndRecord(t *testing.T) {
	c := newRecord(nil)
	c.Take(1, order(7), 50)
	c.Rec().Keep(40, nil)
	err := c.Wrap("process", &graph.Node{Name: "4", Alias: "count"}, errBad)
	equal[error](t, "fields", err, &RecordError{Stage: "process", Task: "2_3", Node: "4", Alias: "count",
		Topic: "orders", Partition: 3, Offset: 7, TopicID: ordersID, Kept: true, Err: errBad})
	equal(t, "text", err.Error(), `process at "count", task 2_3, record orders/3@7: bad`)
	equal(t, "cause", errors.Unwrap(err), errBad)
}

func TestErrorWithoutARecordNamesATimerOnlyIfOneRuns(t *testing.T) {
	c := newRecord(nil)
	for stage, want := range map[string]string{
		"process": `process at "count", task 2_3, in a timer: bad`,
		"produce": `produce at "count", task 2_3, in a timer: bad`,
		"open":    `open at "count", task 2_3: bad`,
		"close":   `close at "count", task 2_3: bad`,
	} {
		equal(t, stage, c.Wrap(stage, &graph.Node{Name: "count"}, errBad).Error(), want)
	}
	equal[error](t, "without a node", c.Wrap("open", nil, errBad),
		&RecordError{Stage: "open", Task: "2_3", Partition: 3, Err: errBad})
}

func TestErrorFromDownstreamKeepsItsNode(t *testing.T) {
	c := newRecord(nil)
	err := fmt.Errorf("forward: %w", c.Wrap("produce", &graph.Node{Name: "sink"}, errBad))
	equal(t, "wrapped again", c.Wrap("process", &graph.Node{Name: "map"}, err), err)
}

func TestPanicsFailTheRecordOrTheTask(t *testing.T) {
	const place = `process at "count", task 2_3, record orders/3@7: `
	named := &RecordError{Stage: "close", Node: "other", Task: "2_3", Err: errBad}
	for name, c := range map[string]struct {
		do                           func()
		text                         string
		isFatal, hasStack, isDamaged bool
	}{
		"user code":     {do: func() { panic(errBad) }, text: place + "panic: bad", hasStack: true},
		"Throw":         {do: func() { Throw(errBad) }, text: place + "bad"},
		"refused write": {do: func() { panic(state.Failed{Store: "s", Err: errBad}) }, text: place + `store "s": bad`},
		"Fatal":         {do: func() { Fatal(errBad) }, text: "task 2_3: bad", isFatal: true},
		"Fatal, named":  {do: func() { Fatal(named) }, text: named.Error(), isFatal: true},
		"broken store": {do: func() { panic(state.Broken{Store: "s", Err: errBad}) },
			text: `task 2_3: store "s" failed: bad`, isFatal: true, isDamaged: true},
	} {
		for _, isDraining := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, drain %v", name, isDraining), func(t *testing.T) {
				now := newRecord(func(error) bool { return isDraining })
				now.Take(1, order(7), 50)
				now.SetNode(&graph.Node{Name: "count"})
				p := panicOf(c.do)
				err := now.Recovered("process", p)
				equal(t, "is fatal", IsFatal(p), c.isFatal)
				equal(t, "text", err.Error(), c.text)
				equal(t, "has the cause", errors.Is(err, errBad), true)
				equal(t, "has a stack", StackOf(err) != "", c.hasStack)
				equal(t, "is a broken store", errors.As(err, new(state.Broken)), c.isDamaged)
				equal(t, "is an outage", IsOutage(err), isDraining && !c.isDamaged)
			})
		}
	}
}

func faultyUserCode() { panic(42) }

func TestTryReturnsAPanicWithItsPlace(t *testing.T) {
	err := Try(faultyUserCode)
	p, ok := errors.AsType[*PanicError](err)
	if !ok || p.Value != 42 || p.Error() != "panic: 42" || p.Unwrap() != nil {
		t.Errorf("got %#v", err)
	}
	if stack := StackOf(fmt.Errorf("hook: %w", err)); !strings.Contains(stack, "faultyUserCode") {
		t.Errorf("the stack lacks the function that panicked:\n%s", stack)
	}
	equal(t, "a thrown error", Try(func() { Throw(errBad) }), errBad)
	equal(t, "no panic", Try(func() {}), nil)
}

func TestCatchKeepsAnErrorThatWasReturned(t *testing.T) {
	returns := func() (err error) {
		defer Catch(&err)
		return errBad
	}
	equal(t, "error", returns(), errBad)
}

func TestOutageIsFoundInsideOtherErrors(t *testing.T) {
	equal(t, "wrapped", IsOutage(&RecordError{Err: &PanicError{Value: &serde.Outage{Err: errBad}}}), true)
	equal(t, "others", IsOutage(errBad) || IsOutage(nil), false)
}

func TestFailureEndsADrainAndIsExcusedByIt(t *testing.T) {
	for _, isDraining := range []bool{false, true} {
		var causes []error
		ctx := WithDrain(t.Context(), func(cause error) bool {
			causes = append(causes, cause)
			return isDraining
		})
		end, want := newRecord(DrainOf(ctx)).Drain(), errBad
		if isDraining {
			want = &serde.Outage{Err: errBad}
		}
		equal(t, "Ends", end.Ends(errBad), isDraining)
		equal(t, "Excuse", end.Excuse(errBad), want)
		equal(t, "causes", causes, []error{errBad, errBad})
	}
}

func TestWithoutADrainNothingIsExcused(t *testing.T) {
	var unset struct{ ctx context.Context }
	for _, end := range []EndDrain{DrainOf(t.Context()), DrainOf(unset.ctx)} {
		equal(t, "is nil, ends, excuse", results(end == nil, end.Ends(errBad), end.Excuse(errBad)),
			results(true, false, errBad))
	}
}
