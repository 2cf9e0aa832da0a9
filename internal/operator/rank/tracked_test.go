//go:build scenarios

package rank

import (
	"fmt"
	"testing"

	"github.com/kolkstreams/kolk/internal/state/element"
)

func TestEntryLacksTheRowsOfAnEarlierOneFromTheSameOffset(t *testing.T) {
	const rowCount = 3 * sweepSize
	x := Tracked{Rows: changelog{}.restore(t), Since: func() int64 { return 0 }}
	entry := element.Prefix(nil, []byte("hot"))
	id := func(row int) []byte { return fmt.Appendf(nil, "%0*d", IDSize, row) }
	x.Sweep(1)
	x.Begin(entry, 0, 1)
	for row := range rowCount {
		x.Add(entry, id(row), 1)
	}
	x.Begin(entry, 0, 100) // it has expired, and the topic is new
	x.Add(entry, id(rowCount), 100)
	for row := range rowCount + 1 {
		if got, want := x.Lacks(entry, id(row)), row < rowCount; got != want {
			t.Fatalf("the entry lacks row %d: %v, want %v", row, got, want)
		}
	}
}
