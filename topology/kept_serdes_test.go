package topology_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

type visitLog struct {
	Count int
	Last  time.Time
	Pages []string
}

var (
	visitJSON = serde.JSON[visitLog]()
	visitsIn  = topology.NewTopic("in", serde.String(), serde.String())
	visitsOut = topology.NewTopic("out", serde.String(), serde.String())
)

func logVisit(_, op string, a visitLog) visitLog {
	switch a.Count++; op {
	case "micros":
		a.Last = time.UnixMilli(1_700_000_000_000_000)
	case "reset":
		a.Count, a.Pages = 0, a.Pages[:0]
	case "zero":
		a.Count = 0
	case "forget":
		a.Pages = nil
	case "add":
	default:
		a.Pages = append(a.Pages, op)
	}
	return a
}

// countedTo70 returns a world in which the key k has a count of 70, which is not committed.
func countedTo70(t *testing.T, s serde.Serde[visitLog], onCommit bool, policy graph.PolicyKind,
	opts ...topology.StateOption) *world {
	t.Helper()
	w := run(t, func(b *topology.Builder) {
		table := b.Stream(visitsIn).GroupByKey().Aggregate("visits", s, store.FiniteKeys(9), logVisit, opts...)
		if onCommit {
			table = table.OnCommit()
		}
		table.Changes(func(_ string, c topology.Change[visitLog]) string {
			text := fmt.Sprintf("%d old:%t nil:%t", c.New.Count, c.Old != nil, c.New.Pages == nil)
			clear(c.New.Pages)
			return text
		}).To(visitsOut)
	}, func(w *world) { w.env.OnProcess.Kind = policy })
	w.send("in", slices.Repeat([]string{"k=add@5"}, 70)...)
	w.took("out")
	return w
}

// visitsUnless is JSON, except for the values for which other returns true.
func visitsUnless(other func(visitLog) (bool, error)) serde.Serde[visitLog] {
	return serde.Func(func(dst []byte, a visitLog) ([]byte, error) {
		if is, err := other(a); is {
			return nil, err
		}
		return visitJSON.Encode(dst, a)
	}, visitJSON.Decode)
}

func TestRecordIsSkippedIfItsAggregateCannotBeEncoded(t *testing.T) {
	for op, s := range map[string]serde.Serde[visitLog]{
		"micros": visitJSON,
		"secret": visitsUnless(func(a visitLog) (bool, error) { return len(a.Pages) > 0, errors.New("refused") }),
		"panic":  visitsUnless(func(a visitLog) (bool, error) { return len(a.Pages) > 0 && a.Pages[1] == "", nil }),
	} {
		t.Run(op, func(t *testing.T) {
			w := countedTo70(t, s, false, graph.Skip)
			w.send("in", "k="+op+"@5", "k=add@5")
			w.wants("out", "k=71 old:true nil:false@5")
			w.commit()
		})
	}
}

// resetIsNull writes a count of 0 as null, whatever else the value has.
type resetIsNull struct{ serde.Serde[visitLog] }

func (resetIsNull) Null() visitLog         { return visitLog{} }
func (resetIsNull) IsNull(a visitLog) bool { return a.Count == 0 }

func TestAggregateThatIsWrittenAsNullIsDeletedAtOnce(t *testing.T) {
	s := visitsUnless(func(a visitLog) (bool, error) { return a.Count == 0, nil })
	for op, s := range map[string]serde.Serde[visitLog]{"reset": s, "zero": resetIsNull{s}} {
		w := countedTo70(t, s, false, graph.Stop)
		if op == "zero" {
			w.send("in", "k=home@5") // so the value is not empty
		}
		w.send("in", "k="+op+"@5")
		w.took("out")
		w.send("in", "k=add@5")
		if got := w.took("out"); got != "k=1 old:false nil:true@5" {
			t.Errorf("%s: the update after the delete is %s", op, got)
		}
	}
}

func TestNilSliceComesBackAsTheSerdeReadsIt(t *testing.T) {
	w := countedTo70(t, visitJSON, false, graph.Stop)
	w.send("in", "k=forget@5", "k=add@5")
	w.wants("out", "k=71 old:true nil:true@5 k=72 old:true nil:false@5")
}

func TestValueThatOnCommitHasSentIsNotStoredAfterAnOutage(t *testing.T) {
	outages := 0
	w := countedTo70(t, visitsUnless(func(visitLog) (bool, error) {
		outages--
		return outages >= 0, &serde.Outage{Err: errors.New("no registry")}
	}), true, graph.Stop, store.KeepDecoded())
	w.send("in", "k=home@5", "k=add@5")
	outages = 1
	if err := w.tasks[0].Prepare(); err != nil {
		t.Fatal(err)
	}
	err := w.tasks[0].Flush(func(_ *state.Decl, _, value []byte, _ int64) error {
		t.Errorf("the changelog gets %s", value)
		return nil
	})
	if !current.IsOutage(err) {
		t.Errorf("the flush returns %v", err)
	}
}

// dashIsNull has "-" for null, and refuses an empty text.
type dashIsNull struct{}

func (dashIsNull) Null() string         { return "-" }
func (dashIsNull) IsNull(s string) bool { return s == "-" }

func (dashIsNull) Encode(dst []byte, s string) ([]byte, error) {
	if s == "-" {
		return nil, nil
	}
	return strconv.AppendQuote(dst, s), nil
}

func (dashIsNull) Decode(src []byte) (string, error) { return strconv.Unquote(string(src)) }

func TestStoredLookUpKeepsWhatItsSerdesWriteAsNull(t *testing.T) {
	woken := make(chan struct{}, 9)
	w := run(t, func(b *topology.Builder) {
		b.Stream(topology.NewTopic[string, string]("in", dashIsNull{}, dashIsNull{})).LookUpAsync("calls",
			topology.Calls{AtOnce: 1, Timeout: time.Hour}, func(_ context.Context, k, v string) (string, error) {
				return strings.Join([]string{k, v}, "|"), nil
			}).To(visitsOut)
	}, func(w *world) { w.env.Wake = func() { woken <- struct{}{} } })
	task := w.tasks[0]
	step := func() bool {
		did, err := task.Process(0)
		if err != nil {
			t.Fatal(err)
		}
		return did
	}
	task.Add(0, []engine.Record{{Key: []byte(`"-"`), Time: 5}}, 1, 1)
	for !hasCalls(task) && step() {
	}
	w.commit()
	if err := task.Rollback(); err != nil {
		t.Fatal(err)
	}
	for hasCalls(task) {
		if !step() {
			<-woken
		}
	}
	w.wants("out", "-=-|-@5")
}

func hasCalls(task *engine.Task) bool {
	all, _ := engine.Inspect(task, clocks.View.Agenda)
	return slices.ContainsFunc(all, func(p clocks.Pending) bool {
		return p.Kind == clocks.CallResults &&
			p.Due != engine.Never
	})
}
