package simulator

import (
	"fmt"
	"time"
)

// longestStall is how long a verb may keep tasks paused that no fault hinders: the default of
// --max-pause, and then the lease of a verb that was killed.
const longestStall = 30*time.Second + 15*time.Second + 5*time.Second

// holders are the names under which verbs pause an application for a moment. The pauses of other
// verbs may last until one more verb ends them.
var holders = map[string]string{"savepoint create": "savepoint", "dualrun compare": "dualrun"}

// stop is one pause of an instance.
type stop struct {
	in    *process
	since int64
}

// watchPauses fails the history if the pause of a call stops healthy tasks for too long.
func (s *run) watchPauses(c *call) {
	if holders[c.verb] == "" {
		return
	}
	began := time.Now()
	s.background.Go(func() {
		stoppedAt := make(map[stop]time.Time)
		for (sleep(c.ended, 0) || len(stoppedAt) > 0) && s.sleep(2*time.Second) {
			ended := time.Now()
			if !sleep(c.ended, 0) {
				ended = c.endedAt
			}
			still := make(map[stop]time.Time)
			for _, in := range s.running(c.application) {
				for _, p := range in.App.Health().Pauses {
					if p.Holder != holders[c.verb] || p.Stage == "approaching" || p.Since.Before(began) ||
						p.Since.After(ended) {
						continue
					}
					key := stop{in, p.Since.UnixMilli()}
					if still[key] = stoppedAt[key]; still[key].IsZero() {
						still[key] = time.Now()
					}
					if stall := time.Since(still[key]); stall > longestStall && !s.wasHindered(still[key]) {
						s.check(fmt.Errorf("%s has kept %s paused for %v", c.verb, in.name, stall))
					}
				}
			}
			stoppedAt = still
		}
	})
}
