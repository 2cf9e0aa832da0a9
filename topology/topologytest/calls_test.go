package topologytest_test

import (
	"context"
	"fmt"
	"hash/crc32"
	"iter"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

type callStream = topology.Stream[string, string]

func callTopic(name string) topology.Topic[string, string] {
	return topology.NewTopic(name, serde.String(), serde.String())
}

// callMix depends on the order of its arguments, so each change of order changes the results.
func callMix(a, b string) string { return fmt.Sprint(crc32.ChecksumIEEE([]byte(a + "," + b))) }

func callMixRow(v string, row *string) string {
	if row == nil {
		return v
	}
	return callMix(v, *row)
}

func callAsk(name string, s callStream) callStream {
	return s.LookUpAsync(name, topology.Calls{AtOnce: 3, Timeout: time.Minute},
		func(_ context.Context, _, v string) (string, error) { return callMix(v, "!"), nil })
}

// callAskSome asks about the odd values, and merges the others in again.
func callAskSome(name string, s callStream) callStream {
	split := s.Split()
	return callAsk(name, split.Branch("odd", func(_, v string) bool { return v[len(v)-1]%2 == 1 })).Merge(split.Rest())
}

func callTwice(s callStream) callStream {
	return s.FlatMapValues(func(v string) iter.Seq[string] { return slices.Values([]string{v, v + "0"}) })
}

// callEcho sends each value again from a timer.
type callEcho struct {
	handle store.TimersHandle[string]
	timers *store.Timers[string]
}

func (p *callEcho) Init(ctx *processor.FixedKeyContext[string, string]) error {
	p.timers = ctx.Timers(p.handle, processor.StreamTime, func(key, value string, at time.Time) error {
		ctx.Forward(ctx.Record(key, value, at))
		return nil
	})
	return nil
}

func (p *callEcho) Process(
	_ *processor.FixedKeyContext[string, string], r processor.FixedKeyRecord[string, string],
) error {
	p.timers.Set(r.Key(), r.Value, r.Time.Add(2500*time.Millisecond))
	return nil
}

// callTicks sends the last value of each key every four seconds.
type callTicks struct {
	last store.KeyValueHandle[string, string]
}

func (p callTicks) Init(ctx *processor.FixedKeyContext[string, string]) error {
	ctx.Every(4*time.Second, processor.StreamTime, func(now time.Time) error {
		for key, value := range ctx.Store(p.last).All() {
			ctx.Forward(ctx.Record(key, value, now))
		}
		return nil
	})
	return nil
}

func (p callTicks) Process(
	ctx *processor.FixedKeyContext[string, string], r processor.FixedKeyRecord[string, string],
) error {
	ctx.Store(p.last).Put(r.Key(), r.Value)
	return nil
}

var callKeys = store.FiniteKeys(100)

// callOperators make a stream of one or two others.
var callOperators = []struct {
	name string
	add  func(name string, a, b callStream) callStream
}{
	{"ask", func(name string, a, _ callStream) callStream { return callAsk(name, a) }},
	{"askSome", func(name string, a, _ callStream) callStream { return callAskSome(name, a) }},
	{"filter", func(_ string, a, _ callStream) callStream {
		return a.FilterValues(func(v string) bool { return v[len(v)-1]%3 > 0 })
	}},
	{"twice", func(_ string, a, _ callStream) callStream { return callTwice(a) }},
	{"merge", func(_ string, a, b callStream) callStream { return a.Merge(b.MapValues(strings.ToUpper)) }},
	{"reduce", func(name string, a, _ callStream) callStream {
		return a.GroupByKey().Reduce(name, callKeys, callMix).Stream()
	}},
	{"ttl", func(name string, a, _ callStream) callStream {
		return a.GroupByKey().Reduce(name, store.TTL(6*time.Second), callMix).Stream()
	}},
	{"final", func(name string, a, _ callStream) callStream {
		return a.GroupByKey().Windowed(window.Tumbling(5*time.Second).Grace(time.Minute)).Reduce(name, callMix).Final().
			ByKey(func(_ window.Key[string], v string) string { return v })
	}},
	{"order", func(name string, a, _ callStream) callStream { return a.InOrder(name, 3*time.Second) }},
	{"timers", func(name string, a, _ callStream) callStream {
		h := store.NewTimers(name, serde.String())
		return a.ProcessValues(name, func() *callEcho { return &callEcho{handle: h} }, h).Stream
	}},
	{"every", func(name string, a, _ callStream) callStream {
		h := store.NewKeyValue(name, serde.String(), serde.String(), callKeys)
		return a.ProcessValues(name, func() callTicks { return callTicks{h} }, h).Stream
	}},
	{"deletes", func(name string, a, _ callStream) callStream {
		return a.ToTable(name, store.TTL(6*time.Second)).
			Changes(func(_ string, c topology.Change[string]) string { return callMixRow("0", c.New) })
	}},
	{"table", func(name string, a, b callStream) callStream {
		return a.LeftJoinTable(b.ToTable(name, callKeys), callMixRow)
	}},
	{"wait", func(name string, a, b callStream) callStream {
		return a.LeftJoinTableWithin(name, b.ToTable(name+"-rows", callKeys), 2*time.Second, callMixRow)
	}},
	{"join", func(name string, a, b callStream) callStream {
		return a.LeftJoin(name, b.MapValues(strings.ToUpper), window.Within(time.Second), callMixRow)
	}},
}

// callTopology draws a topology with at least one look-up. Each stream goes into a store of its
// own, whose updates are written to a topic with its number.
func callTopology(t *testing.T, seed uint64) (top *topology.Topology, streams int, story string) {
	r, b := rand.New(rand.NewPCG(seed, 1)), topology.NewUnordered()
	b.Default(serde.String())
	all := []callStream{b.Stream(callTopic("a")), b.Stream(callTopic("b"))}
	size, isHeld := 2+r.IntN(4), []bool{false, false}
	for i, asks := 0, r.IntN(size-1); i < size; i++ {
		op, x, y := callOperators[r.IntN(len(callOperators))], max(r.IntN(len(all)), r.IntN(len(all))), r.IntN(len(all))
		if i == asks {
			op = callOperators[r.IntN(2)]
		}
		// Behind an operator that holds records, timers and expiry follow a limit. Records may be ahead of that
		// with blocking calls too, so the order is not the same in every run.
		if isHeld[x] && slices.Contains([]string{"ttl", "timers", "every", "deletes"}, op.name) {
			op = callOperators[0]
		}
		isHeld = append(isHeld, isHeld[x] || isHeld[y] && slices.Contains([]string{"merge", "join"}, op.name) ||
			slices.Contains([]string{"final", "order", "timers", "wait", "join"}, op.name))
		story += fmt.Sprintf("%d=%s(%d,%d) ", len(all), op.name, x, y)
		all = append(all, op.add(fmt.Sprint("s", len(all)), all[x], all[y]))
	}
	for i, s := range all {
		s.GroupByKey().Reduce(fmt.Sprint("all", i), callKeys, callMix).To(callTopic(fmt.Sprint("out", i)))
	}
	top, err := b.Build()
	if err != nil {
		t.Fatal(story, err)
	}
	return top, len(all), story
}

// callResults returns the updates of each key of each output, and whether a commit came during a
// call.
func callResults(
	t *testing.T, seed uint64, opts ...topologytest.Option,
) (results map[string][]string, wasStored bool) {
	top, streams, story := callTopology(t, seed)
	d := topologytest.New(t, top, append(opts, topologytest.RandomSpeeds(seed))...)
	r := rand.New(rand.NewPCG(seed, 2))
	for i := range 120 {
		d.Input(callTopic([]string{"a", "b"}[r.IntN(2)])).
			SendAt(d.At(time.Duration(i)*time.Second-24*time.Hour), fmt.Sprint(r.IntN(3)), fmt.Sprint(i))
	}
	d.CatchUp()
	results = make(map[string][]string)
	for i := range streams {
		for _, x := range d.Output(callTopic(fmt.Sprint("out", i))).Take() {
			key := fmt.Sprint(i, "/", x.Key)
			results[key] = append(results[key], x.String())
		}
		wasStored = wasStored || strings.Contains(story, fmt.Sprint(i, "=ask")) && len(d.Changelog(fmt.Sprint("s", i))) > 0
	}
	return results, wasStored
}

func TestDelayedCallsGiveStateWhatBlockingCallsGive(t *testing.T) {
	t.Parallel()
	const seeds = 300
	delayed, blocking := 0, 0
	for seed := range uint64(seeds) {
		top, _, story := callTopology(t, seed)
		want, _ := callResults(t, seed)
		got, wasStored := callResults(t, seed, topologytest.DelayCalls())
		if !cmp.Equal(want, got) {
			t.Errorf("seed %d: %s gives other results with DelayCalls", seed, story)
		}
		if wasStored {
			delayed++
		}
		if strings.Contains(top.Describe(), "each call blocks") {
			blocking++
		}
	}
	if delayed < seeds/2 || blocking < seeds/10 {
		t.Errorf("of %d topologies, %d had a commit during a call, and %d a call that blocks", seeds, delayed, blocking)
	}
}

func TestCallBlocksOnlyIfOneInputReachesStateBothWays(t *testing.T) {
	t.Parallel()
	reduce := func(s callStream) { s.GroupByKey().Reduce("rows", callKeys, callMix) }
	join := func(s, rows callStream) { s.JoinTable(rows.ToTable("rows", callKeys), callMix) }
	for name, c := range map[string]struct {
		declare func(in, asked, other callStream)
		blocks  bool
	}{
		"merged":              {func(in, asked, _ callStream) { reduce(asked.Merge(in)) }, true},
		"repartitioned":       {func(in, asked, _ callStream) { asked.Merge(in).Repartition("r") }, true},
		"finds its own table": {func(in, asked, _ callStream) { join(asked, in) }, true},
		"is its own table":    {func(in, asked, _ callStream) { join(in, asked) }, true},
		"other input":         {func(_, asked, other callStream) { reduce(asked.Merge(other)) }, false},
		"other table":         {func(_, asked, other callStream) { join(asked, other) }, false},
		"both only read":      {func(in, asked, other callStream) { join(asked.Merge(in), other) }, false},
		"one topic":           {func(in, asked, _ callStream) { asked.Merge(in).To(callTopic("out")) }, false},
		"two topics":          {func(in, asked, _ callStream) { asked.To(callTopic("x")); in.To(callTopic("y")) }, false},
		"state beside it":     {func(in, _, _ callStream) { reduce(in) }, false},
		"split":               {func(in, _, _ callStream) { reduce(callAskSome("some", in)) }, false},
		"split of several":    {func(in, _, _ callStream) { reduce(callAskSome("some", callTwice(in))) }, true},
		"own repartition":     {func(in, asked, _ callStream) { reduce(asked.Repartition("r").Merge(in)) }, false},
	} {
		b := topology.NewUnordered()
		b.Default(serde.String())
		in := b.Stream(callTopic("a"))
		c.declare(in, callAsk("ask", in), b.Stream(callTopic("b")))
		top, err := b.Build()
		if err != nil {
			t.Fatal(name, err)
		}
		if strings.Contains(top.Describe(), "each call blocks") != c.blocks ||
			strings.Contains(top.Mermaid(), "(blocks)") != c.blocks {
			t.Errorf("%s: want blocking to be %v:\n%s", name, c.blocks, top.Describe())
		}
	}
}

// Without state behind them, only the results of one key keep their order.
func ExampleDelayCalls() {
	claims := topology.NewTopic("claims", serde.String(), serde.String())
	scored := topology.NewTopic("scored", serde.String(), serde.String())
	b := topology.NewUnordered()
	b.Stream(claims).LookUpAsync("score", topology.Calls{AtOnce: 10, Timeout: time.Second},
		func(_ context.Context, _, claim string) (string, error) { return claim, nil }).To(scored)
	top, err := b.Build()

	orders := make(map[string]bool)
	for seed := range uint64(50) {
		d := topologytest.Must(top, err, topologytest.RandomSpeeds(seed), topologytest.DelayCalls())
		d.Input(claims).Send("ada", "a1")
		d.Input(claims).Send("ada", "a2")
		d.Input(claims).Send("bob", "b1")
		d.CatchUp()
		order := ""
		for _, r := range d.Output(scored).Take() {
			order += r.Value + " "
		}
		orders[strings.TrimSpace(order)] = true
	}
	fmt.Println(orders)
	// Output: map[a1 a2 b1:true a1 b1 a2:true b1 a1 a2:true]
}
