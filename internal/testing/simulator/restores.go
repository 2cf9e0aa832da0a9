//go:build scenarios

package simulator

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
)

// These moves stop the application, and start it again with state that a verb has written.

// restore moves the state through a savepoint: to a new name, or back to the old one after a reset.
// No result may be lost or repeated.
func (s *run) restore(r *rand.Rand) {
	defer s.holdProducer()()
	for i := r.IntN(4) * 20; i > 0 && !s.hasCommitted() && s.sleep(time.Second); i-- { // else it is refused
	}
	name, dir := s.shutDown(), filepath.Join(s.dir, fmt.Sprint("savepoint", r.Uint32()))
	defer func() { s.startUp(r, name) }()
	if r.IntN(3) == 0 && !s.Case.IsWatched() { // see notStrict
		<-s.risk(r, name, "savepoint catch-up").ended
	}
	if s.insist(r, name, "savepoint create", dir) != nil {
		return
	}
	retire := ""
	if r.IntN(2) == 0 {
		if s.hasUnreadCopy(name, dir) {
			s.expectRefusedRestore(name, dir, "was unread at the savepoint")
			return
		}
		change := s.changeOf(name)
		name, retire = fmt.Sprint(s.Prefix, "app", r.Uint32()), pick(r, "", "--retire")
		if s.Case.IsWatched() { // else a later reset rightly alerts that the old name has written the outputs
			retire = "--retire"
		}
		s.changes.Store(name, change)
	} else if s.resetForRestore(r, name) != nil {
		return // if it has changed anything, the start fails
	}
	flags, check := s.rewrite(r, name, dir)
	err := s.insist(r, name, "savepoint restore", append(flags, dir, retire, s.confirmKeys(name, dir))...)
	if s.ctx.Err() == nil && s.check(err) && check != "" {
		s.reached(check)
	}
}

// resetForRestore resets with or without --from. The restore sets all offsets, so both must do.
func (s *run) resetForRestore(r *rand.Rand, application string) error {
	flags := s.fromBetween(application, "earliest")
	if len(flags) > 0 && r.IntN(3) > 0 {
		flags = nil
	}
	// The savepoint has the state, and the restore must keep erased keys out by itself.
	return s.insist(r, application, "reset", append(flags, allowMissing, "--allow-erased-history")...)
}

// hasCommitted reports whether the application has an offset.
func (s *run) hasCommitted() bool {
	offsets, err := s.admin.FetchOffsets(s.ctx, s.application())
	return err == nil && len(offsets) > 0
}

// hasUnreadCopy reports whether a dual run has stopped with unread records in its copy of a topic
// that the topology writes and reads. A new name reads the real topic, which has other offsets.
func (s *run) hasUnreadCopy(application, dir string) bool {
	if !graph.IsDual(application) {
		return false
	}
	top, err := s.build(application)
	saved, openErr := savepoint.Open(dir)
	if !s.check(errors.Join(err, openErr)) {
		return false
	}
	copies := graph.GraphOf(top).For(application).Between()
	if len(copies) == 0 {
		return false
	}
	records, err := s.readAll(copies)
	isUnread := func(r *kgo.Record) bool { return r.Offset >= saved.Topic(r.Topic).Committed(r.Partition).Next }
	return s.check(err) && slices.ContainsFunc(records, isUnread)
}

// expectRefusedRestore fails the history unless a restore under a new name is refused for a cause.
func (s *run) expectRefusedRestore(application, dir, cause string) {
	name := s.Prefix + "refused"
	s.changes.Store(name, s.changeOf(application))
	for tries := 1; ; tries++ {
		c := s.execute(s.newCall(name, "savepoint restore", dir))
		if c.code == verbs.Negative && strings.Contains(c.text, cause) {
			return
		}
		if c.code != verbs.Failed || tries == 4 || !s.sleep(15*time.Second) { // else the brokers may be down
			if s.ctx.Err() == nil {
				s.check(fmt.Errorf("the restore is not refused with %q; it exits with %d: %s", cause, c.code, c.lastLine()))
			}
			return
		}
	}
}

// reset lets the application read all input again. Only its new results are judged.
func (s *run) reset(r *rand.Rand) {
	defer s.holdProducer()()
	name := s.shutDown()
	if s.insist(r, name, "reset", s.fromBetween(name, "latest")...) == nil {
		s.wasReset.Store(true)
		s.check(s.forgetOutputs())
	}
	s.startUp(r, name)
}

// fromBetween returns the flags that tell a reset where to read the topics that the application
// also writes.
func (s *run) fromBetween(application, where string) (flags []string) {
	top, err := s.build(application)
	if !s.check(err) {
		return nil
	}
	for _, topic := range graph.GraphOf(top).For(application).Between() {
		flags = append(flags, "--from "+topic+"="+where)
	}
	return flags
}

// forgetOutputs hides all results and drops so far from the oracle.
func (s *run) forgetOutputs() error {
	ends, err := s.admin.ListEndOffsets(s.ctx, s.outputs.topics...)
	s.outputs.records, s.outputs.from = nil, ends
	s.mu.Lock()
	defer s.mu.Unlock()
	s.drops = nil
	return errors.Join(err, ends.Error())
}

// shutDown stops the application that writes the outputs, and keeps other moves from starting it.
func (s *run) shutDown() (application string) {
	application = s.application()
	s.mu.Lock()
	s.retired = append(s.retired, application)
	s.mu.Unlock()
	s.stop(application)
	for _, in := range s.processes() {
		if in.application == application && !in.isKilled.Load() { // another move may have begun to stop it
			<-in.Ended()
		}
	}
	return application
}

// startUp lets an application write the outputs. Its instances may find the disks of earlier ones.
func (s *run) startUp(r *rand.Rand, application string) {
	s.mu.Lock()
	s.live, s.retired = application, slices.DeleteFunc(s.retired, func(name string) bool { return name == application })
	s.mu.Unlock()
	for range 1 + s.Settings.MoreInstances {
		s.start(application, s.freeDisk(r))
		s.sleep(upTo(r, 10*ms, time.Second))
	}
}
