//go:build scenarios

package catalog

import (
	"math/rand/v2"
	"testing"
)

// DrawExtra passes over a kind that Build rejects, so no history would fail for that.
func TestEachBackfilledKindCanBeDrawn(t *testing.T) {
	c := example("Builder.Stream Stream.ToTable", "0/a@1")
	for _, kind := range backfilledKinds {
		if x := c.DrawExtra(rand.New(rand.NewPCG(1, 2)), nil, kind); x.Kind != kind {
			t.Errorf("%s is never drawn", kind)
		}
	}
}

func TestBackfilledFinalsMustBeCompleteAndComeOnce(t *testing.T) {
	input := []rec{{name: name{key: "a"}, time: extraWindow}, {name: name{key: "a"}, time: extraWindow + 1}}
	final := func(key string, count int64) Record {
		return Record{Key: append([]byte(key), bytesOf(extraWindow)...), Value: bytesOf(count)}
	}
	for _, c := range []struct {
		name    string
		results []Record
		closed  int64
		isRight bool
	}{
		{"open", nil, 2*extraWindow - 1, true},
		{"missing", nil, 2 * extraWindow, false},
		{"short", []Record{final("a", 1)}, 0, false},
		{"corrected", []Record{final("a", 1), final("a", 2)}, 0, true},
		{"repeated", []Record{final("a", 2), final("a", 2)}, 0, false},
		{"surplus", []Record{final("a", 2), final("b", 1)}, 0, false},
	} {
		err := Extra{Kind: FinalCounts}.checkRows(c.results, input, c.closed)
		if (err == nil) != c.isRight {
			t.Errorf("%s: the verdict is %v", c.name, err)
		}
	}
}
