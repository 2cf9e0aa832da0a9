//go:build scenarios

package apptest

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// rewriteMetadata commits the offsets of a topic again, with other metadata.
func (w *World) rewriteMetadata(topic string, change func(string) string) {
	w.T.Helper()
	all, err := w.Admin.FetchOffsets(w.T.Context(), "app")
	w.OK(err)
	var offsets kadm.Offsets
	for _, o := range all[topic] {
		o.Metadata = change(o.Metadata)
		offsets.Add(o.Offset)
	}
	w.OK(w.Admin.CommitAllOffsets(w.T.Context(), "app", offsets))
}

// Another tool sets the offset of the stream. That of the table keeps its metadata, which does not
// have the clocks of the stream's operators.
func TestClocksAreRebuiltStoreByStore(t *testing.T) {
	t.Parallel()
	type stream = topology.Stream[string, string]
	is := func(want string) func(string) bool { return func(v string) bool { return v == want } }
	for name, c := range map[string]struct {
		add  func(stream) stream
		want []string
	}{
		"Final": {func(s stream) stream {
			return s.GroupByKey().Windowed(window.Tumbling(10*time.Second).Grace(0).Retain(time.Hour)).
				Reduce("x", func(a, b string) string { return a + b }).Final().
				ByKey(func(_ window.Key[string], v string) string { return v })
		}, []string{"ab", "ab"}},
		"Suppress": {func(s stream) stream {
			return s.GroupByKey().Windowed(window.Tumbling(10*time.Second).Grace(0)).
				Reduce("x", func(a, b string) string { return a + b }).Suppress("y", topology.UntilWindowCloses()).Stream().
				ByKey(func(_ window.Key[string], v string) string { return v })
		}, []string{"ab", "ab"}},
		"InOrder": {func(s stream) stream { return s.InOrder("x", 10*time.Second) }, []string{"a", "b", "a", "b", "a", "b"}},
		"Sequence": {func(s stream) stream {
			return s.Sequence("x", topology.First("a", is("a")).Then("b", is("b")).Within(10*time.Second),
				func(k string, _ topology.Match[string]) string { return k })
		}, []string{"first", "second"}},
		"Deduplicate": {func(s stream) stream {
			return s.Deduplicate("x", 10*time.Second, func(k, _ string) string { return k }).
				MapWithKey(func(k, _ string) string { return k })
		}, []string{"first", "second", "last"}},
	} {
		for _, keepsDisk := range []bool{true, false} {
			t.Run(fmt.Sprint(name, " disk=", keepsDisk), func(t *testing.T) {
				Run(t, map[string]int32{"words": 1, "table": 1, "texts": 1}, func(w *World) {
					config, start := w.Config("app"), time.Now().Add(-time.Hour).Truncate(time.Minute)
					run := func(keys []string, values string, seconds ...int64) {
						b := topology.NewUnordered()
						table := b.Table("rows", topology.NewTopic("table", serde.String(), serde.String()), store.FiniteKeys(9))
						c.add(b.Stream(words).LeftJoinTable(table, func(v string, _ *string) string { return v })).To(texts)
						r := w.Start(b, config).Ready()
						w.SendN(len(keys), func(i int) *kgo.Record {
							return &kgo.Record{Topic: "words", Key: []byte(keys[i]), Value: []byte{values[i]}, Timestamp: start.Add(time.Duration(seconds[i]) * time.Second)}
						})
						w.Settled("app", "words")
						w.OK(r.Stop())
					}
					run([]string{"first", "first", "second"}, "aba", 1, 2, 61)
					w.rewriteMetadata("words", func(string) string { return "" })
					if !keepsDisk {
						config = w.Config("app")
					}
					config.AllowMovedOffsets = true
					run([]string{"late", "late", "second", "last"}, "abbc", 21, 22, 62, 100)
					var got []string
					for _, r := range w.Read("texts") {
						got = append(got, string(r.Value))
					}
					if !slices.Equal(got, c.want) {
						t.Errorf("got %q, want %q", got, c.want)
					}
				})
			})
		}
	}
}
