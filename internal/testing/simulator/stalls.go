//go:build scenarios

package simulator

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/kolkstreams/kolk"
)

// longestStall is how long a verb may keep tasks paused that no fault hinders: the default of
// --max-pause, and then the lease of a verb that was killed.
const longestStall = 30*time.Second + 15*time.Second + 5*time.Second

// savepointDrain is how long savepoint create lets tasks work before they stop. It has no default
// for --max-pause.
const savepointDrain = 2 * time.Minute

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
					longest := longestStall
					if c.verb == "savepoint create" && p.Stage == "draining" {
						longest = max(longest, min(ended.Sub(still[key]), savepointDrain)+20*time.Second)
					}
					if stall := time.Since(still[key]); stall > longest && !s.wasHindered(still[key]) {
						s.check(fmt.Errorf("%s has kept %s paused for %v", c.verb, in.name, stall))
					}
				}
			}
			stoppedAt = still
		}
	})
}

// savepointInRestore asks for a savepoint while a task cannot read its changelog. Until it can, no
// other task may stop.
func (s *run) savepointInRestore(r *rand.Rand) {
	const away = 40 * time.Second
	app := s.application()
	logs := slices.DeleteFunc(s.partitions(true), func(p partition) bool {
		return !strings.HasPrefix(p.topic, app) || !strings.HasSuffix(p.topic, "-changelog")
	})
	if len(logs) == 0 {
		return
	}
	defer s.holdProducer()()
	p := pick(r, logs...)
	s.stop(app)
	s.tell("%s/%d refuses Fetch for %v", p.topic, p.number, away)
	s.net.add(away, fault{name: "slow changelog", keys: readKeys[:1], rewrite: p.noLeader})
	back := time.Now().Add(away)
	s.start(app, "")
	s.sleep(15 * time.Second)
	isRestoring := func(h kolk.Health) bool {
		return slices.ContainsFunc(h.Tasks, func(t kolk.TaskHealth) bool { return t.State == kolk.TaskRestoring })
	}
	all := s.running(app)
	if len(all) != 1 || !isRestoring(all[0].App.Health()) || s.openCalls.Load() > 0 || s.has("pause") {
		s.sleep(time.Until(back))
		return
	}
	c := s.newCall(app, "savepoint create", filepath.Join(s.dir, fmt.Sprint("savepoint", r.Uint32())))
	began, calls := time.Now(), s.calls.Load()
	s.moving.Go(func() { s.execute(c) })
	s.reached(inRestore)
	for sleep(c.ended, time.Second) && time.Now().Before(back) && s.calls.Load() == calls {
		h := all[0].App.Health()
		if !isRestoring(h) || len(s.processes()) > slices.Index(s.processes(), all[0])+1 {
			break // it may have run for a moment, here or in a new instance
		}
		for _, p := range h.Pauses {
			if p.Holder == holders[c.verb] && p.Stage != "approaching" && !p.Since.Before(began.Truncate(ms)) {
				s.check(fmt.Errorf("savepoint create stops %s, while a task of it restores", all[0].name))
			}
		}
	}
	<-c.ended
}
