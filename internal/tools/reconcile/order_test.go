//go:build scenarios

package reconcile

import (
	"fmt"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/tools/diff"
)

func TestChangedRowExcusesAllOthersOnlyIfItDiffers(t *testing.T) {
	row := func(key int, start int64) diff.Row {
		return diff.Row{Key: fmt.Append(nil, key), Start: text.Time(start)}
	}
	s := &stability{hasFixedWindows: true, changed: map[uint64]bool{}, room: 40_000}
	for key := range 20_000 {
		s.note(row(key, 0), local.Order{})
	}
	if why, isForAll := s.whyUnstable(row(7, 0)); why == "" || !isForAll {
		t.Errorf("the row that has changed: %q, %v", why, isForAll)
	}
	if why, isForAll := s.whyUnstable(row(7, 1000)); why == "" || isForAll {
		t.Errorf("another window of its key: %q, %v", why, isForAll)
	}
	for key := 20_000; key < 21_000; key++ {
		if why, _ := s.whyUnstable(row(key, 0)); why != "" {
			t.Fatalf("key %d has not changed, but: %s", key, why)
		}
	}
	s.note(row(-1, 0), local.Order{})
	s.note(row(-2, 0), local.Order{})
	if why, _ := s.whyUnstable(row(-2, 0)); why == "" || len(s.changed) > s.room+2 {
		t.Errorf("beyond its room it has %d hashes, and the excuse %q", len(s.changed), why)
	}
}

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
