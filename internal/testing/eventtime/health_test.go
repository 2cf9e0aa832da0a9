//go:build scenarios

package eventtime

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

func heldClocks(r *apptest.Instance) (all []kolk.HeldClock) {
	for _, t := range r.App.Health().Tasks {
		all = append(all, t.Held...)
	}
	return all
}

func hasAll(text string, parts ...string) bool {
	return !slices.ContainsFunc(parts, func(p string) bool { return !strings.Contains(text, p) })
}

// wantHeld checks that one clock is held back, by something that has some words.
func (w world) wantHeld(r *apptest.Instance, behind time.Duration, by ...string) {
	w.T.Helper()
	if all := heldClocks(r); len(all) != 1 || all[0].Behind != behind || !hasAll(all[0].By, by...) {
		w.T.Errorf("held back are %+v, want one clock %v behind, by %q", all, behind, by)
	}
}

// wantNotice checks that there is one notice of a partition or an operator, with some words, and
// returns it. Without words, it checks that there is none.
func (w world) wantNotice(r *apptest.Instance, parts ...string) (text string) {
	w.T.Helper()
	all := slices.DeleteFunc(r.App.Health().Notices, func(n kolk.Notice) bool {
		return !strings.HasPrefix(n.Subject, "partition ") && !strings.HasPrefix(n.Subject, "operator ")
	})
	for _, n := range all {
		text += n.Subject + ": " + n.Problem + "; " + n.Remedy
	}
	if len(all) != min(len(parts), 1) || !hasAll(text, parts...) {
		w.T.Errorf("the notices are %q, want %q", all, parts)
	}
	return text
}

func (w world) wantNothingHeld(r *apptest.Instance) {
	w.T.Helper()
	if w.wantNotice(r); len(heldClocks(r)) > 0 {
		w.T.Fatalf("held back are %+v, want none", heldClocks(r))
	}
}

func countAllByHour(s stream) {
	show(s.GroupBy(asOne).Windowed(window.Tumbling(time.Hour)).Count("n").Final())
}

func TestHealthyApplicationHasNoClockHeldBack(t *testing.T) {
	for _, guarantee := range []kolk.Guarantee{kolk.ExactlyOnce, kolk.AtLeastOnce} {
		inWorld(t, 2, func(w world) {
			c := w.Config("app")
			c.Guarantee = guarantee
			r := w.Start(builder(func(b *topology.Builder) {
				s := b.Stream(in)
				countAllByHour(s)
				show(sumUp(s.GroupByKey().Windowed(tenSeconds).Count("keys").Final()))
			}), c).Ready()
			for range 70 {
				w.live(1, func(int) bool { return false })
				w.wantNothingHeld(r)
			}
			w.Wait(2 * time.Minute)
			w.wantNothingHeld(r)
		})
	}
}

func TestHealthNamesThePartitionThatIsNotRead(t *testing.T) {
	inWorld(t, 2, func(w world) {
		c, goOn := w.Config("app"), make(chan struct{})
		c.Workers, c.Guarantee = 4, kolk.AtLeastOnce
		r := w.Start(builder(func(b *topology.Builder) {
			countAllByHour(b.Stream(in).Peek(func(_, v string) {
				if v == "stuck" {
					<-goOn
				}
			}))
		}), c).Ready()
		w.SendAtOnce(record("in", keyIn(0), "x", oClock(9, 0)), record("in", keyIn(1), "x", oClock(9, 0)))
		w.Wait(10 * time.Second)
		w.SendAtOnce(record("in", keyIn(1), "stuck", oClock(9, 5)), record("in", keyIn(0), "x", oClock(12, 0)))
		w.Wait(10 * time.Second)
		w.wantNothingHeld(r)
		w.Wait(20 * time.Second)
		w.wantHeld(r, 3*time.Hour, "in/1, whose event time does not move")
		w.wantNotice(r)
		w.Wait(40 * time.Second)
		w.wantNotice(r, "partition 1 of topic in", "3h0m0s behind", "whether the task that reads the partition runs")
		close(goOn)
		w.Wait(10 * time.Second)
		w.wantNothingHeld(r)
	})
}

// The pause ends one partition before its first record, so the clock has no time yet.
func TestPauseThatHoldsAClockBackHasNoNotice(t *testing.T) {
	inWorld(t, 2, func(w world) {
		r := w.start(0, func(b *topology.Builder) { countAllByHour(b.Stream(in)) })
		l := w.Lease("app")
		w.SendAtOnce(record("in", keyIn(1), "x", oClock(9, 0)), record("in", keyIn(0), "x", oClock(12, 0)))
		w.OK(l.Move(w.T.Context(), pause.Request{Holder: "test", At: pause.Offsets{"in": {0: 1, 1: 0}}}))
		w.Wait(2 * time.Minute)
		w.wantHeld(r, 0, "the pause")
		w.wantNotice(r)
	})
}

// An order waits for its customer, as it may. That delays the window, and is no problem.
func TestHealthNamesTheOperatorThatHoldsARecord(t *testing.T) {
	for by, group := range map[string]func(stream) topology.Grouped[string, string]{
		"what waits in operator":      func(s stream) topology.Grouped[string, string] { return s.GroupByKey() },
		"in the task that reads in/0": func(s stream) topology.Grouped[string, string] { return s.GroupBy(asOne) },
	} {
		inWorld(t, 1, func(w world) {
			r := w.start(0, func(b *topology.Builder) {
				joined := b.Stream(in).JoinTableWithin("early", b.Table("customers", other, many), 24*time.Hour, byKey)
				show(group(joined).Windowed(window.Tumbling(time.Hour)).Count("n").Final())
			})
			w.SendAtOnce(record("other", "known", "row", oClock(8, 0)), record("in", "unknown", "x", oClock(9, 0)))
			for minute := range 91 {
				w.SendAtOnce(record("in", "known", "x", oClock(9, minute)))
				w.Wait(time.Second)
			}
			for range 2 { // with records, and without
				w.wantHeld(r, 90*time.Minute, by, "early", "health_test.go")
				w.wantNotice(r)
				w.Wait(2 * time.Minute)
			}
			w.SendAtOnce(record("other", "unknown", "row", oClock(10, 30)))
			w.Wait(10 * time.Second)
			w.wantNothingHeld(r)
		})
	}
}

// All pairs are sent at once, but a record without a partner may still come within the grace.
func TestHealthNamesTheGraceThatKeepsAClockBehind(t *testing.T) {
	inWorld(t, 1, func(w world) {
		r := w.start(0, func(b *topology.Builder) {
			countAllByHour(b.Stream(in).LeftJoin("pairs", b.Stream(other), window.Within(time.Second).Grace(time.Hour),
				func(v string, _ *string) string { return v }))
		})
		w.SendAtOnce(record("in", "k", "x", oClock(9, 0)), record("other", "k", "x", oClock(9, 0)))
		w.Wait(2 * time.Minute)
		w.wantHeld(r, time.Hour, "the grace, wait or window of operator", "health_test.go")
		w.wantNotice(r)
	})
}

func TestPartitionAtItsEndHasNoNoticeWhileMaxIdleLasts(t *testing.T) {
	inWorld(t, 2, func(w world) {
		c := w.Config("app")
		c.MaxIdle = 5 * time.Minute
		r := w.Start(builder(func(b *topology.Builder) { countAllByHour(b.Stream(in)) }), c).Ready()
		w.SendAtOnce(record("in", keyIn(1), "x", oClock(9, 0)), record("in", keyIn(0), "x", oClock(12, 0)))
		w.Wait(2 * time.Minute)
		w.wantHeld(r, 3*time.Hour, "in/1, which is read to its end", "MaxIdle")
		w.wantNotice(r)
		w.Wait(4 * time.Minute)
		w.wantNothingHeld(r)
	})
}

func TestNoticeNamesTheQuietPartitionBeforeARegroup(t *testing.T) {
	inWorld(t, 2, func(w world) {
		declare := func(b *topology.Builder) {
			show(sumUp(b.Stream(in).GroupByKey().Windowed(window.Tumbling(time.Minute)).Count("n").Final()))
		}
		r := w.start(0, declare)
		w.SendAtOnce(record("in", keyIn(1), "x", oClock(9, 0)))
		for minute := range 12 {
			w.SendAtOnce(record("in", keyIn(0), "x", oClock(9, minute)))
		}
		w.Wait(90 * time.Second)
		w.wantHeld(r, 10*time.Minute+time.Millisecond, "in/1, which is quiet", "Regroup")
		w.wantNotice(r, "partition 1 of topic in", "no later record", "Regroup", "Config.CloseIdle")
		w.OK(r.Stop())
		r = w.start(5*time.Second, declare) // the remedy
		w.wantTotal(r, 70*time.Second, 13)
		w.wantNothingHeld(r)
	})
}

// Refunds are five minutes behind the sales. With a window behind theirs, a pause lets a nudge
// close it.
func TestNoticeOfLateRecordsNamesANudgeOnlyAfterOne(t *testing.T) {
	for _, c := range []struct {
		maxIdle time.Duration
		then    time.Time // of the refunds after the pause
		notice  []string
	}{
		{0, oClock(9, 0), []string{"reason late", "was nudged", "raise Config.MaxIdle above the pauses"}},
		{time.Minute, oClock(9, 0), nil},
		{time.Minute, oClock(8, 0), []string{"reason late", "Grace"}},
	} {
		inWorld(t, 1, func(w world) {
			config := w.Config("app")
			config.MaxIdle = c.maxIdle
			r := w.Start(builder(func(b *topology.Builder) {
				minutes := window.Tumbling(time.Minute)
				show(b.Stream(in).Filter(isRefund).GroupByKey().Windowed(minutes).Count("n").Final().
					Map(func(window.Key[string], int64) (string, string) { return "all", "x" }).
					GroupByKey().Windowed(minutes).Count("all").Final())
			}), config).Ready()
			w.SendAtOnce(record("in", "shop", "refund", oClock(9, 0)), record("in", "shop", "sale", oClock(9, 5)))
			w.Wait(30 * time.Second)
			for range 20 {
				w.SendAtOnce(record("in", "shop", "refund", c.then))
			}
			w.Wait(2 * time.Second)
			text := w.wantNotice(r, c.notice...)
			if strings.Contains(text, "Repartition") || c.maxIdle > 0 && strings.Contains(text, "nudged") {
				w.T.Errorf("the notice has a remedy that does not apply: %s", text)
			}
		})
	}
}

// Rows do not lead the join, so its clock is not behind.
func TestRowThatIsNewerThanTheStreamHoldsNoClockBack(t *testing.T) {
	for _, key := range []func(stream) stream{
		func(s stream) stream { return s }, func(s stream) stream { return s.SelectKey(byKey).Repartition("keyed") },
	} {
		inWorld(t, 1, func(w world) {
			w.SendAtOnce(record("other", "k", "old", second(0)), record("in", "k", "x", second(1)),
				record("other", "k", "new", second(3600)))
			r := w.start(0, func(b *topology.Builder) {
				show(key(b.Stream(in)).JoinTableWithin("early", b.Table("rows", other, many), 24*time.Hour,
					func(v, _ string) string { return v }).GroupByKey().Windowed(tenSeconds).Count("n").Final())
			})
			w.Wait(2 * time.Minute)
			w.wantNothingHeld(r)
		})
	}
}
