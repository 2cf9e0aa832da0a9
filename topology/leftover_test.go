package topology_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

// These tests are about what a failed record, or an earlier deploy, leaves behind.

var leftoverNumbers = topology.NewTopic("numbers", serde.String(), serde.Int64())

// leftoverBuild builds a topology that skips the records that fail.
func leftoverBuild(t *testing.T, b *topology.Builder) *topology.Topology {
	t.Helper()
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	for _, sub := range graph.GraphOf(top).Subs {
		for _, n := range sub.Nodes {
			n.OnError.Kind = graph.Skip
		}
	}
	return top
}

// If the advance does not divide the size, some records have one window and others two.
func TestRecordThatFailsInItsSecondWindowLeavesNothingToTheNext(t *testing.T) {
	w, b := window.Hopping(15*time.Second, 10*time.Second).Grace(time.Minute), topology.NewUnordered()
	out := topology.NewTopic("sums", window.KeySerde(serde.String(), w), serde.Int64())
	b.Stream(leftoverNumbers).GroupByKey().Windowed(w).Reduce("sums", func(sum, v int64) int64 {
		if sum+v > 100 {
			panic("too much")
		}
		return sum + v
	}).To(out)
	d := topologytest.New(t, leftoverBuild(t, b))
	in, sums := d.Input(leftoverNumbers), d.Output(out)
	in.SendAt(d.At(17*time.Second), "a", 100)
	in.SendAt(d.At(12*time.Second), "a", 1)
	in.SendAt(d.At(17*time.Second), "b", 5)
	sums.Next(window.Of("a", d.At(10*time.Second), d.At(25*time.Second)), 100)
	sums.Next(window.Of("b", d.At(10*time.Second), d.At(25*time.Second)), 5)
	sums.None()
}

func TestListsHaveTheSlotsBehindThoseThatAFormerTTLHasFreed(t *testing.T) {
	out := topology.NewTopic("lists", serde.String(), serde.JSON[[]int64]())
	for _, n := range []int{3, 40, 300} {
		build := func(bound store.Bound) *topology.Topology {
			b := topology.NewUnordered()
			topology.Last(b.Stream(leftoverNumbers).GroupByKey(), "last", bound, n).Lists().To(out)
			return leftoverBuild(t, b)
		}
		d := topologytest.New(t, build(store.TTL(8*time.Second)), topologytest.ManualCommit())
		in, lists := d.Input(leftoverNumbers), d.Output(out)
		for range n - 1 {
			in.SendAt(d.At(0), "a", 1)
		}
		in.SendAt(d.At(7*time.Second), "a", 2)
		in.SendAt(d.At(12*time.Second), "b", 0)
		if err := d.Upgrade(build(store.FiniteKeys(2))); err != nil {
			t.Fatal(err)
		}
		lists.Take()
		in.SendAt(d.At(13*time.Second), "a", 3)
		d.Commit()
		if got := lists.Take(); len(got) != 1 || fmt.Sprint(got[0].Value) != "[3 2]" {
			t.Errorf("last %d: got %v, want the list [3 2]", n, got)
		}
	}
}

// After a failed add, the partial is made again of its values. Their memory was used again since.
func TestPartialThatIsMadeAgainHasItsValuesAsTheyWere(t *testing.T) {
	b, out := topology.NewUnordered(), topology.NewTopic("all", serde.String(), serde.JSON[[]int64]())
	reused := make([]int64, 1)
	join := func(_ string, earlier, later []int64) []int64 { return append(earlier, later...) }
	b.Stream(leftoverNumbers).MapValues(func(v int64) []int64 { reused[0] = v; return reused }).
		GroupBy(func(k string, _ []int64) string { return strings.ToUpper(k) }, topology.HotKeys()).
		AggregateWithMerge("all", serde.JSON[[]int64](), store.FiniteKeys(1), func(k string, v, all []int64) []int64 {
			if v[0] == 13 {
				panic("unlucky")
			}
			return join(k, all, v)
		}, join).To(out)
	d := topologytest.New(t, leftoverBuild(t, b), topologytest.ManualCommit())
	in, all := d.Input(leftoverNumbers), d.Output(out)
	for _, v := range []int64{1, 2, 13} {
		in.SendAt(d.At(0), "a", v)
	}
	d.Commit()
	if got := all.Take(); len(got) != 1 || fmt.Sprint(got[0].Value) != "[1 2]" {
		t.Errorf("got %v, want [1 2]", got)
	}
}
