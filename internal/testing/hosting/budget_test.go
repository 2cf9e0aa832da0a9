//go:build scenarios

package hosting

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/commandtest"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

// failure keeps the message with which a driver fails.
type failure struct {
	*testing.T
	text string
}

func (f *failure) Fatalf(format string, args ...any) { f.text += fmt.Sprintf(format, args...) }

func build(t *testing.T, b *topology.Builder) *topology.Topology {
	t.Helper()
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	return top
}

func TestBudgetCountsEachRecentFailureOnce(t *testing.T) {
	policy := topology.Skip.AtMost(2, time.Minute)
	// x is a bad record, c a commit, a an abort, and a dot 30 s. Only the last step is too much.
	for _, steps := range []string{"xxx", "xaaxaax", "xcaxcax", "x.x.xx", "xxc..xaxax"} {
		for _, isDrop := range []bool{false, true} {
			var option topology.TableOption = topology.OnError(policy)
			key, value := []byte("k"), []byte("bad")
			if isDrop {
				option, key, value = topology.OnDrop(policy), nil, []byte("good")
			}
			b, f := topology.NewUnordered(), &failure{T: t}
			b.Table("rows", in, few, option)
			d := topologytest.New(f, build(t, b), topologytest.Partitions(1), topologytest.ManualCommit())
			do := map[rune]func(){'c': d.Commit, 'a': d.Abort,
				'x': func() { d.Input(in).SendBytes(key, value) }, '.': func() { d.Advance(30 * time.Second) }}
			for i, step := range steps {
				if f.text != "" {
					t.Fatalf("%s, drops %v: before step %d: %s", steps, isDrop, i, f.text)
				}
				do[step]()
			}
			commandtest.Words(t, f.text).Says("the failure budget of 2 within 1m0s is used up")
		}
	}
}

func TestUsedUpBudgetEndsRunAndKeepsTheRecord(t *testing.T) {
	apptest.Run(t, topics, func(w *apptest.World) {
		b, c := topology.NewUnordered(), w.Config("app")
		b.Table("rows", in, few, store.InMemory())
		c.OnDecodeError = topology.DeadLetter("dead").AtMost(2, time.Hour)
		r := w.Start(b, c).Ready()
		w.Send("in", "a=bad", "b=bad")
		w.Wait(2 * time.Second)
		w.Send("in", "c=bad")
		e, ok := errors.AsType[*kolk.RecordError](r.Failed())
		if letters := len(w.Read("dead")); !ok || e.Offset != 2 || letters != 2 {
			w.T.Fatalf("%v, with %d dead letters", e, letters)
		}
		w.Start(b, c).Ready()
		w.Wait(2 * time.Second)
		if letters := len(w.Read("dead")); letters != 3 {
			w.T.Errorf("%d dead letters after a restart", letters)
		}
	})
}

func TestWrongBudgetIsRefused(t *testing.T) {
	for want, p := range map[string]topology.Policy{
		"Stop has no failure budget": topology.Stop.AtMost(1, time.Second),
		"is 0 within 1s":             topology.Skip.AtMost(0, time.Second),
		"is 1 within 60ns":           topology.Skip.AtMost(1, 60),
	} {
		b := topology.NewUnordered()
		b.GlobalTable("flags", flags, few, topology.OnError(p))
		_, err := b.Build()
		commandtest.Words(t, fmt.Sprint(err)).Says(want, "a global table has no failure budget")
		b = topology.NewUnordered()
		b.Table("rows", in, few)
		_, err = kolk.New(build(t, b), kolk.Config{OnProduceError: p})
		commandtest.Words(t, fmt.Sprint(err)).Says(want, "OnProduceError")
	}
}

func TestBudgetCountsALateRecordOnceForAllItsWindows(t *testing.T) {
	b, f := topology.NewUnordered(), &failure{T: t}
	b.Stream(in).GroupByKey().Windowed(window.Hopping(time.Hour, time.Minute)).
		Count("counts", topology.OnDrop(topology.Skip.AtMost(2, time.Minute)))
	input := topologytest.New(f, build(t, b), topologytest.Partitions(1)).Input(in)
	late := time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)
	input.SendAt(late.Add(3*time.Hour), "k", "new")
	for i := range 3 {
		if f.text != "" {
			t.Fatalf("after %d late records: %s", i, f.text)
		}
		input.SendAt(late, "k", "late")
	}
	commandtest.Words(t, f.text).Says("the failure budget of 2 within 1m0s is used up")
}

func TestRecomputationIgnoresTheBudget(t *testing.T) {
	apptest.Run(t, topics, func(w *apptest.World) {
		b, c := topology.NewUnordered(), w.Config("app")
		b.Stream(in, topology.OnError(topology.Skip.AtMost(1, time.Second))).
			GroupByKey().Count("counts", few, store.InMemory())
		r := w.Start(b, c).Ready()
		for range 3 {
			w.Send("in", "k=bad", "k=good")
			w.Wait(2 * time.Second)
		}
		w.OK(r.Stop())
		c.Kafka = []kgo.Opt{kgo.Dialer(w.Net.DialContext)}
		e := (&view{Builder: b}).env(c)
		e.Service.NoSideEffects = true
		commandtest.Run(w.T, e, 0, "reconcile")
	})
}
