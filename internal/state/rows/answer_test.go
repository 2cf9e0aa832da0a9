//go:build scenarios

package rows

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/store/memstore"
)

// Each segment alone is within the limit. The first question has to build trees, and the second
// finds them complete.
func TestWorkOnTreesIsLimitedOverAllSegments(t *testing.T) {
	const segments, length, keys = 5, 1000, treeRows * 2 / 5
	const slack = treeRows / 5 // a tree grows by whole chunks, which have fewer of these long rows
	decl := &state.Decl{Name: "windows", Retention: segments * length}
	decl.Layout.Form = state.ByWindow
	s := NewTimed(decl, state.Env{Backend: memstore.New(), Segment: length})
	key := func(i int) []byte { return fmt.Appendf(nil, "%05d", i) }
	var want []string
	for at := int64(0); at < segments*length; at += length {
		for i := range keys {
			value := fmt.Appendf(nil, "%0100d", at*keys+int64(i))
			s.Set(key(i), Place{At: at}, value, at)
			if i > 0 && i < keys-1 {
				want = append(want, fmt.Sprintf("%s@%d=%s", key(i), at, value))
			}
		}
	}
	commitAll(t, s)
	if len(s.parts) != segments {
		t.Fatalf("%d segments, want %d", len(s.parts), segments)
	}

	q := &state.Question{Op: state.OpPeriod, From: key(1), To: key(keys - 1), Hi: segments * length}
	for _, hasTrees := range []bool{false, true} {
		a := s.Ask(q, 0, math.MaxInt).(*answer)
		work := len(a.recent[0]) // before Collect, only trees have yielded rows
		for _, p := range s.parts {
			if !hasTrees && p.byKey != nil {
				work += p.byKey.Len()
			}
		}
		if work < keys || work > treeRows+slack {
			t.Errorf("with trees %v: work on %d rows, want %d to %d",
				hasTrees, work, keys, treeRows+slack)
		}
		if progress := a.Collect(math.MaxInt); progress != state.Complete {
			t.Fatalf("with trees %v: Collect returned %v", hasTrees, progress)
		}
		a.Pin()
		var got []string
		err := a.Visit(func(f state.Found) bool {
			got = append(got, fmt.Sprintf("%s@%d=%s", f.Key, f.Lo, f.Value))
			return true
		})
		a.Release()
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("with trees %v: %d rows differ from the %d that were set; error %v",
				hasTrees, len(got), len(want), err)
		}
		for _, p := range s.parts {
			p.inKeyOrder()
		}
	}
}
