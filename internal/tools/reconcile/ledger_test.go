//go:build scenarios

package reconcile

import (
	"fmt"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/tools/diff"
	"github.com/kolkstreams/kolk/serde"
)

// All events have the null key. Three have other bytes on the two sides.
func TestEventsWithoutTimesAreNotInMemoryTogether(t *testing.T) {
	topic := &target{Shape: Shape{HasEvents: true}, isByValue: true}
	for others, isCut := range map[int]bool{3: false, 5000: true} {
		j := &job{facts: &facts{Options: Options{Memory: 1 << 19}, targets: []*target{topic}}, ctx: t.Context(),
			dir: t.TempDir()}
		l, err := j.newLedger()
		for i := 0; i < 10_000 && err == nil; i++ {
			value := fmt.Append(nil, i/2)
			if i%2 == 1 && i/2 < others {
				value = append(value, ".0"...)
			}
			err = l.put(topic, side(i%2), nil, 0, value)
		}
		if err != nil {
			t.Fatal(err)
		}
		var equal int64
		var hasCut bool
		err = j.walk(l, func(g *group) error {
			if hasCut = hasCut || g.isCut; len(g.arena) > 1<<16 {
				t.Errorf("a group has %d bytes", len(g.arena))
			}
			if !g.isCut {
				n, _ := g.match(false, func(a, b []byte) bool { return diff.EqualJSON(a, b, 0) })
				equal += n
			}
			return nil
		})
		if l.Discard(); err != nil || hasCut != isCut || !isCut && equal != 5000 {
			t.Errorf("with %d others, %d are equal; cut: %v; %v", others, equal, hasCut, err)
		}
	}
}

// Times of a day, or null keys, give an output many events with one key and time.
func BenchmarkMatchManyEvents(b *testing.B) {
	codec := text.NewCodec(b.Context(), serde.JSON[map[string]int](), serde.Target{})
	t := &tally{target: &target{value: codec}, options: new(Options)}
	events := func(first int) (all []cell) {
		for i := range 1000 {
			all = append(all, cell{value: fmt.Appendf(nil, `{"cents":%d}`, first+i*7%1000)})
		}
		return all
	}
	b.Run("different", func(b *testing.B) {
		for b.Loop() {
			g := group{cells: [sides][]cell{want: events(0), got: events(1000)}}
			g.match(false, t.same)
		}
	})
	b.Run("from before a restore", func(b *testing.B) {
		for b.Loop() {
			g := group{cells: [sides][]cell{want: events(0), earlier: events(0)}}
			_, rest := g.match(false, t.same)
			g.standIn(rest, t.same)
		}
	})
}
