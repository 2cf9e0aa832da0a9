//go:build scenarios

package simulator

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyAStalledGroupMovesADeadline(t *testing.T) {
	const session, wait = 15 * time.Second, time.Second
	for name, x := range map[string]struct {
		waits []time.Duration
		want  time.Duration
	}{
		"no instance":            {nil, wait},
		"an ordinary rebalance":  {[]time.Duration{ms, ms}, wait},
		"a dead member":          {[]time.Duration{session, session}, wait},
		"one has not joined":     {[]time.Duration{time.Minute, 0}, wait},
		"all wait for no reason": {[]time.Duration{time.Minute, session + ms}, session + afterStart + wait},
	} {
		synctest.Test(t, func(t *testing.T) {
			var times timetable
			times.noteBurst()
			times.noteJoins(x.waits, session)
			if got := time.Until(times.deadline(0, wait)); got != x.want {
				t.Errorf("%s: the deadline is in %v, want %v", name, got, x.want)
			}
		})
	}
}
