package rebalance

import "testing"

// The check of the API cannot hold Spread, whose types differ from those of 098006a.
func TestDeprecatedSpreadPlacesTasks(t *testing.T) {
	a, b := TaskID{0, 0}, TaskID{0, 1}
	if got := Spread([]TaskID{a, b}, 2, map[TaskID]int{a: 1}); len(got) != 2 || got[a] != 1 || got[b] != 0 {
		t.Errorf("got %v, want %v on worker 1 and %v on worker 0", got, a, b)
	}
}
