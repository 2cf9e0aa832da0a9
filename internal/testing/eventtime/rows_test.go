//go:build scenarios

package eventtime

import (
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

// Each of 16 parcels is scanned in its depot every ten minutes for nine hours. Parcel 0 gets stuck
// after three. The depots are the rows of a table, and two without scans were edited a day later.
const (
	parcels         = 16
	rounds          = 9 * 6
	scansOfSixHours = parcels*6*6 - 3*6
)

func depots() (all []*kgo.Record) {
	for p := range parcels {
		all = append(all, record("other", fmt.Sprint("depot-", p), "open", past))
	}
	return append(all, record("other", keyIn(0), "new", past.Add(24*time.Hour)),
		record("other", keyIn(1), "new", past.Add(24*time.Hour)))
}

func scans(from, to int) (all []*kgo.Record) {
	for i := from; i < to; i++ {
		for p := range parcels {
			if at := past.Add(time.Duration(i)*10*time.Minute + time.Second); p > 0 || i < 3*6 {
				all = append(all, record("in", fmt.Sprint("parcel-", p), fmt.Sprint("depot-", p), at))
			}
		}
	}
	return all
}

func keepScan(scan, _ string) string { return scan }

// joinsWithDepots are the ways in which the table gets into the task of the scans.
var joinsWithDepots = map[string]func(b *topology.Builder, s stream) stream{
	"plain table": func(b *topology.Builder, s stream) stream {
		return s.JoinTable(b.Table("depots", other, many), keepScan)
	},
	"repartitioned table": func(b *topology.Builder, s stream) stream {
		return s.JoinTable(b.Table("depots", other.Repartitioned(), many), keepScan)
	},
	"left join": func(b *topology.Builder, s stream) stream {
		return s.LeftJoinTable(b.Table("depots", other, many), func(scan string, _ *string) string { return scan })
	},
	"ToTable": func(b *topology.Builder, s stream) stream {
		return s.JoinTable(b.Stream(other).SelectKey(byKey).ToTable("depots", many), keepScan)
	},
	"aggregation": func(b *topology.Builder, s stream) stream {
		return s.JoinTable(b.Stream(other).GroupBy(byKey).Reduce("depots", many, byValue), keepScan)
	},
	"JoinTableWithin": func(b *topology.Builder, s stream) stream {
		return s.JoinTableWithin("early", b.Table("depots", other, many), time.Minute, keepScan)
	},
	"JoinAsOf": func(b *topology.Builder, s stream) stream {
		return s.JoinAsOf(b.VersionedTable("depots", other, many, 48*time.Hour), keepScan)
	},
	"WaitFor": func(b *topology.Builder, s stream) stream {
		return s.JoinAsOf(b.VersionedTable("depots", other, many, 48*time.Hour), keepScan,
			topology.WaitFor("early", time.Minute))
	},
	"other branch": func(b *topology.Builder, s stream) stream {
		s.JoinTable(b.Table("depots", other, many), keepScan).Peek(func(_, _ string) {})
		return s
	},
}

func hourly(s stream) counts {
	return s.GroupByKey().Windowed(window.Tumbling(time.Hour)).Count("hours").Final()
}

func showSixHours(s counts) {
	show(s.Filter(func(k window.Key[string], _ int64) bool { return k.Start().Before(past.Add(6 * time.Hour)) }))
}

// clockedByScans are the operators behind the join, and the sums of their results.
var clockedByScans = map[string]struct {
	declare func(stream)
	want    int
}{
	"window":  {func(s stream) { showSixHours(hourly(s)) }, scansOfSixHours},
	"Regroup": {func(s stream) { showSixHours(sumUp(hourly(s))) }, scansOfSixHours},
	"InOrder": {func(s stream) { showSixHours(hourly(s.InOrder("sorted", time.Minute))) }, scansOfSixHours},
	"timers":  {func(s stream) { timeOut(s, 25*time.Minute).To(out) }, 1},
	"Sequence": {func(s stream) {
		isScan := func(string) bool { return true }
		s.Sequence("stuck", topology.First("last", isScan).ThenNot("next", isScan).Within(25*time.Minute),
			func(string, topology.Match[string]) string { return "1" }).To(out)
	}, 1},
}

// eachJoin runs each join before a window and a Regroup, and two of them before all operators.
func eachJoin(t *testing.T, body func(t *testing.T, declare func(*topology.Builder), want int)) {
	for joinName, join := range joinsWithDepots {
		for name, c := range clockedByScans {
			if !slices.Contains([]string{"window", "Regroup"}, name) &&
				!slices.Contains([]string{"plain table", "repartitioned table"}, joinName) {
				continue
			}
			t.Run(joinName+", "+name, func(t *testing.T) {
				body(t, func(b *topology.Builder) {
					c.declare(join(b, b.Stream(in).SelectKey(byValue).Repartition("by-depot")))
				}, c.want)
			})
		}
	}
}

func TestNewerRowDoesNotMoveTheClocksOfTheDriver(t *testing.T) {
	eachJoin(t, func(t *testing.T, declare func(*topology.Builder), want int) {
		for seed := range uint64(4) {
			opts := []topologytest.Option{topologytest.Partitions(2)}
			if seed > 0 {
				opts = append(opts, topologytest.RandomSpeeds(seed))
			}
			d := topologytest.New(t, build(t, declare), opts...)
			feed(d, depots()...)
			feed(d, scans(0, 2)...)
			feed(d, scans(2, rounds)...)
			if got := total(d.Output(out).Map()); got != want || len(d.Drops()) > 0 {
				t.Errorf("seed %d (0 is none): the results add up to %d, want %d; %d drops", seed, got, want, len(d.Drops()))
			}
		}
	})
}

func TestNewerRowDoesNotMakeABacklogLate(t *testing.T) {
	eachJoin(t, func(t *testing.T, declare func(*topology.Builder), want int) {
		inWorld(t, 2, func(w world) {
			w.SendAtOnce(depots()...)
			r := w.start(0, declare)
			w.Wait(2 * time.Second)
			w.SendAtOnce(scans(0, 2)...)
			w.Wait(5 * time.Second)
			w.OK(r.Stop())
			w.SendAtOnce(scans(2, rounds)...)
			w.wantTotal(w.start(0, declare), 30*time.Second, want)
		})
	})
}

func TestNewerRowDoesNotChangeHistoryThatIsSentLive(t *testing.T) {
	eachJoin(t, func(t *testing.T, declare func(*topology.Builder), want int) {
		inWorld(t, 2, func(w world) {
			w.SendAtOnce(depots()...)
			r := w.start(0, declare)
			w.Wait(2 * time.Second)
			for i := range rounds {
				w.SendAtOnce(scans(i, i+1)...)
				w.Wait(300 * time.Millisecond)
			}
			w.wantTotal(r, 30*time.Second, want)
		})
	})
}

// Only the expiry of the second table is behind the join, so rows move its clock.
func TestRowsEndTheWaitOfAJoinBeforeATableWithATTL(t *testing.T) {
	d := topologytest.New(t, build(t, func(b *topology.Builder) {
		keep := func(v string, _ *string) string { return v }
		b.Stream(in).LeftJoinTableWithin("early", b.Table("customers", other, many), time.Minute, keep).
			LeftJoinTable(b.Table("prices", topic("prices"), store.TTL(time.Hour)), keep).To(out)
	}))
	feed(d, record("in", "k", "order", second(0)), record("other", "another", "row", second(1000)))
	if n := len(d.Records("out")); n != 1 {
		t.Errorf("%d results, want the unmatched order", n)
	}
}

// The record's own row comes by the second input of the cogroup, through a repartition topic.
func TestJoinWaitsForAllInputsOfACogroup(t *testing.T) {
	inWorld(t, 1, func(w world) {
		w.start(0, func(b *topology.Builder) {
			b.Default(serde.String())
			s, add := b.Stream(in), func(_, v, all string) string { return all + v }
			rows := b.Stream(other).GroupByKey().Cogroup(add).And(s.GroupBy(byKey), add).Aggregate("rows", serde.String(), many)
			s.LeftJoinTableWithin("waits", rows, 5*time.Second, func(_ string, row *string) string {
				return strconv.FormatBool(row != nil)
			}).To(out)
		})
		w.SendAtOnce(record("in", "a", "x", second(1)), record("in", "b", "x", second(20)))
		if got := w.results(time.Minute); got["a"] != "true" || got["b"] != "true" {
			w.T.Errorf("whether the records have found their rows: %v", got)
		}
	})
}

// The value is that of 598abfd.
func TestJoinThatWaitsForACogroupKeepsItsFingerprint(t *testing.T) {
	got := build(t, func(b *topology.Builder) {
		add := func(_, v, all string) string { return all + v }
		second := b.Stream(topology.NewTopic("second", serde.String(), serde.String()).Repartitioned())
		rows := b.Stream(other).GroupByKey().Cogroup(add).And(second.GroupByKey(), add).Aggregate("rows", serde.String(), many)
		b.Stream(in).JoinTableWithin("waits", rows, time.Second, func(v, _ string) string { return v }).To(out)
	}).Fingerprint()
	if got != "3076644ba7805ca8cf8c27f8f517eaad74d46bf72f684e1d2f244d79c9970ac1" {
		t.Errorf("the fingerprint is %v", got)
	}
}
