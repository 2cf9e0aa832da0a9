package catalog

import "testing"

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
