package drops

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
)

// place begins the errors of the operator for the record at offset 7.
const place = `process at "count", task 2_3, record orders/3@7: `

func TestPolicyIsTheNodesOrThatOfTheStage(t *testing.T) {
	for set, c := range map[string]Config{
		"decode": {OnDecode: dead}, "process": {OnProcess: dead}, "produce": {OnProduce: dead},
	} {
		g := newRig(t, c)
		for stage, want := range map[string]graph.Policy{"decode": stop, "process": stop, "produce": stop} {
			if stage == set {
				want = dead
			}
			equal(t, stage, g.Policy(g.operator, stage), want)
			equal(t, stage+" without a node", g.Policy(nil, stage), want)
			equal(t, stage+" with the node's own", g.Policy(&graph.Node{OnError: skip}, stage), skip)
		}
		equal(t, "is guarded", g.Guarded(g.operator), set == "process")
		equal(t, "is guarded with Skip", g.Guarded(&graph.Node{OnError: skip}), true)
		equal(t, "is guarded with Stop", g.Guarded(&graph.Node{OnError: stop}), false)
	}
}

func TestFailedRecordMeetsItsPolicy(t *testing.T) {
	g := newRig(t, Config{OnProcess: skip})
	err := g.stopped(func() { g.Fail("decode", g.sub.Nodes[1], g.take(7), errBad) })
	equal(t, "Stop", fmt.Sprint(err), `decode at "orders", task 2_3, record orders/3@7: bad`)
	equal(t, "Skip", g.fail(g.take(7), errBad), nil)
	g.operator.OnError = dead
	equal(t, "a timer, which has no letter", g.fail(g.timer(), errBad), nil)
	equal(t, "letters so far", g.letters, nil)
	equal(t, "DeadLetter", g.fail(g.take(8), errBad), nil)
	equal(t, "letters", len(g.letters), 1)
	equal(t, "failures", g.Failures(), 3)
	equal(t, "stats", g.Node(g.operator).Stats(), Stats{Dropped: map[string]int64{"skipped": 3}, DeadLetters: 1})
}

func TestInnocentRecordIsNeverSkipped(t *testing.T) {
	for _, cause := range []error{&serde.Outage{Err: errBad}, fmt.Errorf("read: %w", meta.ErrNewer), errBad} {
		g := newRig(t, Config{OnProcess: dead})
		g.isDraining = cause == errBad
		err := g.fail(g.take(7), cause)
		if !errors.Is(err, cause) || len(g.letters)+len(g.dropped) > 0 || g.Failures() > 0 {
			t.Errorf("%v: got %v, letters %v, drops %v", cause, err, g.letters, g.dropped)
		}
	}
}

func TestRestoredRecordDoesNotCountAgain(t *testing.T) {
	g := newRig(t, Config{OnProcess: dead})
	g.operator.OnDrop, g.operator.LooksUpRows = []graph.DropRule{{Policy: stop}}, true
	g.now.BeginRestore(1, &input.Record{Offset: 7}, g.operator)
	r := g.now.Rec()
	g.Fail("process", g.operator, r, errBad)
	g.Of(g.operator, "late").Drop(r)
	g.Misses(g.operator, "no_row", "").Miss(r)
	equal(t, "totals", g.Remarks(), meta.Remarks{})
	equal(t, "letters, drops, failures and log", len(g.letters)+len(g.dropped)+int(g.Failures())+g.log.Len(), 0)
	g.operator.OnError = stop
	equal(t, "Stop still holds", fmt.Sprint(g.fail(r, errBad)), place+"bad")
}

func TestDroppedRecordMeetsTheRuleForItsReason(t *testing.T) {
	g := newRig(t, Config{OnProcess: dead}) // which is not for drops
	g.operator.OnDrop = []graph.DropRule{{Policy: stop, Reasons: []string{"late"}}}
	header := input.Header{Key: "h"}
	g.Of(g.operator, "expired").Drop(g.take(6, header))
	g.Of(nil, "expired").Drop(g.timer())
	equal(t, "told", g.dropped, []Drop{
		{Task: "2_3", Node: "4", Reason: "expired", Time: 50, Topic: "orders", Partition: 3, Offset: 6,
			Key: []byte("k"), Value: []byte("v"), Headers: []input.Header{header}},
		{Task: "2_3", Reason: "expired", Time: 60, Partition: 3},
	})
	err := g.stopped(func() { g.Of(g.operator, "late").Drop(g.take(7)) })
	equal(t, "Stop", fmt.Sprint(err), place+"dropped: late")
	g.Rollback()
	equal(t, "counts, with the aborted ones", g.Dropped(), map[string]int64{"expired": 2, "late": 1})
	equal(t, "letters", g.letters, nil)
}

func TestHooksMayBeNil(t *testing.T) {
	g := newRig(t, Config{})
	g.config.Dropped, g.config.Missed, g.config.DeadLettered = nil, nil, nil
	g.operator.OnDrop = []graph.DropRule{{Policy: dead}}
	g.Misses(g.operator, "row_newer", "late").Miss(g.take(7))
	equal(t, "letters", len(g.letters), 1)
}

func TestGuardRecoversOnlyTheFailuresOfItsNode(t *testing.T) {
	fails := func(*rig) { panic(errBad) }
	for name, c := range map[string]struct {
		do                     func(*rig)
		isOldValue, isDraining bool
		want                   string
		told                   []string
	}{
		"success":    {do: func(*rig) {}, want: "true"},
		"panic":      {do: fails, want: "false", told: []string{"4: panic: bad"}},
		"Throw":      {do: func(*rig) { current.Throw(errBad) }, want: "false", told: []string{"4: bad"}},
		"Fatal":      {do: func(*rig) { current.Fatal(errBad) }, want: "passes"},
		"broken":     {do: func(*rig) { panic(state.Broken{Err: errBad}) }, want: "passes"},
		"downstream": {do: func(g *rig) { g.now.SetNode(new(graph.Node)); fails(g) }, want: "passes"},
		"drain":      {do: fails, isDraining: true, want: "passes"},
		"old value":  {do: fails, isOldValue: true, want: "false"},
		"both":       {do: fails, isOldValue: true, isDraining: true, want: "passes"},
	} {
		g, got := newRig(t, Config{OnProcess: dead}), "passes"
		g.isDraining = c.isDraining
		r := g.take(7)
		if c.isOldValue {
			r = nil
		}
		_ = current.Try(func() { got = fmt.Sprint(g.Guard(g.operator, r, func() { c.do(g) })) })
		equal(t, name, got, c.want)
		equal(t, name+", letters", g.told, c.told)
	}
}

func TestSkippedRecordsHaveALineAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, Config{OnProcess: dead})
		for range 180 {
			g.Fail("process", g.operator, g.take(7), &current.PanicError{Value: "bad", Stack: []byte("here")})
			<-time.After(time.Second)
		}
		line := func(records int) string {
			return fmt.Sprintf(`level=WARN msg="records skipped" task=2_3 records=%d error=%q "dead letter topic"=dead`,
				records, place+"panic: bad")
		}
		equal(t, "log", regexp.MustCompile(`level=.*`).FindAllString(g.log.String(), -1),
			[]string{line(1) + " stack=here", line(60), line(60)})

		g = newRig(t, Config{OnProcess: skip})
		g.Fail("process", g.operator, g.take(7), errBad)
		if !strings.HasSuffix(g.log.String(), ": bad\"\n") {
			t.Errorf("without a letter or a panic, the line must end with the error: %s", &g.log)
		}
	})
}
