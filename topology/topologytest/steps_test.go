package topologytest_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kolkstreams/kolk/internal/testing/tier"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

var stepSeeds = flag.Int("steps", tier.Pick(2*dueKinds, 60), "how many topologies the test of steps tries")

type textStream = topology.Stream[string, string]

// threeTimers forwards its records, and one more for each call of a timer.
type threeTimers struct{}

func (threeTimers) Init(ctx *processor.Context[string, string]) error {
	for i := range 3 {
		ctx.Every(time.Duration(i+1)*10*time.Second, processor.StreamTime, func(now time.Time) error {
			ctx.Forward(processor.Record[string, string]{Key: fmt.Sprint(i), Value: "tick", Time: now})
			return nil
		})
	}
	return nil
}

func (threeTimers) Process(ctx *processor.Context[string, string], r processor.Record[string, string]) error {
	ctx.Forward(r)
	return nil
}

// dueKinds is the number of operators of withDue.
const dueKinds = 12

// withDue adds an operator that has something to do when time moves.
func withDue(kind int, name string, s, other textStream) textStream {
	const d = 10 * time.Second
	sum := func(a, b string) string { return a[max(0, len(a)-20):] + b }
	text := func(k window.Key[string], v string) string { return fmt.Sprint(k.Start().Unix()%1000, ":", v) }
	isOdd := func(v string) bool { return v[len(v)-1]%2 == 1 }
	first := func(_ string, m topology.Match[string]) string { return m.At("a") }
	change := func(_ string, c topology.Change[string]) string { return fmt.Sprint(c.Old != nil, c.New != nil) }
	switch kind {
	case 0, 1, 2:
		spec := []window.Spec{window.Tumbling(d), window.Hopping(d, d/2).Grace(d / 4), window.Sliding(d)}[kind]
		return s.GroupByKey().Windowed(spec).Reduce(name, sum).Final().ByKey(text)
	case 3:
		return s.GroupByKey().Sessions(window.Sessions(d)).Reduce(name, sum).Final().ByKey(text)
	case 4:
		return s.GroupByKey().Windowed(window.Hopping(d, d/2)).Reduce(name, sum).
			Suppress(name+"s", topology.UntilWindowCloses()).Stream().ByKey(text)
	case 5:
		return s.GroupByKey().Windowed(window.Hopping(4*d, d)).Reduce(name, sum).
			Throttle(name+"s", d, topology.MaxRecords(20)).Stream().ByKey(text)
	case 6:
		return s.GroupByKey().Reduce(name, store.TTL(d), sum).Changes(change)
	case 7:
		return s.InOrder(name, d)
	case 8:
		return s.LeftJoin(name, other, window.Within(d), func(v string, partner *string) string {
			return fmt.Sprint(partner != nil, v)
		})
	case 9:
		return s.Sequence(name, topology.First("a", isOdd).Then("b", isOdd).Within(d), first)
	case 10:
		return s.Sequence(name, topology.First("a", isOdd).ThenNot("b", isOdd).Within(d), first)
	}
	return s.Process(name, func() threeTimers { return threeTimers{} }).WithKey(serde.String())
}

// Steps change no result, nor its order or time, whatever commits, aborts, crashes and lost disks
// come between them. The first topologies have one operator each, the others combine three.
func TestStepsChangeNoResult(t *testing.T) {
	t.Parallel()
	for seed := range *stepSeeds {
		steps := 0
		r := rand.New(rand.NewPCG(uint64(seed), 1))
		want := runSteps(t, seed, nil)
		got := runSteps(t, seed, func(int, bool) bool { steps++; return r.IntN(2) == 0 })
		if diff := cmp.Diff(want, got); diff != "" || seed < dueKinds && (steps == 0 || len(want) == 0) {
			t.Fatalf("seed %d, %d results, %d chances to end a step:\n%s", seed, len(want), steps, diff)
		}
	}
}

func runSteps(t *testing.T, seed int, yield func(int, bool) bool) (got []string) {
	r := rand.New(rand.NewPCG(uint64(seed), 0))
	b := topology.NewUnordered()
	source, other := b.Stream(sales), b.Stream(visits)
	add := func(kind int, name string, s textStream) textStream {
		return withDue(kind, name, s, other).WithValue(serde.String())
	}
	// Timers come last, because a repartition topic would follow them.
	x, y, z := r.IntN(dueKinds-1), r.IntN(dueKinds-1), r.IntN(dueKinds)
	// Behind another of these operators, a TTL has a limit. That moves only between steps, so an entry may
	// expire before or after a record that is ahead of it.
	const withTTL = 6
	if z == withTTL {
		z++
	}
	if y == withTTL && seed%4 > 1 {
		y++
	}
	switch {
	case seed < dueKinds:
		add(seed, "a", source).To(results)
	case seed%4 == 0:
		add(z, "c", add(x, "a", source).Merge(add(y, "b", source))).To(results)
	case seed%4 == 1:
		add(x, "a", source).To(results)
		add(z, "c", add(y, "b", source)).To(results)
	default:
		add(z, "c", add(y, "b", add(x, "a", source))).To(results)
	}
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	d := topologytest.New(t, top, topologytest.Partitions(1), topologytest.RandomSpeeds(uint64(seed)),
		topologytest.InSteps(yield))
	now := time.Minute
	for i := range 150 {
		if now += time.Duration(r.IntN(2)) * time.Second; r.IntN(15) == 0 {
			now += time.Duration(r.IntN(4)*r.IntN(40)) * time.Second
		}
		topic := sales
		if r.IntN(5) == 0 {
			topic = visits
		}
		lag := time.Duration(r.IntN(4)*r.IntN(5)) * time.Second
		if seed >= dueKinds { // behind a limit, whether a record past its grace still counts depends on the moment
			lag = 0
		}
		d.Input(topic).SendAt(d.At(now-lag), fmt.Sprint(r.IntN(8)), fmt.Sprint(i))
	}
	d.CatchUpAt(1)
	for _, x := range d.Records("results") {
		got = append(got, fmt.Sprintf("%s=%s@%d", x.Key, x.Value, x.Time.UnixMilli()))
	}
	return got
}
