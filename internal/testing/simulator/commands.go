//go:build scenarios

package simulator

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/testing/catalog"
)

// Commands run while faults hit the instances and the commands themselves. None of those here may
// change a result. They may be refused, unless the application would then stand still.

// alone makes a move wait for the commands before it.
func alone(do func(*run, *rand.Rand)) func(*run, *rand.Rand) {
	return func(s *run, r *rand.Rand) {
		s.commanding <- struct{}{}
		defer func() { <-s.commanding }()
		if s.ctx.Err() == nil {
			do(s, r)
		}
	}
}

// maybeAlone lets half of the moves run beside other commands.
func maybeAlone(do func(*run, *rand.Rand)) func(*run, *rand.Rand) {
	return func(s *run, r *rand.Rand) { pick(r, do, alone(do))(s, r) }
}

func (s *run) pause(r *rand.Rand) {
	app := s.application()
	how := pick(r, "", "--no-drain")
	<-s.risk(r, app, "pause", how, "--wait 1m").ended
	s.sleep(upTo(r, time.Second, 20*time.Second))
	// Any other name would take the outputs back from a version that is being reset.
	if app == s.application() && s.risk(r, app, "resume").err() == nil {
		return
	}
	s.moving.Go(func() { alone(func(*run, *rand.Rand) { s.resume(r, app) })(s, r) })
}

// resume ends a pause that is left, as when a dual run has retired the application for a while.
func (s *run) resume(r *rand.Rand, app string) {
	if app != s.application() {
		return
	}
	if err := s.insist(r, app, "resume"); s.ctx.Err() == nil {
		s.check(err)
	}
}

func (s *run) savepoint(r *rand.Rand) {
	s.risk(r, s.application(), "savepoint create", filepath.Join(s.dir, fmt.Sprint("savepoint", r.Uint32())))
}

// dualRun runs the same build, or a changed one, beside the application. It may compare the two,
// cut over, and cut back. The version that does not write the outputs in the end is stopped.
func (s *run) dualRun(r *rand.Rand) {
	old, label := s.application(), fmt.Sprint("v", r.Uint32())
	trial := graph.DualName(old, label)
	isFromEarliest := r.IntN(3) == 0 && s.canReadAgain()
	change := s.changeOf(old)
	if change == 0 && r.IntN(2) == 0 && !s.Case.Grows() { // the change puts state on an input
		if change = catalog.CountsNone; isFromEarliest {
			change = catalog.CountsAll
		}
	}
	s.changes.Store(trial, change)
	since, isStarted := s.startDualRun(r, old, label, isFromEarliest)
	if !isStarted {
		return
	}
	s.sleep(upTo(r, 10*ms, 5*time.Second))
	s.start(trial, "")
	if r.IntN(2) == 0 { // so the versions are not equally far, also after a pause has waited for calls
		s.tell("the next call of one version takes 25s")
		pick(r, &s.nextCall, &s.nextCall, &s.nextTrialCall).Store(int64(25 * time.Second))
	}
	if s.sleep(upTo(r, time.Second, 5*time.Second)); r.IntN(2) == 0 {
		<-s.risk(r, old, "dualrun compare", label, show).ended
	}
	writer, other := old, trial
	cuts := handover{trial: trial, since: since}
	for _, way := range []string{"", "--back"}[:pick(r, 0, 1, 1, 1, 2)] {
		s.wasCutOver.Store(true) // also one that is refused may have sent rows
		if s.sleep(upTo(r, 10*ms, 3*time.Second)); s.insist(r, old, "dualrun cutover", label, way) != nil {
			break
		}
		writer, other = other, writer
		s.check(s.compareVersions(&cuts, writer))
	}
	s.followHeir(&cuts)
	s.mu.Lock()
	s.live, s.retired = writer, append(s.retired, other)
	s.mu.Unlock()
	s.stop(other)
}

// startDualRun returns the ends of the outputs that the new version has not written.
func (s *run) startDualRun(r *rand.Rand, old, label string, isFromEarliest bool) (map[partition]int64, bool) {
	defer s.holdProducer()() // else the input would be over before the trial has begun
	if isFromEarliest {
		return nil, s.insist(r, old, "dualrun start", label, "--sole-writer --from earliest") == nil
	}
	dir := filepath.Join(s.dir, label)
	if s.insist(r, old, "savepoint create", dir) != nil {
		return nil, false
	}
	since, err := savedEnds(dir)
	return since, s.check(err) && s.insist(r, old, "dualrun start", label, "--sole-writer --savepoint", dir) == nil
}

// doctor must do no harm. The brokers lose no marker, so it has nothing to repair.
func (s *run) doctor(r *rand.Rand) {
	c := s.risk(r, s.application(), "doctor")
	if <-c.ended; strings.Contains(c.text, "has got") {
		s.check(fmt.Errorf("doctor has ended a transaction that did not hang:\n%s", c.text))
	}
}
