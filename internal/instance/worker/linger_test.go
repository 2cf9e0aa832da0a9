//go:build scenarios

package worker

import "testing"

func TestEarlySendsWaitForEnoughRecordsAndForTheLastRequest(t *testing.T) {
	var e earlySends
	for _, step := range []struct {
		when              string
		records, buffered int64
		want              bool
	}{
		{"commits have sent most records", 3 * mostLingering, 100, false},
		{"enough records linger", mostLingering, mostLingering + 100, true},
		{"these are still in flight", mostLingering, 2*mostLingering + 100, false},
		{"they are acknowledged", 1, mostLingering + 1, true},
	} {
		got := e.add(step.records, step.buffered)
		if got != step.want {
			t.Errorf("%s: due is %t", step.when, got)
		}
	}
}
