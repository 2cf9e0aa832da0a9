//go:build scenarios

package onelog

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/testing/tier"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

// endTimer sends each key after a while. With repeats, its timer then sets itself again. With
// every, a periodic timer sends the key "tick".
type endTimer struct {
	after, every time.Duration
	repeats      bool
	handle       store.TimersHandle[string]
	timers       *store.Timers[string]
}

func (p endTimer) on(name string, s stream) stream {
	p.handle = store.NewTimers(name+"-timers", serde.String())
	return s.Process(name, func() *endTimer { own := p; return &own }, p.handle).Stream
}

func (p *endTimer) Init(ctx *processor.Context[string, event]) error {
	send := func(key string, at time.Time) error {
		ctx.Forward(processor.Record[string, event]{Key: key, Value: event{ID: key, Kind: "order", At: at}, Time: at})
		return nil
	}
	p.timers = ctx.Timers(p.handle, processor.StreamTime, func(key, name string, at time.Time) error {
		if p.repeats {
			p.timers.Set(key, name, at.Add(p.after))
		}
		return send(key, at)
	})
	if p.every > 0 {
		ctx.Every(p.every, processor.StreamTime, func(now time.Time) error { return send("tick", now) })
	}
	return nil
}

func (p *endTimer) Process(_ *processor.Context[string, event], r processor.Record[string, event]) error {
	if p.after > 0 {
		p.timers.Set(r.Key, "due", r.Time.Add(p.after))
	}
	return nil
}

func endOrderOf(k window.Key[string], _ int64) event { return event{ID: k.Key, Kind: "order"} }

// endHolders hold each order back, and then send it once. All wait longer than the input lasts.
var endHolders = map[string]func(b *topology.Builder, name string, s stream) stream{
	"in order": func(_ *topology.Builder, name string, s stream) stream { return s.InOrder(name, 7*minute) },
	"timer":    func(_ *topology.Builder, name string, s stream) stream { return endTimer{after: hour}.on(name, s) },
	"window": func(_ *topology.Builder, name string, s stream) stream {
		return s.GroupByKey().Windowed(window.Tumbling(40 * second).Grace(5 * minute)).Count(name).Final().ByKey(endOrderOf)
	},
	"session": func(_ *topology.Builder, name string, s stream) stream {
		return s.GroupByKey().Sessions(window.Sessions(9 * minute)).Count(name).Final().ByKey(endOrderOf)
	},
	"suppress": func(_ *topology.Builder, name string, s stream) stream {
		return s.GroupByKey().Windowed(window.Tumbling(day)).Count(name).
			Suppress(name+"-held", topology.UntilWindowCloses()).Stream().ByKey(endOrderOf)
	},
	"sequence": func(_ *topology.Builder, name string, s stream) stream {
		pattern := topology.First("order", is("order")).ThenNot("paid", is("paid")).Within(11 * minute)
		return s.Sequence(name, pattern, func(_ string, m topology.Match[event]) event { return m.At("order") })
	},
	"left join": func(b *topology.Builder, name string, s stream) stream {
		return s.LeftJoin(name, b.Stream(timed(name+"-in")), window.Following(6*minute).Grace(minute), endLeft)
	},
	"waiting join": func(b *topology.Builder, name string, s stream) stream {
		return s.LeftJoinTableWithin(name, b.Table(name+"-rows", timed(name+"-in"), few), 8*minute, endLeft)
	},
}

func endLeft(e event, _ *event) event { return e }

// endLinks lead from one holder to the next.
var endLinks = []func(stream) stream{
	func(s stream) stream { return s },
	func(s stream) stream {
		return s.SelectKey(func(key string, _ event) string { return key + "'" }).Repartition("hop")
	},
	func(s stream) stream {
		return s.LookUpAsync("call", topology.Calls{AtOnce: 3, Timeout: minute},
			func(_ context.Context, _ string, e event) (event, error) { return e, nil })
	},
}

// endProbe is a driver with a processor beside the job, whose clock shows how far event time goes.
type endProbe struct {
	*topologytest.Driver
	contexts []*processor.Context[string, event]
}

func (d *endProbe) Init(ctx *processor.Context[string, event]) error {
	d.contexts = append(d.contexts, ctx)
	return nil
}

func (*endProbe) Process(*processor.Context[string, event], processor.Record[string, event]) error {
	return nil
}

// endDriver returns a driver that was sent some orders, one every 10 s from yesterday on.
func endDriver(t *testing.T, declare job, orders int, opts ...topologytest.Option) *endProbe {
	t.Helper()
	d := new(endProbe)
	type ofTask struct{ *endProbe }
	d.Driver = topologytest.New(t, build(t, func(b *topology.Builder) {
		declare(b)
		kinds(b.Stream(other).Process("probe", func() *ofTask { return &ofTask{d} }).Stream)
	}), opts...)
	d.Input(other).Send("probe", event{At: d.At(-day)})
	for i := range orders {
		d.Input(in).Send(fmt.Sprint("k", i), event{Kind: "order", At: d.At(time.Duration(i)*10*second - day)})
	}
	return d
}

func endReached(d *endProbe) (latest time.Time) {
	for _, ctx := range d.contexts {
		if at := ctx.StreamTime(); at.After(latest) {
			latest = at
		}
	}
	return latest
}

func endResults(d *endProbe) (all []string) {
	for _, r := range d.Output(out).Take() {
		all = append(all, fmt.Sprint(r.Key, "=", r.Value, " ", r.Time.Sub(d.At(-day))))
	}
	return all
}

func TestEndReleasesAnyTwoHoldersAndGoesNoFurther(t *testing.T) {
	const orders = 8
	names := slices.Sorted(maps.Keys(endHolders))
	for seed := range tier.Seeds(uint64(tier.Pick(2, len(names)*len(names)*len(endLinks)))) {
		n := int(seed%1e6) * 77 // coprime to the number of cases, so that few seeds differ in all parts
		first, last := names[n%len(names)], names[n/len(names)%len(names)]
		link := n / len(names) / len(names) % len(endLinks)
		if first == "timer" && last == "waiting join" {
			link = 1 // a processor may change keys, so Build requires the topic
		}
		declare := func(b *topology.Builder) {
			kinds(endHolders[last](b, "last", endLinks[link](endHolders[first](b, "first", b.Stream(in)))))
		}
		// Only NewUnordered accepts a timed operator behind one that holds records.
		_, refusal := builder(ordered(declare)).Build()
		if rand.New(rand.NewPCG(seed, 0)).IntN(2) == 0 && refusal == nil {
			declare = ordered(declare)
		}
		t.Run(fmt.Sprint(first, ", link ", link, ", ", last), func(t *testing.T) {
			d := endDriver(t, declare, orders)
			d.End()
			want, goal := endResults(d), endReached(d)
			if len(want) != orders || len(d.Output(out).Map()) != orders {
				t.Fatalf("got %q, want each of %d keys once", want, orders)
			}
			d = endDriver(t, declare, orders)
			d.AdvanceEventTime(goal.Add(-ms))
			if len(endResults(d)) == orders {
				t.Errorf("End has gone to %v, but all results come earlier", goal)
			}
			for i, opts := range [][]topologytest.Option{
				{}, {topologytest.ManualCommit(), topologytest.MaxIdle(hour)},
				{topologytest.RandomSpeeds(seed), topologytest.DelayCalls()},
				{topologytest.RandomSpeeds(seed), topologytest.MaxIdle(hour)},
			} {
				d = endDriver(t, declare, orders, append(opts, topologytest.Partitions(3))...)
				d.End()
				if diff := differences(endResults(d), want); diff != "" || !endReached(d).Equal(goal) {
					t.Errorf("options %d: ended at %v, want %v; %s", i, endReached(d), goal, diff)
				}
			}
		})
	}
}

func endCounts(s stream, size time.Duration) {
	finals(s.GroupBy(func(string, event) string { return "all" }).
		Windowed(window.Tumbling(size).Grace(0)).Count("counts"))
}

func TestEndIsNotExtendedByWorkThatComesAgain(t *testing.T) {
	for name, c := range map[string]struct {
		declare job
		ends    time.Duration
		want    []string
	}{
		"a timer that sets itself": {func(b *topology.Builder) {
			kinds(endTimer{after: minute, repeats: true}.on("beat", b.Stream(in)))
		}, minute, []string{"k0=order 1m0s"}},
		"the same while another operator is emptied": {func(b *topology.Builder) {
			s := b.Stream(in)
			s.InOrder("long", 5*minute).To(rows)
			kinds(endTimer{after: 2 * minute, repeats: true}.on("beat", s.InOrder("short", second)))
		}, 5 * minute, []string{"k0=order 2m0s", "k0=order 4m0s"}},
		"a timer that opens new windows": {func(b *topology.Builder) {
			endCounts(endTimer{after: minute, repeats: true}.on("beat", b.Stream(in)), 5*minute)
		}, 5 * minute, []string{"all=31T00:00:00 4 4m0s"}},
		"a periodic timer that fills an operator again": {func(b *topology.Builder) {
			ticks := endTimer{every: minute}.on("beat", b.Stream(in))
			ticks = ticks.SelectKey(func(_ string, e event) string { return e.At.Format(clock) })
			endCounts(ticks.ToTable("rows", few).Throttle("slow", 90*second).Stream(), 5*minute)
		}, 5*minute + 90*second, []string{"all=31T00:00:00 5 4m0s"}},
		"a TTL": {func(b *topology.Builder) {
			b.Stream(in).GroupByKey().Count("counts", store.TTL(hour)).MapValues(text).To(out)
		}, 0, []string{"k0=1 0s"}},
	} {
		t.Run(name, func(t *testing.T) {
			for _, opt := range []topologytest.Option{topologytest.ManualCommit(), topologytest.RandomSpeeds(1)} {
				d := endDriver(t, c.declare, 1, opt, topologytest.Partitions(2))
				for call := range 2 {
					d.End()
					if got, ends := endResults(d), endReached(d).Sub(d.At(-day)); !slices.Equal(got, c.want) || ends != c.ends {
						t.Errorf("call %d: got %q by %v, want %q by %v", call, got, ends, c.want, c.ends)
					}
					d.Restart()
				}
			}
		})
	}
}

func TestEndKeepsTheTimersOfAllPartitionsInOrder(t *testing.T) {
	for name, link := range map[string]func(*topology.Builder, stream) stream{
		"repartition topic": func(_ *topology.Builder, s stream) stream { return s },
		"topic with TimedBy": func(b *topology.Builder, s stream) stream {
			s.To(rows)
			return b.Stream(rows)
		},
	} {
		d := endDriver(t, func(b *topology.Builder) {
			endCounts(link(b, endTimer{after: hour}.on("later", b.Stream(in))), minute)
		}, 18, topologytest.Partitions(4))
		d.End()
		want := []string{"all=31T01:00:00 6 1h0m50s", "all=31T01:01:00 6 1h1m50s", "all=31T01:02:00 6 1h2m50s"}
		if got := endResults(d); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

func TestEndFiresATimerBeforeAHeldRecordCancelsIt(t *testing.T) {
	d := endDriver(t, func(b *topology.Builder) {
		kinds(unpaidByTimer(b.Stream(in).InOrder("sorted", hour), minute, processor.StreamTime))
	}, 2)
	d.Input(in).Send("k0", event{Kind: "paid", At: d.At(65*second - day)})
	d.Input(in).Send("k1", event{Kind: "paid", At: d.At(65*second - day)})
	d.End()
	if got := endResults(d); !slices.Equal(got, []string{"k0=unpaid 1m0s"}) {
		t.Errorf("got %q, want only the time-out of k0", got)
	}
}

func TestOnlyRecordsOfClosedWindowsAreLateAfterAdvanceEventTime(t *testing.T) {
	d := endDriver(t, func(b *topology.Builder) {
		hours := b.Stream(in).GroupByKey().Windowed(window.Tumbling(hour)).Count("hours")
		endCounts(hours.Final().ByKey(endOrderOf), minute)
	}, 1)
	d.AdvanceEventTime(d.At(90*minute - day))
	d.Input(in).Send("closed", event{At: d.At(50*minute - day)})
	d.Input(in).Send("open", event{At: d.At(70*minute - day)})
	d.End()
	want := []string{"all=31T00:00:00 1 0s", "all=31T01:10:00 1 1h10m0s"}
	if got := endResults(d); !slices.Equal(got, want) || len(d.Drops(processor.Late)) != 1 {
		t.Errorf("got %q and drops %v, want %q and one late record", got, d.Drops(), want)
	}
}
