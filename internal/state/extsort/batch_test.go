package extsort

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// The keys share a beginning of any length. Many of them are equal, or differ only after more bytes
// than a head has.
func TestBatchIsSortedByKeyAndTheLastRowOfAKeyWins(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		common := rapid.SliceOfN(rapid.Byte(), 0, 12).Draw(t, "common")
		keys := rapid.SliceOfN(rapid.SliceOfN(rapid.SampledFrom([]byte{0, 1, 255}), 0, 10), 1, 60).Draw(t, "keys")
		var b batch
		last := map[string]string{}
		for i, key := range keys {
			key = append(bytes.Clone(common), key...)
			last[string(key)] = fmt.Sprint(i)
			b.add(nil, key, []byte(last[string(key)]))
		}
		b.sort()
		var got []string
		for rows := (&memoryRun{batch: &b}); ; {
			row, err := rows.Next()
			if err != nil {
				t.Fatal(err)
			}
			if row == nil {
				break
			}
			key := string(row.Key())
			got = append(got, key)
			if string(row.Value()) != last[key] {
				t.Fatalf("key %q has value %s, want %s", key, row.Value(), last[key])
			}
		}
		if len(got) != len(last) || !slices.IsSorted(got) {
			t.Fatalf("%d keys %q, want %d in order", len(got), got, len(last))
		}
	})
}
