package topology_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

func textTopic(name string) topology.Topic[string, string] {
	return topology.NewTopic(name, serde.String(), serde.String())
}

func TestMistakesInSourcesAreFaults(t *testing.T) {
	in := textTopic("in")
	for want, declare := range map[string]func(*topology.Builder){
		"missing argument":  func(b *topology.Builder) { b.StreamMatching(in, `*.orders`, 1) },
		"unexpected )":      func(b *topology.Builder) { b.StreamMatching(in, `a)|(b`, 1) },
		"pattern is empty":  func(b *topology.Builder) { b.StreamMatching(in, ``, 1) },
		"given 0 partition": func(b *topology.Builder) { b.StreamMatching(in, `a`, 0) },
		"of the same name":  func(b *topology.Builder) { b.StreamMatching(in, `a`, 1).Merge(b.StreamMatching(in, `b`, 1)) },
		"the zero time":     func(b *topology.Builder) { b.Stream(in, topology.From(topology.At(time.Time{}))) },
	} {
		b := topology.NewUnordered()
		declare(b)
		if _, err := b.Build(); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestMatchesAreJoinedWithATable(t *testing.T) {
	names, out := textTopic("in-names"), textTopic("in-out")
	b := topology.NewUnordered()
	b.StreamMatching(textTopic("in"), `in-.*`, 3).
		JoinTable(b.Table("names", names, store.FiniteKeys(10)), func(v, name string) string { return v + name }).To(out)
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	if got := top.Topics("app"); !slices.Equal(got.Inputs, []string{"in-names"}) || got.Internal[1] != "app-in-3-anchor" {
		t.Errorf("topics: %v", got)
	}
	if got := top.Describe(); !strings.Contains(got, "in-source (topics: in-.*)") {
		t.Errorf("description: %s", got)
	}
	for _, speed := range []topologytest.Option{topologytest.ManualCommit(), topologytest.RandomSpeeds(1)} {
		d := topologytest.New(t, top, topologytest.Topic("in-names", 3), speed)
		d.Input(names).Send("k", "!")
		d.CatchUp()
		first := d.Input(textTopic("in-b"))
		first.Send("k", "1")
		d.CatchUp()
		d.Input(textTopic("in-a")).Send("k", "2")
		d.CatchUp()
		if err := d.Upgrade(top); err != nil {
			t.Fatal(err)
		}
		d.Restart()
		first.Send("k", "3")
		d.CatchUp()
		got := ""
		for _, r := range d.Records("in-out") {
			got += string(r.Value)
		}
		if got != "1!2!3!" {
			t.Errorf("got %q", got)
		}
	}
}

func TestRepartitionedMatchesMayHaveFewerPartitions(t *testing.T) {
	b := topology.NewUnordered()
	counts := b.StreamMatching(textTopic("in").Repartitioned(), `in-.*`, 3).GroupByKey().
		Count("counts", store.FiniteKeys(10)).Store()
	top, err := b.Build()
	d := topologytest.Must(top, err, topologytest.Topic("in-small", 1))
	for key := range strings.SplitSeq("abcdef", "") {
		d.Input(textTopic("in-small")).Send(key, "")
		d.Input(textTopic("in-large")).Send(key, "")
		if n, _, err := d.Store(counts).Get(t.Context(), key); n != 2 || err != nil {
			t.Errorf("the count of %s is %d, %v", key, n, err)
		}
	}
}
