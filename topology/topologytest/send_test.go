package topologytest_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

func TestReadWithATokenCommits(t *testing.T) {
	in := topology.NewTopic("in", serde.String(), serde.String())
	loop := topology.NewTopic("loop", serde.String(), serde.String())
	for _, option := range []topologytest.Option{topologytest.ManualCommit(), topologytest.RandomSpeeds(1)} {
		b := topology.NewUnordered()
		counts := b.Stream(in).GroupBy(func(_, v string) string { return v }).Count("counts", store.FiniteKeys(9)).Store()
		looping := b.Stream(loop)
		looping.FilterValues(func(string) bool { return false }).To(loop)
		rounds := looping.GroupByKey().Count("rounds", store.FiniteKeys(9)).Store()
		top, err := b.Build()
		if err != nil {
			t.Fatal(err)
		}
		d, ctx := topologytest.New(t, top, option), t.Context()
		first, _ := d.Send(ctx, in, "k", "v")
		second, _ := d.Send(ctx, loop, "k", "v")
		for want, token := range []store.Token{"", first.And(second)} {
			if n, _, err := d.Store(counts).Get(store.After(ctx, token), "v"); n != int64(want) || err != nil {
				t.Errorf("with %q: %d, %v", token, n, err)
			}
		}
		if _, _, err := d.Store(counts).Get(store.After(ctx, "in::0:1"), "v"); !errors.Is(err, store.ErrToken) {
			t.Errorf("beyond the end: %v", err)
		}
		if _, _, err := d.Store(rounds).Get(store.After(ctx, second), "k"); err == nil || !strings.Contains(err.Error(), "go round") {
			t.Errorf("in a loop: %v", err)
		}
	}
}

func TestReadWithATokenGivesNoOldValue(t *testing.T) {
	in := topology.NewTopic("in", serde.String(), serde.String())
	quiet := topology.NewTopic("quiet", serde.String(), serde.String())
	totals := topology.NewTopic("totals", serde.String(), serde.Int64())
	for i, option := range []topologytest.Option{topologytest.MaxIdle(time.Second), topologytest.Partitions(2), topologytest.RandomSpeeds(1)} {
		b := topology.NewUnordered()
		b.Stream(in).Merge(b.Stream(quiet)).GroupBy(func(_, v string) string { return v }).Count("counts", store.FiniteKeys(9)).To(totals)
		copied := b.GlobalTable("copied", totals, store.FiniteKeys(9)).Store()
		top, err := b.Build()
		if err != nil {
			t.Fatal(err)
		}
		options := []topologytest.Option{option}
		if i == 0 {
			options = append(options, topologytest.ManualCommit())
		}
		d := topologytest.New(t, top, options...)
		token, _ := d.Send(t.Context(), in, "k", "v")
		ctx := store.After(t.Context(), token)
		if i == 0 {
			if _, _, err := d.Store(copied).Get(ctx, "v"); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("while the record waits: %v", err)
			}
			d.Advance(2 * time.Second)
		} else if i == 2 {
			d.Commit()
		}
		if n, _, err := d.Store(copied).Get(ctx, "v"); n != 1 || err != nil {
			t.Errorf("option %d: %d, %v", i, n, err)
		}
	}
}

func ExampleDriver_Send() {
	in := topology.NewTopic("in", serde.String(), serde.String())
	b := topology.NewUnordered()
	counts := b.Stream(in).GroupByKey().Count("counts", store.FiniteKeys(9)).Store()
	d, ctx := topologytest.Must(b.Build()), context.Background()

	token, err := d.Send(ctx, in, "anna", "hello")
	fmt.Println(token, err)
	fmt.Println(d.Store(counts).Get(store.After(ctx, token), "anna"))
	// Output:
	// in::0:0 <nil>
	// 1 true <nil>
}
