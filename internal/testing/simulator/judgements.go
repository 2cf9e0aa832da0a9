//go:build scenarios

package simulator

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/testing/catalog"
	"github.com/kolkstreams/kolk/internal/tools/reconcile"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
)

// Two verbs judge results: reconcile and dualrun compare. With a right build neither may say
// "different". With a flaw that has changed a result, neither may say "equal".

// The notes of a history at whose end reconcile has run, and whose results do not depend on order.
const (
	reconciled = "reconcile of results that do not depend on order"
	decided    = reconciled + " says equal"
	flawed     = reconciled + ", with a flaw,"
	found      = flawed + " says different"
)

// The parts of these histories in which reconcile must say "equal", and must find a flaw. The
// models know more than the topics tell, such as when a row of a global table has come.
const (
	leastDecided = 0.95
	leastFound   = 0.75
)

// fewestFound returns how many of some flaws must be found. Campaigns draw few, so it allows for
// chance: at the rate leastFound, about one in a hundred finds fewer. But half must be found.
func fewestFound(all int) float64 {
	mean := leastFound * float64(all)
	return max(0.5*float64(all), mean-2.33*math.Sqrt(mean*(1-leastFound)))
}

// flawedLabel is that of a dual run whose build has run.flaw.
const flawedLabel = "flawed"

// show limits the rows in the story.
const show = "--show=3"

// judgeWith runs a verb with a build that has a flaw, or none.
func (s *run) judgeWith(flaw catalog.Flaw, application, name string, args ...string) *call {
	if name == "reconcile" {
		args = append(args, s.onlyOfCase())
	}
	c := s.newCall(application, name, append(args, show)...)
	c.flaw = flaw
	return s.execute(c)
}

// isDifferent tells the verdict from a refusal, which has the same exit code.
func (c *call) isDifferent() bool {
	return c.code == verbs.Negative && strings.HasSuffix(c.text, "different")
}

func (s *run) judgeVerdict(c *call) error {
	switch isRight := c.flaw == (catalog.Flaw{}); {
	case isRight && c.isDifferent():
		return fmt.Errorf("%s calls a right build different:\n%s", c.verb, c.text)
	case !isRight && c.code == 0:
		return fmt.Errorf("%s says equal despite the flaw %+v:\n%s", c.verb, c.flaw, c.text)
	}
	return nil
}

func (s *run) note(outcome string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.commands = append(s.commands, outcome)
}

// reconcile is the move.
func (s *run) reconcile(*rand.Rand) { s.judgeWith(catalog.Flaw{}, s.application(), "reconcile") }

// flawOf returns the flaw in the build of an application's instances.
func (s *run) flawOf(application string) catalog.Flaw {
	if application != graph.DualName(application, flawedLabel) {
		return catalog.Flaw{}
	}
	return s.flaw
}

// judgeAtRest runs the verbs in some histories, when the oracle has found the results right.
func (s *run) judgeAtRest() {
	if s.ctx.Err() != nil {
		return
	}
	r, app, o := rand.New(rand.NewPCG(s.Seed, 1<<32)), s.application(), s.observed()
	isCertain := len(o.Outputs) > 0 && !s.Case.DependsOnOrder(o) && !s.wasReset.Load()
	if r.IntN(3) > 0 && !isCertain {
		return
	}
	right := s.judgeWith(catalog.Flaw{}, app, "reconcile")
	code, text := right.code, right.text
	if code != 0 && code != verbs.CannotTell {
		s.check(fmt.Errorf("reconcile exits with %d:\n%s", code, text))
	}
	if isCertain && !s.lacksCopiedPast(right) {
		s.note(reconciled)
		if code == 0 || s.doubtsOnlyEmptyTopics(right) {
			s.note(decided)
		} else {
			s.tell("  no result depends on order, but:\n%s", text)
			s.note(reconciled + " cannot tell in history " + s.Name)
		}
	}
	flaws := s.Case.Flaws(o.Outputs)
	if len(flaws) == 0 {
		return
	}
	switch s.flaw = pick(r, flaws...); r.IntN(4) {
	case 0:
		isOwn := !s.wasCutOver.Load() && !s.has("restore") // else another build may have sent the results
		// Without event-time order, reconcile does not know what the models do.
		isOrdered := s.Case.IsStrict && !o.WasUnordered
		if c := s.judgeWith(s.flaw, app, "reconcile"); isCertain && isOwn && isOrdered {
			if s.note(flawed); c.isDifferent() {
				s.note(found)
			} else {
				s.tell("  the flaw %+v is not found:\n%s", s.flaw, c.text)
				s.note(flawed + " cannot tell in history " + s.Name)
			}
		}
	case 1:
		if s.command(app, "dualrun start", flawedLabel, "--sole-writer --from earliest") == nil {
			s.start(graph.DualName(app, flawedLabel), "")
			s.sleep(3 * time.Second)
			s.judgeWith(s.flaw, app, "dualrun compare", flawedLabel)
		}
	}
}

// doubtsOnlyEmptyTopics reports whether reconcile would have said "equal" without onlyOfCase. It
// leaves out a topic that is empty on both sides, unless --topic names it.
func (s *run) doubtsOnlyEmptyTopics(c *call) bool {
	kinds := slices.Compact(reconcile.KindsIn(c.text))
	return s.onlyOfCase() != "" && slices.Equal(kinds, []string{"no_rows"})
}

// Undecided returns an error if reconcile has said "equal" too rarely, or a verb has found no
// flaw. Few histories show nothing.
func (c *Coverage) Undecided() error {
	for _, verb := range []string{"reconcile", "dualrun compare"} {
		gives := func(code int) int { return c.moves[fmt.Sprintf("%s with a flaw gives %d", verb, code)] }
		if missed := gives(verbs.Failed) + gives(verbs.CannotTell); missed >= 20 && gives(verbs.Negative) == 0 {
			return fmt.Errorf("%s has found none of %d flaws", verb, missed)
		}
	}
	if all := c.moves[flawed]; all >= 8 && float64(c.moves[found]) < fewestFound(all) {
		return fmt.Errorf("reconcile has found only %d of %d flaws in results that do not depend on order",
			c.moves[found], all)
	}
	all, equal := c.moves[reconciled], c.moves[decided]
	if all >= 50 && float64(equal) < leastDecided*float64(all) {
		return fmt.Errorf("reconcile has said equal in only %d of %d histories whose results do not depend on order",
			equal, all)
	}
	return nil
}
