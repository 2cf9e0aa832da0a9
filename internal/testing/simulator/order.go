//go:build scenarios

package simulator

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kolkstreams/kolk/internal/testing/catalog"
)

const (
	downtimeMove = "downtime"
	switchMove   = "switch order"
)

// ordering is what a run keeps for the guarantee of NewStrict.
type ordering struct {
	isUnordered        atomic.Bool // new builds have NewUnordered
	wasUnsteady        bool        // see catalog.Observed
	wasPausedAtEnd     atomic.Bool // likewise
	drains             drains      // likewise
	stateful, compared int         // see Result
	strictOutcome      catalog.StrictOutcome
}

// drawOrder adds the moves and settings that put the order of records to the test.
func (h *History) drawOrder(r *rand.Rand) {
	s := &h.Settings
	add := func(kind string) {
		h.Moves = append(h.Moves, Move{Kind: kind, Burst: r.IntN(max(1, len(h.Case.Bursts)-1)), After: drawMoment(r),
			Seed: r.Uint64()})
	}
	if s.Backlog == 0 && r.IntN(3) == 0 {
		add(downtimeMove)
	}
	if h.Case.IsStrict {
		h.isLean = h.isLean && r.IntN(2) == 0
		s.QueueMemory = pick(r, 0, 0, 1, 1<<10)
	}
	if h.Case.IsStrict && r.IntN(10) == 0 {
		s.StartsUnordered = r.IntN(2) == 0
		for range pick(r, 1, 1, 2) {
			add(switchMove)
		}
	}
	if h.Case.LoadedTopics() != nil { // after these moves, another first start would load more rows
		h.Moves = slices.DeleteFunc(h.Moves, func(m Move) bool { return m.Kind == "reset" || m.Kind == "dual run" })
	}
	slices.SortStableFunc(h.Moves, func(a, b Move) int { return a.Burst - b.Burst })
}

// downtime stops or kills all instances, and starts new ones some bursts later.
func (s *run) downtime(r *rand.Rand) {
	if r.IntN(3) == 0 {
		for _, in := range s.running(s.application()) {
			s.end(in, true)
		}
	}
	name := s.shutDown()
	until := s.times.bursts() + 1 + r.IntN(len(s.Case.Bursts))
	for s.times.bursts() < until && !s.growth.holdsProducer() && sleep(s.isFed, time.Second) {
	}
	if s.Case.IsWatched() && r.IntN(2) == 0 {
		s.sleep(untilDatesPass)
	}
	s.startUp(r, name)
}

// switchOrder deploys the build of NewStrict in place of that of NewUnordered, or the other way
// round: all instances at once, or one by one.
func (s *run) switchOrder(r *rand.Rand) {
	hadOrder := !s.isUnordered.Load()
	s.isUnordered.Store(hadOrder)
	s.tell("new builds have NewStrict: %v", !hadOrder)
	if r.IntN(2) == 0 {
		s.startUp(r, s.shutDown())
		return
	}
	for _, in := range s.running(s.application()) {
		if s.end(in, r.IntN(4) == 0) {
			<-in.Ended()
			s.start(in.application, in.dir)
			s.sleep(upTo(r, time.Second, 10*time.Second))
		}
	}
}

// switchBack takes the step of a build of NewUnordered that is refused while records wait to be
// sorted: it runs the previous build.
func (s *run) switchBack(in *process, err error, wasEnding bool) {
	s.refused(deployMove, "only at a start, "+err.Error())
	s.isUnordered.Store(false)
	if !wasEnding {
		s.start(in.application, in.dir)
	}
}

// backlog returns the last burst that is written before the first start.
func (s *run) backlog() int {
	last := len(s.Case.Bursts) - 1
	if s.Case.Grows() {
		last = s.growth.Burst - 1
	}
	// The moments of a live case are long past on a real broker, and do not wait for a load.
	if s.Case.IsLive() && (!s.IsVirtual || s.Case.LoadedTopics() != nil) {
		return last
	}
	return min(s.Settings.Backlog, last)
}

// reliesOnMoments reports whether a burst that is delayed could break a guarantee.
func (s *run) reliesOnMoments() bool {
	return s.Case.MaxIdle > 0 || s.Case.CloseIdle > 0 || s.Case.IsLive()
}

// momentOf returns when a burst of a live case is to be written.
func (s *run) momentOf(burst int) time.Time {
	at := catalog.LiveStart
	for _, b := range s.Case.Bursts[:burst+1] {
		at = at.Add(b.Pause)
	}
	return at
}

func (s *run) noteBurst(burst int) {
	s.times.noteBurst()
	if s.Case.IsLive() && burst > s.backlog() && time.Since(s.momentOf(burst)) >= ms {
		s.tell("  it has missed its moment")
		s.wasUnsteady = true
	}
}

// awaitLoad waits until the tasks have committed where the tables end that they read first. Rows
// that came before that might or might not be part of the load.
func (s *run) awaitLoad() error {
	topics := s.Case.LoadedTopics()
	if topics == nil || s.backlog() == len(s.Case.Bursts)-1 || s.isUnordered.Load() {
		return nil
	}
	for end := time.Now().Add(recovery); s.sleep(200 * ms); {
		offsets, err := s.admin.FetchOffsets(s.ctx, s.application())
		lacksOffset := func(t catalog.Topic) bool {
			return slices.Contains(topics, t.Name) && len(offsets[t.Name]) < int(t.Partitions)
		}
		if err == nil && !slices.ContainsFunc(s.Case.Topics, lacksOffset) {
			break
		}
		if time.Now().After(end) {
			return fmt.Errorf("the ends of the loads of %v are not committed after %v", topics, recovery)
		}
	}
	return nil
}
