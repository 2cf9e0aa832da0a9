//go:build scenarios

package onelog

import (
	"slices"
	"testing"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

// relay starts no timer, but the graph cannot tell.
type relay struct{}

func (relay) Process(ctx *processor.FixedKeyContext[string, event], r processor.FixedKeyRecord[string, event]) error {
	ctx.Forward(r)
	return nil
}

// The stream is quiet, so the aggregate's next look for expired entries stays before both rows.
func TestDeletesThatAStreamDropsDelayNoExpiryOfItsTable(t *testing.T) {
	for name, between := range map[string]func(stream) stream{
		"in its task": func(s stream) stream { return s },
		"behind a processor and a topic": func(s stream) stream {
			return s.ProcessValues("relay", func() relay { return relay{} }).Stream.Repartition("again")
		},
	} {
		declare := ordered(func(b *topology.Builder) {
			table := b.Table("rows", rows, store.TTL(10*minute))
			totals := b.Stream(in).GroupBy(byRef).Reduce("totals", store.TTL(day), mix)
			between(totals.Stream()).LeftJoinTable(table, withRow)
			table.MapValues(number).To(out)
		})
		want := []string{"1", "", "2"}

		t.Run(name+", in a test", func(t *testing.T) {
			d := topologytest.New(t, build(t, declare), topologytest.Partitions(1))
			d.Input(in).Send("a", event{Ref: "a", At: d.At(-day)})
			d.Input(rows).Send("c", event{N: 1, At: d.At(4*hour - day)})
			d.Input(rows).Send("c", event{N: 2, At: d.At(5*hour - day)})
			var got []string
			for _, r := range d.Output(out).Take() {
				got = append(got, r.Value)
			}
			if !slices.Equal(got, want) {
				t.Errorf("got %q, want %q", got, want)
			}
		})

		t.Run(name+", live", func(t *testing.T) {
			inWorld(t, 1, func(w *world) {
				w.start(kolk.Config{}, declare)
				w.send(in, event{ID: "a", Ref: "a", At: w.at(-day)})
				w.Wait(second)
				w.send(rows, event{ID: "c", N: 1, At: w.at(4*hour - day)}, event{ID: "c", N: 2, At: w.at(5*hour - day)})
				w.Wait(3 * second)
				var got []string
				for _, r := range w.Read("out") {
					got = append(got, string(r.Value))
				}
				if !slices.Equal(got, want) {
					w.T.Errorf("got %q, want %q", got, want)
				}
			})
		})
	}
}
