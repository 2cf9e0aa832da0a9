//go:build scenarios

package apptest

import (
	"errors"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestCreateTopicsMakesThoseThatAreMissing(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 6}, func(w *World) {
		build := func() *topology.Builder {
			b := topology.NewUnordered()
			users := b.Table("users", topology.NewTopic("users", serde.String(), serde.String()), store.FiniteKeys(10),
				topology.SourceIsChangelog())
			b.Stream(words).JoinTable(users, func(word, user string) string { return word + user }).To(texts)
			return b
		}
		top, err := build().Build()
		if err != nil {
			w.T.Fatal(err)
		}
		c := w.Config("app")
		c.Kafka = []kgo.Opt{kgo.Dialer(w.Net.DialContext)}
		if err := kolk.CreateTopics(w.T.Context(), top, c, 0); err == nil || !strings.Contains(err.Error(), "at least 1") {
			w.T.Errorf("0 partitions: %v", err)
		}
		for range 2 { // the second call finds all topics
			if err := kolk.CreateTopics(w.T.Context(), top, c, 2); err != nil {
				w.T.Fatal(err)
			}
		}
		found, err := w.Admin.ListTopics(w.T.Context())
		if err != nil {
			w.T.Fatal(err)
		}
		for topic, want := range map[string]int{"words": 6, "users": 6, "texts": 2} {
			if n := len(found[topic].Partitions); n != want {
				w.T.Errorf("topic %s has %d partitions, want %d", topic, n, want)
			}
		}
		w.Start(build(), w.Config("app")).Ready()

		w.Create("odd", 5)
		b := topology.NewUnordered()
		odd := b.Table("rows", topology.NewTopic("odd", serde.String(), serde.String()), store.FiniteKeys(10))
		b.Stream(words).JoinTable(odd, func(word, user string) string { return word + user }).To(texts)
		if top, err = b.Build(); err != nil {
			w.T.Fatal(err)
		}
		if _, ok := errors.AsType[*kolk.TopicError](kolk.CreateTopics(w.T.Context(), top, c, 2)); !ok {
			w.T.Error("joined topics of 5 and 6 partitions are accepted")
		}
	})
}
