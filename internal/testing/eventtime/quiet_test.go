//go:build scenarios

package eventtime

import (
	"fmt"
	"strconv"
	"strings"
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

func oClock(hour, minute int) time.Time {
	return past.Add(time.Duration(hour)*time.Hour + time.Duration(minute)*time.Minute)
}

// Refunds are in order, but five minutes behind the sales. Only a TTL is behind their window.
func TestExpiryDoesNotCloseTheWindowOfRareRecords(t *testing.T) {
	inWorld(t, 1, func(w world) {
		r := w.start(0, func(b *topology.Builder) {
			refunds := b.Stream(in).Filter(isRefund).GroupByKey().Windowed(window.Tumbling(time.Minute)).Count("n").Final()
			show(refunds)
			refunds.ByKey(func(_ window.Key[string], n int64) int64 { return n }).ToTable("latest", store.TTL(time.Minute))
		})
		for second := 0; second <= 300; second += 5 {
			at := past.Add(time.Duration(second) * time.Second)
			if w.SendAtOnce(record("in", "shop", "sale", at.Add(5*time.Minute))); second%30 == 0 {
				w.SendAtOnce(record("in", "shop", "refund", at))
			}
			w.Wait(5 * time.Second)
		}
		w.wantTotal(r, 0, 10)
	})
}

// One of two producers is offline from 21:40 to 22:20, and then sends what it has kept.
func TestDailyWindowDoesNotCloseTheHourOfAQuietPartition(t *testing.T) {
	inWorld(t, 2, func(w world) {
		r := w.start(0, func(b *topology.Builder) {
			hours := hourly(b.Stream(in))
			show(hours)
			show(hours.Map(func(_ window.Key[string], n int64) (string, int64) { return "day", n }).GroupByKey().
				Windowed(window.Daily(time.UTC)).Reduce("days", func(a, b int64) int64 { return a + b }).Final())
		})
		var kept []*kgo.Record
		for at := oClock(21, 0); at.Before(oClock(25, 30)); at = at.Add(10 * time.Minute) {
			w.SendAtOnce(record("in", keyIn(0), "x", at))
			if kept = append(kept, record("in", keyIn(1), "x", at)); at.After(oClock(21, 30)) && at.Before(oClock(22, 20)) {
				w.Wait(30 * time.Second)
				continue
			}
			w.SendAtOnce(kept...)
			kept = nil
			w.Wait(time.Second)
		}
		got := w.results(5 * time.Second)
		if hour, day := got[keyIn(1)+" 1 21:00:00"], got["day 1 00:00:00"]; hour != "6" || day != "36" {
			w.T.Errorf("the hour has %q and the day %q, want 6 and 36; dropped: %v", hour, day, dropped(r))
		}
	})
}

// A key comes each minute from 9:05 on in one partition, and once at 12:40 in the other.
func TestRecordOfAFastPartitionDoesNotRestartACountWithATTL(t *testing.T) {
	declare := func(b *topology.Builder) {
		b.Stream(in).GroupBy(asOne).Count("n", store.TTL(time.Hour)).
			MapValues(func(n int64) string { return strconv.FormatInt(n, 10) }).To(out)
	}
	all := []*kgo.Record{record("in", keyIn(1), "x", oClock(12, 40))}
	for at := oClock(9, 5); at.Before(oClock(12, 40)); at = at.Add(time.Minute) {
		all = append(all, record("in", keyIn(0), "x", at))
	}
	for seed := range uint64(30) {
		d := topologytest.New(t, build(t, declare), topologytest.Partitions(2), topologytest.RandomSpeeds(seed))
		if feed(d, all...); total(d.Output(out).Map()) != len(all) {
			t.Errorf("seed %d: not all of %d records count", seed, len(all))
		}
	}
	inWorld(t, 2, func(w world) {
		w.SendAtOnce(all...)
		w.wantTotal(w.start(0, declare), 10*time.Second, len(all))
	})
}

// One visitor never leaves. Each second, four others come once.
func TestEndlessSessionDoesNotHoldTheWindowsBehindIt(t *testing.T) {
	inWorld(t, 2, func(w world) {
		r := w.start(0, func(b *topology.Builder) {
			visits := b.Stream(in).GroupByKey().Sessions(window.Sessions(5 * time.Second)).Count("visits").Final()
			show(visits.Map(func(_ window.Key[string], n int64) (string, int64) { return "all", n }).GroupByKey().
				Windowed(tenSeconds).Count("n").Final().
				Filter(func(k window.Key[string], _ int64) bool { return k.Start().Before(oClock(0, 1)) }))
		})
		for second := range 100 {
			at := past.Add(time.Duration(second) * time.Second)
			all := []*kgo.Record{record("in", "robot", "x", at)}
			for i := range 4 {
				all = append(all, record("in", fmt.Sprint(second, "-", i), "x", at))
			}
			w.SendAtOnce(all...)
			w.Wait(time.Second)
		}
		w.wantTotal(r, 0, 4*60)
	})
}

// The quiet partition has only the window of 11:59. Its grace still lets it take 11:55.
func TestRegroupWaitsForWindowsThatAQuietPartitionMayYetOpen(t *testing.T) {
	inWorld(t, 2, func(w world) {
		r := w.start(0, func(b *topology.Builder) {
			show(sumUp(b.Stream(in).GroupByKey().Windowed(window.Tumbling(time.Minute).Grace(10 * time.Minute)).
				Count("n").Final()))
		})
		w.SendAtOnce(record("in", keyIn(1), "x", oClock(11, 59)))
		for minute := 50; minute < 90; minute++ {
			w.SendAtOnce(record("in", keyIn(0), "x", oClock(11, minute)))
			w.Wait(time.Second)
		}
		w.SendAtOnce(record("in", keyIn(1), "x", oClock(11, 55)))
		w.Wait(time.Second)
		w.SendAtOnce(record("in", keyIn(0), "x", oClock(13, 0)), record("in", keyIn(1), "x", oClock(13, 0)))
		w.wantTotal(r, 5*time.Second, 42)
	})
}

// A record waits in a topic that has become quiet, while the other topic brings ever new keys.
func TestRowsOfACogroupExpireWhileOneOfItsStreamsIsQuiet(t *testing.T) {
	add := func(_, _, n string) string { return n + "1" }
	for _, isFirst := range []bool{true, false} {
		d := topologytest.New(t, build(t, func(b *topology.Builder) {
			first, last := b.Stream(in).InOrder("order", time.Minute).GroupByKey(), b.Stream(other).GroupByKey()
			if !isFirst {
				first, last = last, first
			}
			first.Cogroup(add).And(last, add).Aggregate("n", serde.String(), store.TTL(time.Hour)).To(out)
		}), topologytest.Partitions(1))
		feed(d, record("in", "held", "x", past))
		for hour := range 10 {
			feed(d, record("other", strconv.Itoa(hour), "x", past.Add(time.Duration(hour)*time.Hour)))
			d.Advance(time.Hour)
			d.CatchUp()
		}
		if rows := d.Output(out).Map(); len(rows) > 3 {
			t.Errorf("the quiet stream is the first: %v; after nine hours the rows are %v", isFirst, rows)
		}
	}
}

var shared = store.NewKeyValue("shared", serde.String(), serde.String(), store.TTL(time.Hour))

type passes struct{}

func (passes) Process(ctx *processor.Context[string, string], r processor.Record[string, string]) error {
	ctx.Forward(r)
	return nil
}

// The windows of the sales do not wait for those of the refunds, which are a minute behind.
func TestStoreThatTwoProcessorsShareCausesNoNudge(t *testing.T) {
	d := topologytest.New(t, build(t, func(b *topology.Builder) {
		s, pass := b.Stream(in), func() passes { return passes{} }
		refunds := s.Filter(isRefund).GroupByKey().Windowed(tenSeconds).Count("refunds").Final()
		refunds.ByKey(func(window.Key[string], int64) string { return "x" }).Process("second", pass, shared)
		show(refunds)
		b.Default(serde.String())
		s.Process("first", pass, shared).Stream.GroupByKey().Windowed(tenSeconds).Count("all").Final()
	}), topologytest.Partitions(1))
	for _, at := range []int{1, 2, 11} {
		feed(d, record("in", "k", "sale", second(60+at)), record("in", "k", "refund", second(at)))
		d.Advance(time.Minute)
		d.CatchUp()
	}
	if got := d.Output(out).Map()["k 1 00:00:00"]; got != "2" {
		t.Errorf("the first window has %q refunds, want 2", got)
	}
}

// The count with a TTL lends the time of the busy partition, but only for its own expiry.
func TestRegroupWaitsForAQuietPartitionBesideAnotherBranch(t *testing.T) {
	inWorld(t, 2, func(w world) {
		r := w.start(0, func(b *topology.Builder) {
			finals := b.Stream(in).GroupByKey().Windowed(window.Tumbling(time.Minute)).Count("n").Final()
			show(sumUp(finals))
			finals.ByKey(func(_ window.Key[string], n int64) int64 { return n }).
				GroupBy(func(string, int64) string { return "all" }).Count("windows", store.TTL(24*time.Hour))
		})
		w.SendAtOnce(record("in", keyIn(1), "x", oClock(9, 0)), record("in", keyIn(0), "x", oClock(9, 11)))
		w.Wait(time.Minute)
		w.SendAtOnce(record("in", keyIn(1), "x", oClock(9, 0).Add(30*time.Second)), record("in", keyIn(1), "x", oClock(9, 11)))
		w.wantTotal(r, time.Minute, 2)
	})
}

// No result waits behind the Regroup, so the refunds may be five minutes behind the sales.
func TestRegroupWithoutFinalResultsCausesNoNudge(t *testing.T) {
	inWorld(t, 2, func(w world) {
		r := w.start(0, func(b *topology.Builder) {
			finals := b.Stream(in).Filter(isRefund).GroupByKey().Windowed(window.Tumbling(time.Hour)).Count("n").Final()
			show(finals)
			finals.Regroup(func(_ window.Key[string], n int64) (string, int64) { return "all", n }).Count("keys")
		})
		w.SendAtOnce(record("in", keyIn(0), "refund", oClock(12, 50)), record("in", keyIn(0), "sale", oClock(13, 2)))
		w.Wait(time.Minute)
		w.SendAtOnce(record("in", keyIn(0), "refund", oClock(12, 57)), record("in", keyIn(0), "refund", oClock(13, 5)))
		w.wantTotal(r, time.Minute, 2)
	})
}

func TestTimerBehindARegroupCausesANudge(t *testing.T) {
	inWorld(t, 1, func(w world) {
		w.start(0, func(b *topology.Builder) {
			b.Default(serde.String())
			keys := b.Stream(in).Filter(isRefund).GroupByKey().Windowed(tenSeconds).Count("n").Final().
				Regroup(func(_ window.Key[string], n int64) (string, int64) { return "all", n }).Count("keys")
			timeOut(keys.Stream().Map(func(k window.Key[string], _ int64) (string, string) { return k.Key, "x" }).
				Repartition("plain"), 15*time.Second).To(out)
		})
		w.SendAtOnce(record("in", "k", "refund", second(1)), record("in", "k", "refund", second(11)),
			record("in", "k", "sale", second(100)))
		if w.Wait(3 * time.Minute); !strings.HasPrefix(w.valuesOf("all"), "1") {
			w.T.Error("no timer has fired")
		}
	})
}

// A ranking deletes from its index without a read. So the index turns out to be empty only at the
// next checkpoint, when no record is left to cause a commit.
func TestStoreThatACheckpointFindsEmptyHoldsNothing(t *testing.T) {
	declare := func(b *topology.Builder) {
		rows := b.Table("rows", other, many).GroupBy(func(k, v string) (string, string) { return k, v })
		best := topology.TableTop(rows, "best", store.TTL(8*time.Second), 1, func(v string) string { return v }).Slots().
			Stream().Map(func(s topology.Slot[string], v string) (string, string) { return s.Key, v }).Filter(isRefund)
		show(best.Merge(b.Stream(in)).GroupBy(asOne).Windowed(tenSeconds).Count("n").Final())
	}
	inWorld(t, 1, func(w world) {
		r := w.start(0, declare)
		w.SendAtOnce(record("other", "k", "row", second(1)))
		w.Wait(time.Second)
		w.OK(r.Stop()) // so that the row is only on the disk
		c := w.Config("app")
		c.CheckpointEvery = 5 * time.Second
		r = w.Start(builder(declare), c).Ready()
		w.SendAtOnce(&kgo.Record{Topic: "other", Key: []byte("k"), Timestamp: second(1)})
		w.SendAtOnce(record("in", "k", "x", second(5)), record("in", "k", "x", second(25)))
		w.wantTotal(r, time.Minute, 1)
	})
}

// The clock of each table waits for each look of the one before. In steps of an eighth of the
// TTL, they would need hours for these years.
func TestChainedTablesWithATTLPassYearsInFewSteps(t *testing.T) {
	inWorld(t, 2, func(w world) {
		w.start(0, func(b *topology.Builder) {
			s := b.Stream(in).Repartition("all")
			for i := range 5 {
				s = s.ToTable(fmt.Sprint("rows", i), store.TTL(8*time.Second)).Stream()
			}
			s.ToTable("last", many).To(out)
		})
		w.SendAtOnce(record("in", "k", "old", past.AddDate(-20, 0, 0)))
		w.Wait(time.Second)
		w.SendAtOnce(record("in", "k", "new", past))
		w.Wait(5 * time.Second)
		w.SendAtOnce(record("in", "k", "newer", past.Add(time.Second)))
		if got := w.results(5 * time.Second); got["k"] != "newer" {
			w.T.Errorf("got %v, want the last row", got)
		}
	})
}
