package topologytest_test

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

var (
	alarmOrders = topology.NewTopic("orders", serde.String(), serde.String())
	alarmsRung  = topology.NewTopic("rung", serde.String(), serde.String())

	alarmTimers = store.NewTimers("timers", serde.String())
	alarmList   = store.NewList("list", serde.String(), serde.String(), store.TTL(alarmTTL*time.Second))
	alarmMap    = store.NewMap("map", serde.String(), serde.String(), serde.String(), store.FiniteKeys(100))
)

const alarmTTL = 20

// alarm obeys records such as "set tea 180" and "cancel tea". A timer sends its name, the number of
// recent records of its key, and the number of names that the key has used. The timer "snooze" sets
// another one.
type alarm struct {
	clock  processor.Clock
	timers *store.Timers[string]
}

func (a *alarm) Init(ctx *processor.Context[string, string]) error {
	a.timers = ctx.Timers(alarmTimers, a.clock, func(key, name string, at time.Time) error {
		switch name {
		case "fail":
			return errors.New("broken bell")
		case "spin":
			a.timers.Set(key, name, at)
		case "snooze":
			a.timers.Set(key, "again", at.Add(3*time.Second))
		}
		ctx.Forward(processor.Record[string, string]{Key: key, Time: at,
			Value: fmt.Sprint(name, " ", ctx.Store(alarmList).Len(key), ctx.Store(alarmMap).Len(key))})
		return nil
	})
	return nil
}

func (a *alarm) Process(ctx *processor.Context[string, string], r processor.Record[string, string]) error {
	var verb, name string
	var seconds time.Duration
	_, _ = fmt.Sscan(r.Value, &verb, &name, &seconds) // only "set" has all three
	ctx.Store(alarmList).Append(r.Key, r.Value)
	ctx.Store(alarmMap).Put(r.Key, name, verb)
	switch verb {
	case "set":
		a.timers.Set(r.Key, name, r.Time.Add(seconds*time.Second))
	case "cancel":
		a.timers.Cancel(r.Key, name)
	case "open":
		return a.Init(ctx)
	}
	return nil
}

func withAlarm(s topology.Stream[string, string], name string, clock processor.Clock,
	opts ...topology.ProcessOption) topology.Stream[string, string] {
	return s.Process(name, func() *alarm { return &alarm{clock: clock} },
		append(opts, alarmTimers, alarmList, alarmMap)...).Stream
}

func alarmDriver(t topologytest.TB, declare func(topology.Stream[string, string]) topology.Stream[string, string],
	opts ...topologytest.Option) *topologytest.Driver {
	b := topology.NewUnordered()
	declare(b.Stream(alarmOrders)).To(alarmsRung)
	top, err := b.Build()
	if err != nil {
		t.Fatalf("%v", err)
	}
	return topologytest.New(t, top, opts...)
}

func alarmBy(clock processor.Clock, opts ...topology.ProcessOption) func(
	topology.Stream[string, string]) topology.Stream[string, string] {
	return func(s topology.Stream[string, string]) topology.Stream[string, string] {
		return withAlarm(s, "alarm", clock, opts...)
	}
}

func alarmsOf(d *topologytest.Driver, out *topologytest.Output[string, string]) (all []string) {
	for _, r := range out.Take() {
		all = append(all, fmt.Sprint(r.Key, " ", r.Value, " @", int(r.Time.Sub(d.At(0))/time.Second)))
	}
	return all
}

func randomSteps(seed uint64) topologytest.Option {
	r := rand.New(rand.NewPCG(seed, 2))
	return topologytest.InSteps(func(int, bool) bool { return r.IntN(3) == 0 })
}

// alarmModel is alarm on one partition, in seconds.
type alarmModel struct {
	now    int
	timers map[[2]string]int
	times  map[string][]int
	names  map[string]map[string]bool
	rung   []string
}

func (m *alarmModel) reach(at int) {
	for len(m.timers) > 0 {
		next := slices.MinFunc(slices.Collect(maps.Keys(m.timers)), func(a, b [2]string) int {
			return cmp.Or(m.timers[a]-m.timers[b], slices.Compare(a[:], b[:]))
		})
		key, due := next[0], m.timers[next]
		if due > max(m.now, at) {
			break
		}
		if delete(m.timers, next); next[1] == "snooze" {
			m.timers[[2]string{key, "again"}] = due + 3
		}
		m.now = max(m.now, due)
		recent := slices.DeleteFunc(slices.Clone(m.times[key]), func(at int) bool { return at+alarmTTL <= m.now })
		m.rung = append(m.rung, fmt.Sprint(key, " ", next[1], " ", len(recent), len(m.names[key]), " @", due))
	}
	m.now = max(m.now, at)
}

// The output is the same whatever steps, aborts and crashes come in between.
func TestTimersByKeyAgainstAModel(t *testing.T) {
	for seed := range uint64(30) {
		r := rand.New(rand.NewPCG(seed, 1))
		d := alarmDriver(t, alarmBy(processor.StreamTime), topologytest.Partitions(1), topologytest.RandomSpeeds(seed),
			randomSteps(seed))
		m := alarmModel{now: 100, timers: map[[2]string]int{}, times: map[string][]int{}, names: map[string]map[string]bool{}}
		for i := range 300 {
			at, after := m.now+r.IntN(8)-4+r.IntN(40)/39*100, r.IntN(30)-3
			key, name := fmt.Sprint(r.IntN(6)), []string{"tea", "egg", "snooze"}[r.IntN(3)]
			verb := []string{"set", "set", "set", "cancel"}[r.IntN(4)]
			if d.Input(alarmOrders).SendAt(d.At(time.Duration(at)*time.Second), key,
				fmt.Sprint(verb, " ", name, " ", after)); i%10 == 9 {
				d.CatchUp()
			}
			m.reach(at)
			if m.names[key] == nil {
				m.names[key] = map[string]bool{}
			}
			m.names[key][name], m.times[key] = true, append(m.times[key], slices.Max(append(m.times[key], at)))
			if m.timers[[2]string{key, name}] = at + after; verb == "cancel" {
				delete(m.timers, [2]string{key, name})
			}
			m.reach(at)
		}
		if got := alarmsOf(d, d.Output(alarmsRung)); !slices.Equal(got, m.rung) || len(got) < 100 {
			t.Fatalf("seed %d: got\n%q\nwant\n%q", seed, got, m.rung)
		}
	}
}

// Timers behind a repartition topic follow its watermark, and their results are in time for windows
// without grace behind the next one.
func TestTimersByKeyBetweenRepartitionTopics(t *testing.T) {
	for seed := range uint64(20) {
		d := alarmDriver(t, func(s topology.Stream[string, string]) topology.Stream[string, string] {
			return withAlarm(s.Repartition("before"), "alarm", processor.StreamTime).
				MapValues(func(string) string { return "x" }).
				GroupBy(func(_, _ string) string { return "all" }).Windowed(window.Tumbling(10*time.Second)).
				Reduce("windows", func(a, b string) string { return a + b }).Stream().
				ByKey(func(k window.Key[string], v string) string { return fmt.Sprint(k.Start().Unix(), " ", len(v)) })
		}, topologytest.Partitions(3), topologytest.RandomSpeeds(seed), randomSteps(seed))
		r, want := rand.New(rand.NewPCG(seed, 1)), map[int64]int{}
		for i := range 200 {
			at, after := time.Duration(i/4)*time.Second, r.IntN(5)*10
			d.Input(alarmOrders).SendAt(d.At(at), fmt.Sprint(r.IntN(20)), fmt.Sprint("set n", i, " ", after))
			want[(d.At(at).Unix()+int64(after))/10*10]++
		}
		for key := range 20 {
			d.Input(alarmOrders).SendAt(d.At(time.Hour), fmt.Sprint(key), "nothing")
		}
		d.CatchUp()
		got := map[int64]int{}
		for _, rec := range d.Output(alarmsRung).Take() {
			var start int64
			var n int
			_, _ = fmt.Sscan(rec.Value, &start, &n)
			got[start] = n
		}
		if !maps.Equal(got, want) {
			t.Fatalf("seed %d: got %v, want %v; drops: %v", seed, got, want, d.Drops())
		}
	}
}

func TestTimersByKeyWithoutRecords(t *testing.T) {
	for _, c := range []struct {
		name  string
		clock processor.Clock
		opts  []topologytest.Option
		want  []string
	}{
		{"wall clock", processor.WallTime, nil, []string{"a tea 3 2 @60", "b snooze 1 1 @90", "b again 1 1 @93"}},
		{"CloseIdle", processor.StreamTime, []topologytest.Option{topologytest.CloseIdle(time.Second)},
			[]string{"a tea 0 2 @60", "b snooze 0 1 @90", "b again 0 1 @93"}},
		{"stream time stands still", processor.StreamTime, nil, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			d := alarmDriver(t, alarmBy(c.clock), append(c.opts, topologytest.Partitions(1), topologytest.ManualCommit())...)
			in, out := d.Input(alarmOrders), d.Output(alarmsRung)
			in.SendAt(d.At(0), "b", "set snooze 90")
			in.SendAt(d.At(0), "a", "set egg 10")
			d.Crash()
			in.SendAt(d.At(0), "a", "set tea 60")
			in.SendAt(d.At(0), "a", "cancel egg")
			d.Abort()
			d.Restart()
			d.Advance(59 * time.Second)
			d.Commit()
			out.None()
			d.Advance(time.Minute)
			d.Abort()
			d.Advance(2 * time.Minute)
			d.Crash()
			d.Advance(time.Hour)
			d.Commit()
			if got := alarmsOf(d, out); !slices.Equal(got, c.want) {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestTimersOfTheWallClockInSteps(t *testing.T) {
	for seed := range uint64(10) {
		d := alarmDriver(t, alarmBy(processor.WallTime), topologytest.Partitions(1), topologytest.RandomSpeeds(seed),
			randomSteps(seed))
		var want []string
		for i := range 200 {
			d.Input(alarmOrders).SendAt(d.At(0), fmt.Sprint(i), fmt.Sprint("set tea ", i+1))
			want = append(want, fmt.Sprint(i, " tea 1 1 @", i+1))
		}
		for range 30 { // after a fault, the driver looks at the clock only when it moves
			d.CatchUp()
			d.Advance(time.Minute)
		}
		d.CatchUp()
		if got := alarmsOf(d, d.Output(alarmsRung)); !slices.Equal(got, want) {
			t.Fatalf("seed %d: got %q", seed, got)
		}
	}
}

// At-least-once, a crash between two rounds of a commit must not lose what a timer has written.
func TestTimersAreWrittenAfterTheOtherStores(t *testing.T) {
	b := topology.NewUnordered()
	withAlarm(b.Stream(alarmOrders), "alarm", processor.StreamTime).To(alarmsRung)
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	sub, got := graph.GraphOf(top).Subs[0], map[string]int{}
	for i, d := range sub.Stores {
		got[d.Name] = sub.Rounds[i]
	}
	if !maps.Equal(got, map[string]int{"list": 0, "map": 0, "timers": 1}) {
		t.Errorf("rounds: %v", got)
	}
}

// alarmFailure is a test that keeps its first failure.
type alarmFailure struct {
	*testing.T
	text string
}

func (f *alarmFailure) Fatalf(format string, args ...any) {
	f.text = cmp.Or(f.text, fmt.Sprintf(format, args...))
}

func TestTimersByKeyThatFail(t *testing.T) {
	for order, want := range map[string]string{
		"set fail 1": `"alarm", task 0_0, in a timer: broken bell`,
		"set spin 1": "would fire for ever",
		"open":       `opens the timers "timers" outside of Init`,
	} {
		f := &alarmFailure{T: t}
		d := alarmDriver(f, alarmBy(processor.StreamTime), topologytest.Partitions(1))
		d.Input(alarmOrders).SendAt(d.At(0), "k", order)
		d.Input(alarmOrders).SendAt(d.At(time.Minute), "k", "nothing")
		if !strings.Contains(f.text, want) {
			t.Errorf("%s: got %q, want %q", order, f.text, want)
		}
	}
	f := &alarmFailure{T: t}
	alarmDriver(f, func(s topology.Stream[string, string]) topology.Stream[string, string] {
		return withAlarm(withAlarm(s, "first", processor.StreamTime), "second", processor.WallTime)
	})
	if !strings.Contains(f.text, "open already") {
		t.Errorf("two processors: got %q", f.text)
	}

	d := alarmDriver(t, alarmBy(processor.StreamTime, topology.OnError(topology.Skip)), topologytest.Partitions(1))
	for _, order := range []string{"set fail 1", "set spin 2", "set tea 3"} {
		d.Input(alarmOrders).SendAt(d.At(0), "k", order)
	}
	d.Input(alarmOrders).SendAt(d.At(time.Minute), "k", "nothing")
	if got := alarmsOf(d, d.Output(alarmsRung)); !slices.Equal(got, []string{"k tea 3 3 @3"}) || len(d.Drops()) != 2 {
		t.Errorf("with Skip: got %q, and the drops %v", got, d.Drops())
	}
}
