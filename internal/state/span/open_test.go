package span

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/state"
)

func TestOpenWindowsOfAnotherZone(t *testing.T) {
	const midnight = 20_000 * day
	days := NewDated(Day, time.UTC, 0)
	for name, c := range map[string]struct {
		was       state.OpenWindows
		continues bool
	}{
		"no record":           {state.OpenWindows{}, true},
		"same bounds":         {state.OpenWindows{Shape: "daily(x)", First: midnight, Last: midnight + day}, true},
		"other oldest window": {state.OpenWindows{Shape: "daily(x)", First: midnight - hour, Last: midnight + day}, false},
		"other newest window": {state.OpenWindows{Shape: "daily(x)", First: midnight, Last: midnight + 23*hour}, false},
		"they overlapped":     {state.OpenWindows{Shape: "x", Overlaps: true, First: midnight, Last: midnight}, false},
		"new rules of a zone": {state.OpenWindows{Shape: "daily(UTC)", First: midnight - hour, Last: midnight - hour}, true},
	} {
		if got := days.Continues(c.was); got != c.continues {
			t.Errorf("%s: Continues is %t", name, got)
		}
	}
}

func TestWindowsAreOpenUntilTheirGraceEnds(t *testing.T) {
	w := NewAligned(time.Hour, 30*time.Minute).WithGrace(time.Hour)
	want := state.OpenWindows{Shape: "hopping(1h0m0s,30m0s)", Overlaps: true, First: 10 * hour, Last: 10 * hour}
	if got := w.OpenAt(12*hour-1, 10*hour); got != want {
		t.Errorf("got %v, want %v", got, want)
	}
	if got := w.OpenAt(12*hour, 10*hour); got != (state.OpenWindows{}) {
		t.Errorf("got %v after the grace, want no windows", got)
	}
}
