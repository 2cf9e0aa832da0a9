//go:build scenarios

package standby

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/instance/report"
)

func TestSlowRoundsAreWarmOnlyIfNoneCanBeQuicker(t *testing.T) {
	type round struct {
		took, reading time.Duration
		bytes         int64
	}
	const s = time.Second
	small, large := round{5 * s, 5 * s, 100}, round{5 * s, 5 * s, 50 << 20}
	little := func(took time.Duration) round { return round{took, took, 100} }
	for name, test := range map[string]struct {
		rounds []round
		want   bool
	}{
		"quick":                   {[]round{{s / 2, s / 2, 50 << 20}}, true},
		"slow fetches":            {[]round{large, small, small}, true},
		"one late fetch":          {[]round{{s / 2, s / 2, 100}, small}, false},
		"still shrinks":           {[]round{little(8 * s), little(4 * s), little(2 * s)}, false},
		"shrinks after a stall":   {[]round{little(12 * s), little(12 * s), little(6 * s)}, false},
		"shrinks no more":         {[]round{little(8 * s), little(4 * s), little(4*s - s/5), little(4 * s)}, true},
		"backlog":                 {[]round{small, large, large}, false},
		"slow disk":               {[]round{{5 * s, s / 10, 100}, {5 * s, s / 10, 100}}, false},
		"would soon be cold anew": {[]round{{16 * s, 16 * s, 100}, {16 * s, 16 * s, 100}}, false},
	} {
		var p pace
		for _, r := range test.rounds {
			p.add(r.took, []report.RestoreState{{State: changelog.State{Bytes: r.bytes, Took: r.reading}}})
		}
		if got := p.hasCaughtUp(); got != test.want {
			t.Errorf("%s: caught up is %v, want %v", name, got, test.want)
		}
	}
}
