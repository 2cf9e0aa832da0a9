//go:build scenarios

package dlq

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestHistoryFindsWhatAScanOfItsVersionsFinds(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var h history
		for i, at := range rapid.SliceOf(rapid.Int64Range(0, 9)).Draw(t, "times") {
			h = append(h, version{time: at, hash: uint64(i), exists: rapid.Bool().Draw(t, "exists")})
		}
		scanned, isVersioned := slices.Clone(h), rapid.Bool().Draw(t, "isVersioned")
		if isVersioned {
			slices.SortStableFunc(scanned, func(a, b version) int { return int(a.time - b.time) })
		}
		h.index(isVersioned)
		at := rapid.Int64Range(-1, 10).Draw(t, "at")
		var joined, next version
		for _, v := range scanned {
			if v.time <= at {
				joined = v
			}
		}
		for _, v := range slices.Backward(scanned) {
			if v.time > at && v.exists {
				next = v
			}
		}
		isSame := func(a, b version) bool { return a.time == b.time && a.hash == b.hash && a.exists == b.exists }
		if !isSame(h.at(at), joined) || !isSame(h.firstAfter(at), next) {
			t.Errorf("found %v and %v, want %v and %v", h.at(at), h.firstAfter(at), joined, next)
		}
	})
}

// Each letter of a key looks into its history.
func BenchmarkLongHistory(b *testing.B) {
	var h history
	for at := range int64(100_000) {
		h = append(h, version{time: at, exists: true})
	}
	h.index(true)
	for b.Loop() {
		h.at(50_000)
		h.firstAfter(50_000)
	}
}
