//go:build scenarios

package verbs_test

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/shoptest"
	"github.com/kolkstreams/kolk/internal/testing/tier"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

var reconcileSeeds = flag.Int("topologies", tier.Pick(1, 4), "how many topologies TestReconcileRandomTopologies runs")

// lottery draws a topology over numbers as texts. Unless isRacy, no result depends on an order.
type lottery struct {
	*rand.Rand
	*topology.Builder
	isRacy      bool
	hasThrottle bool
	names       int
	partitions  int32
	topics      map[string]int32 // the inputs
}

type lotteryStream = topology.Stream[string, string]

var lotteryKeys = store.FiniteKeys(1000)

func (l *lottery) topic(name string) topology.Topic[string, string] {
	return topology.NewTopic(name, serde.String(), serde.String())
}

func (l *lottery) name() string { l.names++; return fmt.Sprint("s", l.names) }

// input returns a new topic, or the first stream again.
func (l *lottery) input(kind string) topology.Topic[string, string] {
	name := fmt.Sprint(kind, len(l.topics))
	if kind == "stream" && l.IntN(3) == 2 {
		name = "stream0"
	}
	l.topics[name] = l.partitions
	return l.topic(name)
}

func (l *lottery) stream() lotteryStream { return l.Stream(l.input("stream")) }

// paths returns s and a stream to meet it. In some cases both pass a repartition topic first.
// A racy topology keeps its cycles, which reconcile must doubt.
func (l *lottery) paths(s lotteryStream) (_, other lotteryStream) {
	known := len(l.topics)
	other = l.stream()
	switch isSplit := len(l.topics) == known; {
	case isSplit && l.isRacy, !isSplit && l.partitions > 1:
		return s, other
	case isSplit && l.partitions == 1:
		other = other.Repartition(l.name())
	}
	return s.Repartition(l.name()), other.Repartition(l.name())
}

func (l *lottery) table() topology.Table[string, string] {
	return l.Table(l.name(), l.input("table"), lotteryKeys)
}

// draw returns a number below plain, or in a racy topology below all.
func (l *lottery) draw(plain, all int) int {
	if l.isRacy {
		return l.IntN(all)
	}
	return l.IntN(plain)
}

func (l *lottery) fold() func(a, b string) string {
	kind := l.draw(2, 6)
	return func(a, b string) string {
		x, _ := strconv.Atoi(a)
		y, _ := strconv.Atoi(b)
		return strconv.Itoa([]int{x + y, max(x, y), x, y, (x*3 + y) % 1000, max(0, x+y-50)}[kind])
	}
}

func (l *lottery) key() func(_, v string) string {
	keys := 1 + l.IntN(12)
	return func(_, v string) string { n, _ := strconv.Atoi(v); return fmt.Sprint("k", n%keys) }
}

func (l *lottery) windows(s lotteryStream) lotteryStream {
	const grace = 20 * time.Second
	value := func(_ window.Key[string], v string) string { return v }
	specs := []window.Spec{window.Tumbling(time.Minute), window.Hopping(time.Minute, grace), window.Sliding(grace)}
	if i := l.IntN(4); i < 3 {
		return s.GroupByKey().Windowed(specs[i].Grace(grace)).Reduce(l.name(), l.fold()).Final().ByKey(value)
	}
	return s.GroupByKey().Sessions(window.Sessions(5*time.Second).Grace(grace)).Reduce(l.name(), l.fold()).
		Final().ByKey(value)
}

func (l *lottery) step(s lotteryStream) lotteryStream {
	switch l.draw(6, 13) {
	case 0:
		return s.FilterValues(func(v string) bool { return v[0] != '1' })
	case 1, 2:
		return s.SelectKey(l.key()).Repartition(l.name())
	case 3:
		s, other := l.paths(s)
		return s.Merge(other)
	case 4:
		return s.JoinTable(l.table(), l.fold())
	case 5:
		s, other := l.paths(s)
		return s.Join(l.name(), other, window.Within(9*time.Second).Grace(time.Hour), l.fold())
	case 6:
		return s.Deduplicate(l.name(), 30*time.Second, l.key())
	case 7:
		return l.windows(s)
	case 8:
		return l.aggregate(s).Stream()
	case 9:
		return s.InOrder(l.name(), 20*time.Second)
	case 10:
		return s.JoinTable(l.aggregate(l.stream()), l.fold())
	case 11:
		return s.Merge(s.Repartition(l.name()))
	}
	return l.aggregate(s).OnCommit().Stream()
}

func (l *lottery) aggregate(s lotteryStream) topology.Table[string, string] {
	switch key := l.key(); l.draw(3, 6) {
	case 0:
		return s.GroupByKey().Reduce(l.name(), lotteryKeys, l.fold())
	case 1:
		joined := l.aggregate(s).Join(l.table(), l.fold())
		if l.hasThrottle { // else Build refuses operators downstream that need old values
			return joined.Stored(l.name())
		}
		return joined
	case 2:
		return s.GroupBy(key).Reduce(l.name(), lotteryKeys, l.fold()).
			JoinForeign(l.name(), l.table(), func(k, v string) (string, bool) { return key(k, v), true }, l.fold())
	case 3:
		return s.ToTable(l.name(), lotteryKeys)
	case 4:
		return s.GroupByKey().Reduce(l.name(), store.TTL(30*time.Second), l.fold())
	}
	l.hasThrottle = true
	return l.aggregate(s).Throttle(l.name(), 10*time.Second)
}

func drawTopology(seed uint64) *lottery {
	l := &lottery{Rand: rand.New(rand.NewPCG(seed, 1)), Builder: topology.NewUnordered(), isRacy: seed%2 == 1}
	l.topics, l.partitions = make(map[string]int32), 1+int32((seed+1)%3)
	s := l.stream()
	for range 1 + l.IntN(3) {
		s = l.step(s)
	}
	if l.IntN(3) == 0 {
		s = s.JoinGlobal(l.GlobalTable("names", l.input("table"), lotteryKeys),
			func(k, _ string) (string, bool) { return k, true }, l.fold())
	}
	s.To(l.topic("events"))
	l.aggregate(s).To(l.topic("updates"))
	l.windows(s).To(l.topic("finals"))
	return l
}

// Each application first reads a backlog, and is then compared under load and at rest.
func TestReconcileRandomTopologies(t *testing.T) {
	t.Parallel()
	for seed := range tier.Seeds(uint64(*reconcileSeeds)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			topics := map[string]int32{"events": 2, "updates": 2, "finals": 2}
			maps.Copy(topics, drawTopology(seed).topics)
			apptest.RunAt(t, shoptest.At(5000), topics, func(w *apptest.World) { reconcileRandom(w, seed) })
		})
	}
}

func reconcileRandom(w *apptest.World, seed uint64) {
	r, isRacy := rand.New(rand.NewPCG(seed, 2)), seed%2 == 1
	record := func(topic string, key, second int) *kgo.Record {
		return &kgo.Record{Topic: topic, Key: fmt.Append(nil, "k", key), Value: fmt.Append(nil, r.IntN(100)),
			Timestamp: shoptest.Start.Add(time.Duration(second) * time.Second)}
	}
	inputs := slices.Sorted(maps.Keys(drawTopology(seed).topics))
	second := func(i int) (list []*kgo.Record) {
		for _, topic := range inputs {
			switch {
			case topic[0] == 't' && i < 12:
				list = append(list, record(topic, i, -1000))
			case seed%4 == 3 && r.IntN(40) == 0: // a late record, or a change of a row
				list = append(list, record(topic, r.IntN(12), i-100))
			case topic[0] == 's':
				list = append(list, record(topic, r.IntN(12), i-r.IntN(5)))
			}
		}
		return list
	}
	var backlog []*kgo.Record
	for i := range 150 {
		backlog = append(backlog, second(i)...)
	}
	produce(w, backlog)
	b := binaryOf(w, "lot", func() *topology.Builder { return drawTopology(seed).Builder })
	b.Config.Workers = 2
	_, stop := b.start()
	defer stop()
	check := func(mayDoubt bool) {
		o := b.call(w.T.Context(), "reconcile", "--show", "3")
		if w.T.Log("exit code", o.code); o.code != 0 && (o.code != 4 || !mayDoubt) {
			w.T.Errorf("%s%s%s", o.stdout, o.stderr, b.call(w.T.Context(), "describe").stdout)
		}
	}
	w.Wait(2 * time.Second)
	rest := reconcileLoad(w, &b, func(i int) []*kgo.Record { return second(150 + i/4) })
	check(true)
	rest()
	w.Wait(15 * time.Second) // idle partitions still send final results after 10 seconds
	check(isRacy)
}
