//go:build scenarios

package apptest

import (
	"fmt"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/debezium"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

func TestStreamFindsTheRowsThatWereWrittenBeforeIt(t *testing.T) {
	t.Parallel()
	type row struct{ Name string }
	type stream = topology.Stream[string, string]
	captured := func(b *topology.Builder, topic string) stream {
		return debezium.Rows(b, debezium.JSON[string, row](topic)).
			MapValues(func(r *row) string { return r.Name }).WithValue(serde.String())
	}
	const event = `{"id":"%d"}={"op":"c","after":{"name":"x"}}`
	for name, x := range map[string]struct {
		record string
		rows   func(*topology.Builder) stream
	}{
		"Debezium": {event, func(b *topology.Builder) stream { return captured(b, "rows-b") }},
		"merged":   {event, func(b *topology.Builder) stream { return captured(b, "rows-a").Merge(captured(b, "rows-b")) }},
		"pattern": {"%d=x", func(b *topology.Builder) stream {
			return b.StreamMatching(topology.NewTopic("rows", serde.String(), serde.String()).Repartitioned(), `rows-.*`, 3)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, map[string]int32{"rows-a": 1, "rows-b": 3, "words-a": 2, "texts": 1}, func(w *World) {
				b, sent := topology.NewUnordered(), 0
				table := x.rows(b).ToTable("names", store.FiniteKeys(100))
				b.StreamMatching(words, `words-.*`, 2).JoinTable(table, func(_, name string) string { return name }).To(texts)
				send := func() {
					for range 10 {
						sent++
						w.Send("rows-b", fmt.Sprintf(x.record, sent))
						w.Send("words-a", fmt.Sprint(sent, "="))
					}
				}
				check := func(when string) {
					w.Settled("app", "words-a")
					if got := len(w.Read("texts")); got != sent {
						w.T.Errorf("%s: %d of %d records have found their row", when, got, sent)
					}
				}
				send()
				c := w.Config("app")
				c.CommitEvery = time.Second
				w.Start(b, c).Ready()
				check("backlog")
				w.Create("rows-c", 2)
				w.Wait(15 * time.Second)
				send()
				check("live")
			})
		})
	}
}
