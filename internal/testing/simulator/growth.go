//go:build scenarios

package simulator

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/catalog"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
)

const growMove = "grow"

// growth is what a run keeps for the move that adds partitions to an input.
type growth struct {
	catalog.Growth
	isDue, isDone chan struct{} // are closed when the producer waits for the partitions, and has them
	// isHandled is set from the growth until the application has resumed. Only then may instances end.
	isHandled atomic.Bool
	refusal   atomic.Pointer[error] // of an instance that has started after the growth
}

// drawGrowth gives the history a case that grows.
func (h *History) drawGrowth(r *rand.Rand) {
	before := len(h.Case.Bursts)
	h.Case = h.Case.Growing(r)
	for i := range h.Moves {
		h.Moves[i].Burst = h.Moves[i].Burst * len(h.Case.Bursts) / before
	}
	h.leaveOut("reset") // it would find a key's records in two partitions
	if h.Case.IsLive() {
		h.leaveOut(lettersMove) // it would wait for the last burst, and the growth for it
	}
	if h.Case.LoadedTopics() != nil { // see drawOrder
		h.leaveOut("dual run")
	}
	h.Moves = append(h.Moves, Move{Kind: growMove, Seed: r.Uint64()})
}

// awaitGrowth keeps a burst back until the partitions exist that it needs.
func (s *run) awaitGrowth(burst int) (waited time.Duration) {
	began := time.Now()
	if s.Case.Grows() && burst == s.growth.Burst {
		close(s.growth.isDue)
		s.await(s.growth.isDone)
	}
	return time.Since(began)
}

// await reports whether a channel is closed before the history ends.
func (s *run) await(closed <-chan struct{}) bool {
	select {
	case <-closed:
		return true
	case <-s.ctx.Done():
		return false
	}
}

// holdsProducer reports whether the next burst waits for the growth.
func (g *growth) holdsProducer() bool { return !sleep(g.isDue, 0) && sleep(g.isDone, 0) }

// grow is the move. The producer uses the new partitions at once, and nobody tells the instances.
func (s *run) grow(r *rand.Rand) {
	g := &s.growth
	if g.IsStream && g.HasState && r.IntN(4) == 0 && s.check(s.awaitOffsets(false)) {
		s.note("grow after a deploy of Repartition")
		alone(func(s *run, r *rand.Rand) { s.deployRepartition(r, s.sortingName()) })(s, r)
	}
	if !s.await(g.isDue) || !s.check(s.awaitOffsets(g.AwaitsCommit)) {
		return
	}
	alone(func(s *run, r *rand.Rand) {
		g.isHandled.Store(!g.IsGlobal)
		defer g.isHandled.Store(false)
		if s.check(s.addPartitions()) && !g.IsGlobal {
			s.check(s.resumeAfterGrowth(r))
		}
	})(s, r)
}

// sortingName returns the name that docs/rescaling.md asks for, if the input that grows has a
// sorting topic; else none.
func (s *run) sortingName() string {
	name := s.growth.Topics[0] + "-sorted"
	for {
		all, err := s.admin.ListTopics(s.ctx)
		if err == nil && all.Has(s.application()+"-"+name+"-repartition") {
			return name
		}
		if err == nil || !s.sleep(time.Second) {
			return ""
		}
	}
}

func (s *run) deployRepartition(r *rand.Rand, name string) {
	next := *s.release.Load()
	next.repartitions, next.repartitionName = true, name
	s.tell("a deploy adds Repartition with %d partitions after %s", s.growth.From, s.growth.Topics[0])
	s.rollOut(r, &next)
}

// awaitOffsets waits until the application has committed in all partitions of the topics that grow,
// or has committed all their records. A first start after the growth could not know of it.
func (s *run) awaitOffsets(ofAll bool) error {
	g := &s.growth
	records, err := s.readAll(g.Topics)
	if err != nil || g.IsGlobal {
		return err
	}
	for end := time.Now().Add(longest); time.Now().Before(end); {
		offsets, err := s.admin.FetchOffsets(s.ctx, s.application())
		isBehind := err != nil
		for _, r := range records {
			o, isKnown := offsets.Lookup(r.Topic, r.Partition)
			isBehind = isBehind || !isKnown || o.At <= 0 || ofAll && o.At <= r.Offset
		}
		if !isBehind || !s.sleep(500*ms) {
			return nil
		}
	}
	return fmt.Errorf("the application has not committed its offsets of %v after %v", g.Topics, longest)
}

func (s *run) addPartitions() error {
	g := &s.growth
	s.tell("%v grow from %d to %d partitions", g.Topics, g.From, g.To)
	s.note(fmt.Sprintf("grow from %d to %d", g.From, g.To))
	s.starting <- struct{}{} // so each instance has started either before or after
	defer func() { <-s.starting }()
	defer close(g.isDone)
	grown, err := s.admin.UpdatePartitions(s.ctx, g.To, g.Topics...)
	err = errors.Join(err, grown.Error())
	if err != nil {
		return fmt.Errorf("add partitions: %w", err)
	}
	s.producer.ForceMetadataRefresh()
	for s.sleep(20 * ms) {
		ends, err := s.ends(g.Topics)
		partitions := 0
		ends.Each(func(kadm.ListedOffset) { partitions++ })
		if err == nil && partitions == g.To*len(g.Topics) {
			break
		}
	}
	return nil
}

// isOver reports whether the application has resumed after the growth.
func (g *growth) isOver() bool { return !sleep(g.isDone, 0) && !g.isHandled.Load() }

// explains reports whether the growth may have ended an instance with an error.
func (g *growth) explains(in *process, err error, wasEnding bool) bool {
	_, isOfTopic := errors.AsType[*kolk.TopicError](err)
	// Its last commit may come when the others have resumed.
	isSlowToStop := wasEnding && !in.followsGrowth && !in.stopsAfterGrowth.Load() && !sleep(g.isDone, 0) &&
		!g.IsGlobal && isOfTopic && strings.Contains(err.Error(), "it has grown")
	return isSlowToStop || g.isHandled.Load() && isOfTopic && strings.Contains(err.Error(), "partitions")
}

// restartAfterGrowth does what an orchestrator does with an instance that the growth has ended.
func (s *run) restartAfterGrowth(in *process, err error, wasEnding bool) {
	s.tell("%s has ended: %.600v", in.name, err)
	if in.followsGrowth {
		s.growth.refusal.Store(&err)
	} else if !wasEnding && s.sleep(time.Second) {
		s.start(in.application, in.dir)
	}
}

// resumeAfterGrowth waits until the unchanged program runs again, or else follows its refusal.
func (s *run) resumeAfterGrowth(r *rand.Rand) error {
	g := &s.growth
	mayRefuse := g.HasState && !s.release.Load().repartitions
	for began := time.Now(); g.refusal.Load() == nil; {
		if !s.sleep(time.Second) {
			return nil
		}
		if s.hasResumed(began) {
			s.reached(resumedUnchanged)
			return nil
		}
		if time.Since(began) > 2*recovery {
			return fmt.Errorf("the application has neither resumed nor been refused %v after the growth", 2*recovery)
		}
	}
	message := (*g.refusal.Load()).Error()
	s.refused(growMove, message)
	if !mayRefuse {
		return fmt.Errorf("no state sits on the grown input, but the unchanged program is refused: %s", message)
	}
	name := s.shutDown()
	s.sleep(time.Second) // for the supervisors of the instances that have ended
	g.isHandled.Store(false)
	asksForCount := strings.Contains(message, fmt.Sprintf("topology.Partitions(%d) after the source", g.From))
	// Only a changelog tells the old count. Without one, a start sees just a join whose inputs differ.
	asksForJoin := !g.HasChangelog && strings.Contains(message, "add Repartition to the stream")
	sortingName := sortingNameIn(message, g.From)
	switch {
	case g.IsStream && (asksForCount || asksForJoin || sortingName != ""):
		s.deployRepartition(r, sortingName)
		s.startUp(r, name)
		s.reached(resumedRepartitioned)
		return nil
	case strings.Contains(message, "run `savepoint catch-up`"):
		return s.moveState(r, name, 0)
	case strings.Contains(message, fmt.Sprintf("restore it with .Repartitioned(topology.Partitions(%d))", 2*g.From)):
		return s.moveState(r, name, 2*g.From)
	}
	return fmt.Errorf("the refusal after the growth has no next step that fits: %s", message)
}

var takeOverAdvice = regexp.MustCompile(
	`add Repartition\w*\("([^"]+)", .*topology\.Partitions\((\d+)\)\) with this name`)

// sortingNameIn returns the name under which a refusal asks for a Repartition with so many
// partitions, to take over a sorting topic. It is empty if the refusal does not.
func sortingNameIn(refusal string, partitions int) string {
	match := takeOverAdvice.FindStringSubmatch(refusal)
	if match == nil || match[2] != fmt.Sprint(partitions) {
		return ""
	}
	return match[1]
}

// The ways in which an application resumes after a growth.
const (
	resumedUnchanged     = "grow, and restart the unchanged program"
	resumedRepartitioned = "grow, and deploy Repartition"
	resumedRestored      = "grow, and restore a savepoint"
)

// hasResumed reports whether all instances are ready, and know of the growth.
func (s *run) hasResumed(grownAt time.Time) bool {
	// An instance that was starting during the growth may have found the new count, and never ends.
	mustKnow := time.Since(grownAt) > 2*time.Minute && !s.wasHindered(time.Now().Add(-time.Minute))
	all := s.running(s.application())
	isBehind := func(in *process) bool {
		mayEnd := !in.followsGrowth && !mustKnow
		return mayEnd || !in.App.Health().Ready
	}
	return len(all) > 0 && !slices.ContainsFunc(all, isBehind)
}

var byKeyAdvice = regexp.MustCompile(`--by-key [\w-]+`)

// moveState spreads the state over the new partitions, under a new name. Unless reroutes is 0, the
// new build reads the topics through so many partitions.
func (s *run) moveState(r *rand.Rand, old string, reroutes int) (err error) {
	name, dir := fmt.Sprint(s.Prefix, "app", r.Uint32()), filepath.Join(s.dir, "grown")
	retire := ""
	if reroutes == 0 {
		retire = "--retire" // a catch-up that was cut off may come back, with an instance of the old name
		err = s.insist(r, old, "savepoint catch-up")
	}
	if err != nil && strings.Contains(err.Error(), "read the inputs through repartition topics") {
		s.refused(growMove, err.Error())
		err, reroutes = nil, s.growth.To
	}
	if err == nil {
		err = s.insist(r, old, "savepoint create", dir)
	}
	if err == nil {
		next := *s.release.Load()
		next.reroutes = reroutes
		s.release.Store(&next)
		err = s.insist(r, name, "savepoint restore", dir, retire, s.confirmKeys(name, dir))
	}
	if err != nil {
		return fmt.Errorf("move the state after the growth: %w", err)
	}
	s.startUp(r, name)
	s.reached(resumedRestored)
	return nil
}

// confirmKeys returns the flags that the plan of a restore asks for: all processors of the
// catalogue store by the keys of their records.
func (s *run) confirmKeys(application, dir string) (flags string) {
	for s.Case.Grows() {
		plan := s.newCall(application, "savepoint restore", dir, flags)
		plan.isPlan = true
		s.execute(plan)
		advice := byKeyAdvice.FindString(plan.text)
		if plan.code != verbs.Negative || strings.Contains(flags, advice) {
			break
		}
		flags += " " + advice
	}
	return flags
}

// placedAsNow returns the records of a burst, without those that an old partition count has placed.
func (s *run) placedAsNow(burst int) []catalog.Record {
	return slices.DeleteFunc(slices.Clone(s.Case.Bursts[burst].Records), func(r catalog.Record) bool {
		return burst < s.growth.Burst && slices.Contains(s.growth.Topics, r.Topic)
	})
}
