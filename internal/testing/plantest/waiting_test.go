//go:build scenarios

package plantest

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

const wait = 20 * time.Second

func sorting(_ *topology.Builder, s stream) stream { return s.InOrder("sorted", wait) }

func leftJoining(b *topology.Builder, s stream) stream {
	return s.LeftJoin("paid", b.Stream(topic("other")), window.Following(wait), func(v string, _ *string) string { return v })
}

func awaiting(b *topology.Builder, s stream) stream {
	return s.JoinTableWithin("waiting", b.Table("rows", topic("other"), few), wait, concat)
}

func throttling(_ *topology.Builder, s stream) stream {
	s.ToTable("last", few).Suppress("slow", topology.UntilTimeLimit(wait)).To(topic("other"))
	return s
}

func matching(_ *topology.Builder, s stream) stream {
	pattern := topology.First("order", func(v string) bool { return v != "paid" }).
		ThenNot("paid", func(v string) bool { return v == "paid" }).Within(wait)
	return s.Sequence("unpaid", pattern, func(k string, _ topology.Match[string]) string { return k })
}

// calling gets no response in the first seconds of a world, which begins at midnight.
func calling(_ *topology.Builder, s stream) stream {
	return s.LookUpAsync("ask", topology.Calls{AtOnce: 5, Timeout: time.Hour},
		func(ctx context.Context, _, v string) (string, error) {
			select {
			case <-ctx.Done():
				return "", ctx.Err()
			case <-time.After(time.Until(time.Now().Truncate(time.Hour).Add(2 * wait))):
				return v, nil
			}
		})
}

func timing(_ *topology.Builder, s stream) stream {
	deadlines := store.NewTimers("deadlines", serde.String())
	return s.Process("watch", func() *watch { return &watch{deadlines: deadlines} }, deadlines).Stream
}

type watch struct {
	deadlines store.TimersHandle[string]
	timers    *store.Timers[string]
}

func (w *watch) Init(ctx *processor.Context[string, string]) error {
	w.timers = ctx.Timers(w.deadlines, processor.StreamTime, func(string, string, time.Time) error { return nil })
	return nil
}

func (w *watch) Process(_ *processor.Context[string, string], r processor.Record[string, string]) error {
	w.timers.Set(r.Key, "due", r.Time.Add(wait))
	return nil
}

func TestRemovedOperatorIsRefusedUntilItIsDrained(t *testing.T) {
	for name, j := range map[string]job{"InOrder": sorting, "LeftJoin": leftJoining, "JoinTableWithin": awaiting,
		"Suppress": throttling, "Sequence": matching, "LookUpAsync": calling, "timers": timing} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				w.run(j, "a=1", "b=2")
				w.plan(0, j).lacks("wait there", "rollback")
				w.plan(verbs.Negative, copying).saysOnce("wait there (entries: ", "drain the operator")
				w.expectRefusal(copying)

				w.config.CloseIdle = time.Second
				r := w.Start(j.builder(), w.config).Ready()
				w.Wait(3 * wait)
				w.OK(r.Stop())
				w.plan(0, copying).saysOnce("begin to wait there")
				w.run(copying, "c=3")
			})
		})
	}
}

func (w *world) expectRefusal(j job) {
	w.T.Helper()
	printed{w.T, fmt.Sprint(w.Start(j.builder(), w.config).Failed())}.saysOnce("would lose the records")
}

func (w *world) expectOutput(want string) {
	w.T.Helper()
	var values []string
	for _, r := range w.Read("out") {
		values = append(values, string(r.Value))
	}
	if slices.Sort(values); strings.Join(values, "") != want {
		w.T.Errorf("the output has %v, want %s", values, want)
	}
}

// byValue makes the next operator with state read a repartition topic.
func byValue(_ *topology.Builder, s stream) stream {
	return s.SelectKey(func(_, v string) string { return v })
}

var beforeTheBuffer = map[string]job{"same keys": copying, "other keys": byValue}

func TestInOrderIsRemovedUnderTrafficWithoutALoss(t *testing.T) {
	for name, before := range beforeTheBuffer {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				w.run(before.then(sorting), "a=1", "b=2")
				w.expectRefusal(before)
				unsorted := before.then(func(_ *topology.Builder, s stream) stream { return s.InOrder("sorted", 0) })
				r := w.Start(unsorted.builder(), w.config).Ready()
				for range 15 {
					w.Send("in", "a=3", "b=3")
					w.Wait(time.Second)
				}
				w.Send("in", "a=4")
				w.OK(r.App.Pause(w.T.Context(), "deploy"))
				w.Send("in", "b=5")
				w.OK(r.Stop())
				r = w.Start(before.builder(), w.config)
				w.Wait(3 * time.Second)
				w.OK(r.App.Resume(w.T.Context()))
				w.Wait(15 * time.Second)
				w.OK(r.Stop())
				w.expectOutput("12" + strings.Repeat("3", 30) + "45")
			})
		})
	}
}

func TestLossOfWaitingRecordsIsAcceptedOnce(t *testing.T) {
	for name, before := range beforeTheBuffer {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				w.run(before.then(sorting), "a=1", "b=2")
				w.config.AllowMovedOffsets = true
				if got := fmt.Sprint(w.run(before)); !strings.Contains(got, "or operator is missing") {
					w.T.Errorf("got the notices %s", got)
				}
				w.config.AllowMovedOffsets = false
				w.run(before)

				w.run(before.then(sorting), "a=3") // a rollback
				w.expectRefusal(before)
			})
		})
	}
}

func TestTaskRefusesABufferThatFilledDuringARollingDeploy(t *testing.T) {
	inWorld(t, func(w *world) {
		old := w.Start(job(sorting).builder(), w.config).Ready()
		next := w.Start(job(copying).builder(), w.Config("app"))
		w.Wait(5 * time.Second)
		w.Send("in", "a=1", "b=2")
		w.Wait(3 * time.Second)
		w.OK(old.Stop())
		if err := next.Failed(); !strings.Contains(fmt.Sprint(err), "would lose the records") {
			w.T.Errorf("got %v", err)
		}
	})
}

func hourly(s stream, name string) topology.WindowStream[string, string] {
	return s.GroupByKey().Windowed(window.Tumbling(time.Hour).Grace(time.Minute)).Reduce(name, concat).Final()
}

func valueOf(_ window.Key[string], v string) string { return v }

func closing(_ *topology.Builder, s stream) stream { return hourly(s, "hours").ByKey(valueOf) }

func TestPlanNamesDelaysOfFinalResultsAndTimers(t *testing.T) {
	const finals, timers = "Final results of hours can be delayed ", "Any event-time timers of watch can be delayed "
	moving := func(_ *topology.Builder, s stream) stream { return s.Repartition("moved") }
	both := func(b *topology.Builder, s stream) stream { return sorting(b, s).Merge(s.InOrder("long", time.Minute)) }
	regrouping := func(_ *topology.Builder, s stream) stream {
		return hourly(s, "parts").MapValues(func(v string) string { return v }).
			Regroup(func(_ window.Key[string], v string) (string, string) { return "all", v }).
			Reduce("hours", concat).Final().ByKey(valueOf)
	}
	inWorld(t, func(w *world) {
		w.plan(0, closing).lacks("Delay")
		w.plan(0, sorting).lacks("Delay")
		for want, j := range map[string]job{
			finals + "by up to 20s of event time, by waiting.":         job(awaiting).then(moving).then(closing),
			finals + "by up to 40s of event time, by waiting, sorted.": job(awaiting).then(sorting).then(closing),
			finals + "by up to 1m0s of event time, by long.":           job(both).then(closing),
			finals + "by up to 1m0s of event time, by parts.":          regrouping,
			finals + "for as long as calls of ask are in flight":       job(calling).then(closing),
			timers + "by up to 20s of event time, by unpaid.":          job(matching).then(timing),
			timers + "by up to 20s of event time, by paid":             job(leftJoining).then(timing),
			timers + "by up to 1h1m0s of event time, by hours.":        job(closing).then(timing),
			"wait in unpaid can be delayed by up to 20s":               job(sorting).then(matching),
		} {
			got := w.plan(0, j)
			got.text = regexp.MustCompile(` \(waiting_test.go:\d+\)`).ReplaceAllString(got.text, "")
			got.saysOnce("Delay: ", want)
		}
	})
}
