package topology_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

// Find the page with the most views in the last two minutes, every minute.
func ExampleWindowStream_Regroup() {
	recent := window.Hopping(2*time.Minute, time.Minute)
	views := topology.NewTopic("views", serde.String(), serde.String()) // visitors, by page
	peaks := topology.NewTopic("peaks", window.KeySerde(serde.String(), recent), serde.Int64())

	b := topology.NewUnordered()
	b.Stream(views).GroupByKey().Windowed(recent).Count("views").Final().
		Regroup(func(_ window.Key[string], n int64) (string, int64) { return "site", n }).
		Reduce("peaks", func(most, n int64) int64 { return max(most, n) }).Final().To(peaks)

	d := topologytest.Must(b.Build())
	in := d.Input(views)
	in.SendAt(d.At(70*time.Second), "/shop", "anna")
	in.SendAt(d.At(80*time.Second), "/help", "bert")
	in.SendAt(d.At(130*time.Second), "/help", "carl")
	in.SendAt(d.At(180*time.Second), "/shop", "dora")
	for _, r := range d.Output(peaks).Take() {
		fmt.Println(r.Key.Start().Format(time.TimeOnly), r.Key.End().Format(time.TimeOnly), r.Value)
	}
	// Output:
	// 00:00:00 00:02:00 1
	// 00:01:00 00:03:00 2
}

var regroupIn = topology.NewTopic("in", serde.String(), serde.String())

// regroupedSums counts by key, and adds the counts by the key's first letter. With twice, it adds
// these sums again. rekey puts a repartition topic before the count.
func regroupedSums(w window.Spec, rekey, twice bool, opts ...topology.GroupOption) (
	*topology.Builder, topology.Topic[window.Key[string], int64],
) {
	b, out := topology.NewUnordered(), topology.NewTopic("out", window.KeySerde(serde.String(), w), serde.Int64())
	sum := func(a, b int64) int64 { return a + b }
	grouped := b.Stream(regroupIn).GroupByKey()
	if rekey {
		grouped = b.Stream(regroupIn).GroupBy(func(_, v string) string { return v })
	}
	results := grouped.Windowed(w).Count("counts").Final().
		Regroup(func(k window.Key[string], n int64) (string, int64) { return k.Key[:1], n }, opts...).
		Reduce("sums", sum).Final()
	if twice {
		results = results.Regroup(func(_ window.Key[string], n int64) (string, int64) { return "all", n }).
			Reduce("totals", sum).Final()
	}
	results.To(out)
	return b, out
}

func regroupDriver(t *testing.T, b *topology.Builder, opts ...topologytest.Option) *topologytest.Driver {
	t.Helper()
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	return topologytest.New(t, top, opts...)
}

// The history comes in pieces, so tasks are at the ends of their partitions with windows open.
func TestRegroupedResultsEqualALoopAtAnySpeed(t *testing.T) {
	for seed := range uint64(60) {
		rnd := rand.New(rand.NewPCG(seed, 1))
		size, rekey, twice := 10*(1+rnd.IntN(3)), rnd.IntN(2) == 0, rnd.IntN(3) == 0
		w := window.Hopping(time.Duration(size)*time.Millisecond, 10*time.Millisecond).
			Grace(time.Duration(rnd.IntN(2)*15) * time.Millisecond)
		var opts []topology.GroupOption
		if rnd.IntN(2) == 0 {
			opts = append(opts, topology.HotKeys())
		}
		b, out := regroupedSums(w, rekey, twice, opts...)
		d := regroupDriver(t, b, topologytest.Partitions(1+rnd.IntN(3)), topologytest.RandomSpeeds(seed))
		in, want := d.Input(regroupIn), map[string]int64{}
		key := func(i int) string { return fmt.Sprintf("%c%d", 'a'+i%3, i) }
		for at := 0; at < 200; at += rnd.IntN(6) {
			k, v := key(rnd.IntN(12)), key(rnd.IntN(12))
			in.SendAt(d.At(time.Duration(at)*time.Millisecond), k, v)
			group := map[bool]string{false: k, true: v}[rekey][:1]
			if twice {
				group = "all"
			}
			for start := at - at%10; start+size > at; start -= 10 {
				want[fmt.Sprint(group, " ", start)]++
			}
			if rnd.IntN(8) == 0 {
				d.CatchUp()
			}
		}
		for i := range 12 { // their own windows stay open
			in.SendAt(d.At(time.Second), key(i), key(i))
		}
		d.CatchUp()
		got := map[string]int64{}
		for _, r := range d.Output(out).Take() {
			name := fmt.Sprint(r.Key.Key, " ", r.Key.Start().Sub(d.At(0)).Milliseconds())
			if _, isSecond := got[name]; isSecond || !r.Time.Equal(r.Key.End().Add(-time.Millisecond)) {
				t.Fatalf("seed %d: %s was sent twice, or has the wrong time %v", seed, name, r.Time)
			}
			got[name] = r.Value
		}
		if !maps.Equal(got, want) || len(d.Drops()) > 0 {
			t.Fatalf("seed %d: got %v\nwant %v\ndropped %v", seed, got, want, d.Drops())
		}
	}
}

func TestRegroupedWindowWaitsForATaskWithoutRecords(t *testing.T) {
	w := window.Tumbling(time.Minute)
	for _, closer := range []string{"record", "wall clock"} {
		b, out := regroupedSums(w, false, false)
		d := regroupDriver(t, b, topologytest.Partitions(2), topologytest.ManualCommit(), topologytest.CloseIdle(time.Second))
		in, results := d.Input(regroupIn), d.Output(out)
		for i := range 8 {
			in.SendAt(d.At(0), fmt.Sprint("a", i), "")
		}
		in.SendAt(d.At(10*time.Minute), "a0", "")
		d.Crash()
		d.Restart()
		results.None()
		if closer == "record" {
			for i := range 8 {
				in.SendAt(d.At(10*time.Minute), fmt.Sprint("a", i), "")
			}
			d.Abort()
		} else {
			d.Advance(59 * time.Second)
			d.Commit()
			results.None()
			d.Advance(time.Second)
		}
		d.Commit()
		results.Next(window.Of("a", d.At(0), d.At(time.Minute)), 8)
		if drops := d.Drops(); len(drops) > 0 {
			t.Errorf("%s: dropped %v", closer, drops)
		}
	}
}

func TestRegroupNeedsFinalResultsOfSharedWindows(t *testing.T) {
	same := func(k window.Key[string], n int64) (string, int64) { return k.Key, n }
	for want, results := range map[string]func(topology.Grouped[string, string]) topology.WindowStream[string, int64]{
		"call it on the result of Final": func(g topology.Grouped[string, string]) topology.WindowStream[string, int64] {
			return g.Windowed(window.Tumbling(time.Minute)).Count("n").Stream()
		},
		"windows that all keys share": func(g topology.Grouped[string, string]) topology.WindowStream[string, int64] {
			return g.Windowed(window.Sliding(time.Minute)).Count("n").Final()
		},
	} {
		b := topology.NewUnordered()
		results(b.Stream(regroupIn).GroupByKey()).Regroup(same).Count("again")
		if _, err := b.Build(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Build returned %v, want %q", err, want)
		}
	}
}
