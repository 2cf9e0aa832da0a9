//go:build scenarios

package eventtime

import (
	"context"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

// Every fourth record needs the service. InOrder releases a burst of 20 with one input record.
func TestRecordsThatNeedNoLookUpDoNotOvertake(t *testing.T) {
	inWorld(t, 1, func(w world) {
		var all []*kgo.Record
		for i := range 401 {
			at := past.Add(time.Duration(i/20*30_000+i%20*200) * time.Millisecond)
			all = append(all, record("in", "ada", strconv.Itoa(i%4), at))
		}
		w.SendAtOnce(all...)
		r := w.start(0, func(b *topology.Builder) {
			split := b.Stream(in).InOrder("sorted", 5*time.Second).Split()
			asked := split.Branch("unknown", func(_, v string) bool { return v == "0" }).
				LookUpAsync("look-up", topology.Calls{AtOnce: 8, Timeout: time.Minute},
					func(_ context.Context, _, v string) (string, error) {
						<-time.After(50 * time.Millisecond)
						return v, nil
					})
			show(asked.Merge(split.Rest()).GroupByKey().Windowed(window.Tumbling(time.Second)).Count("n").Stream())
		})
		// Before anything may release the last record, which waits for a later one.
		w.wantTotal(r, 8*time.Second, 400)
	})
}

func TestRareRecordsThatWaitAreNotLate(t *testing.T) {
	for _, grace := range []time.Duration{0, 5 * time.Second} {
		t.Run(grace.String(), func(t *testing.T) {
			inWorld(t, 3, func(w world) {
				r := w.start(30*time.Second, func(b *topology.Builder) {
					show(b.Stream(in).Filter(isRefund).
						LeftJoinTableWithin("early", b.Table("customers", other, many), 5*time.Second,
							func(v string, _ *string) string { return v }).
						GroupBy(asOne).Windowed(tenSeconds.Grace(grace)).Count("refunds").Stream())
				})
				w.wantTotal(r, 2*time.Minute, w.live(600, func(i int) bool { return i%97 == 0 }))
			})
		})
	}
}

// All partitions have sales all the time. After the first second, only one customer has refunds.
func TestRegroupGoesOnWhileAPartitionHasOnlyOtherRecords(t *testing.T) {
	for _, closeIdle := range []time.Duration{0, 5 * time.Second} {
		inWorld(t, 3, func(w world) {
			r := w.start(closeIdle, func(b *topology.Builder) {
				show(sumUp(b.Stream(in).Filter(isRefund).GroupByKey().Windowed(tenSeconds).Count("refunds").Final()))
			})
			w.live(300, func(i int) bool { return i < 10 || i%101 == 0 })
			if got := len(w.results(0)); got < 25 {
				w.T.Errorf("CloseIdle %v: %d results after 30 windows; notices: %v", closeIdle, got, r.App.Health().Notices)
			}
		})
	}
}

// Records come for 25 seconds, and then none for two minutes.
func TestCloseIdleDoesNotCloseARegroupedWindowEarly(t *testing.T) {
	inWorld(t, 3, func(w world) {
		r := w.start(30*time.Second, func(b *topology.Builder) {
			sums := sumUp(b.Stream(in).GroupByKey().Windowed(tenSeconds).Count("visits").Final())
			show(sums)
			sums.ByKey(func(_ window.Key[string], n int64) int64 { return n }).ToTable("latest", store.TTL(time.Minute))
		})
		want := 0
		for range 4 {
			want += w.live(25, func(int) bool { return true })
			w.Wait(2 * time.Minute)
		}
		w.wantTotal(r, 0, want)
	})
}

// The last 20 timers are due within the minute that CloseIdle waits.
func TestCloseIdleLetsAWindowWaitForTimersBeforeIt(t *testing.T) {
	d := topologytest.New(t, build(t, func(b *topology.Builder) {
		show(timeOut(b.Stream(in), 20*time.Second).GroupByKey().Windowed(tenSeconds).Count("n").Final())
	}), topologytest.CloseIdle(time.Minute))
	for i := range 60 {
		d.Input(in).SendAt(d.At(time.Duration(i)*time.Second), "shop", strconv.Itoa(i))
	}
	d.Advance(time.Hour)
	if got := total(d.Output(out).Map()); got != 60 {
		t.Errorf("counted %d timeouts, want 60; %d were dropped", got, len(d.Drops()))
	}
}

func TestUpgradeKeepsTheWatermarksOfRandomSpeeds(t *testing.T) {
	declare := func(b *topology.Builder) {
		show(b.Stream(in).GroupBy(byValue).Windowed(tenSeconds).Count("n").Stream())
	}
	d := topologytest.New(t, build(t, declare), topologytest.Partitions(3), topologytest.RandomSpeeds(1))
	if err := d.Upgrade(build(t, declare)); err != nil {
		t.Fatal(err)
	}
	for i := range 1000 {
		d.Input(in).SendAt(past.Add(time.Duration(i)*time.Second), strconv.Itoa(i), "shop")
	}
	d.CatchUp()
	if got := total(d.Output(out).Map()); got != 1000 {
		t.Errorf("counted %d, want 1000; %d were dropped", got, len(d.Drops()))
	}
}

// The window of the first record is exactly as old as the retention when the last record needs it.
func TestSlidingWindowHasARecordAtItsStart(t *testing.T) {
	d := topologytest.New(t, build(t, func(b *topology.Builder) {
		show(b.Stream(in).GroupByKey().Windowed(window.Sliding(10 * time.Second)).Count("n").Stream())
	}), topologytest.Partitions(1))
	feed(d, record("in", "c", "x", second(8)), record("in", "b", "x", second(18).Add(-time.Millisecond)),
		record("in", "b", "x", second(18)), record("in", "c", "x", second(18)))
	if got := d.Output(out).Map()["c 1 00:00:08"]; got != "2" {
		t.Errorf("the window from 8 s to 18 s has %q, want 2", got)
	}
}

// InOrder keeps the clock at 21 s, while the store has an id of 41 s. The duplicate is just in time.
func TestDeduplicateBehindAHoldRemembersIDsForItsHorizon(t *testing.T) {
	d := topologytest.New(t, build(t, func(b *topology.Builder) {
		b.Default(serde.String())
		s := b.Stream(in)
		s.Merge(s.Filter(isRefund).InOrder("order", 20*time.Second)).Deduplicate("seen", 10*time.Second, byValue).To(out)
	}), topologytest.Partitions(1))
	feed(d, record("in", "k", "a", second(1)), record("in", "k", "b", second(41)), record("in", "k", "a", second(11)))
	if n := len(d.Records("out")); n != 2 || len(d.Drops()) != 1 || d.Drops()[0].Reason != processor.Duplicate {
		t.Errorf("%d records have passed, want 2; dropped: %v", n, d.Drops())
	}
}

// The clock is before all three records. The first has expired for the last, which gets its slot.
func TestTopBehindAHoldGivesAwayTheSlotOfAValueThatHasExpiredForARecord(t *testing.T) {
	for _, scores := range [][2]string{{"8", "9"}, {"9", "8"}} {
		d := topologytest.New(t, build(t, func(b *topology.Builder) {
			s := b.Stream(in)
			s = s.Merge(s.Filter(isRefund).InOrder("order", time.Hour))
			topology.Top(s.GroupByKey(), "top", store.TTL(10*time.Second), 2, asItIs).Slots().Stream().
				Map(func(_ topology.Slot[string], v string) (string, string) { return v, v }).To(out)
		}), topologytest.Partitions(1))
		feed(d, record("in", "k", scores[0], second(66)), record("in", "k", scores[1], second(500)),
			record("in", "k", "1", second(95)))
		if got := d.Output(out).Map(); got["1"] == "" {
			t.Errorf("after the scores %v, only %v have entered", scores, got)
		}
	}
}
