//go:build scenarios

package simulator

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/kolkstreams/kolk/internal/testing/catalog"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
)

// A command that names another as its next step has vouched for it. So the dry run of that step
// must not be refused, except for a reason in acceptedRefusals. Steps wait until no move is under
// way, because a fault would explain any refusal.

// acceptedRefusal is one that the command which has named a step has announced.
type acceptedRefusal struct {
	why       string
	announced string // is in the text of that command
	cause     string // is in the refusal
}

var acceptedRefusals = []acceptedRefusal{
	// The simulator lets the instances run.
	{"the instances must stop first", "stop the instances, and run", "the other checks have passed"},
	{"only the user knows who writes a topic", "it asks where to resume", "the topology writes and reads"},
	{"the savepoint is older than an erasure", "an erasure that it cannot repeat", ", after the savepoint, and "},
	{"compaction has removed records", "it refuses if compaction has removed", "compaction may have removed"},
	{"only a run shows the timers", "it refuses if a processor has wall-clock", "has wall-clock timers, which"},
	{"the guarantee must change first", "switch to exactly-once first", "run the application exactly-once"},
}

// step is a command that another has named.
type step struct {
	words string // as printed, with placeholders in capitals
	by    *call
}

// situation is what can make the advice of a command obsolete.
type situation struct {
	application string
	release     *release
	hasGrown    bool
	replacings  int // how many calls of replacingVerbs were not refused
}

// hasInputsOf reports whether a savepoint has all inputs of a later build, with their counts.
func (x situation) hasInputsOf(later situation) bool {
	isAdded := func(e catalog.Extra) bool {
		isSame := func(had catalog.Extra) bool { return had.Name == e.Name }
		return e.HasInput() && !slices.ContainsFunc(x.release.extras, isSame)
	}
	hasSameCounts := x.hasGrown == later.hasGrown && x.release.repartitions == later.release.repartitions
	return hasSameCounts && !slices.ContainsFunc(later.release.extras, isAdded)
}

// refusalsOfNewStores has one for each store that a deploy has added. The simulator gives its
// newest savepoint, even if that is from before such a store was filled.
func (x situation) refusalsOfNewStores() (all []acceptedRefusal) {
	for _, e := range x.release.extras {
		all = append(all, acceptedRefusal{"the savepoint has a store without history", "in which no store lacks history",
			fmt.Sprintf("store %q lacks history in the savepoint", e.Name)})
	}
	return all
}

// replacingVerbs change where the state of an application comes from.
var replacingVerbs = []string{"reset", "savepoint restore", "dualrun cutover"}

// steps are those that commands have named.
type steps struct {
	mu         sync.Mutex
	named      []step
	taken      int // of named
	replacings int
}

// noteReplacing counts a call that has ended, if it may have replaced the state.
func (x *steps) noteReplacing(c *call) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if !c.isPlan && c.code != verbs.Negative && slices.Contains(replacingVerbs, c.verb) {
		x.replacings++
	}
}

func (x *steps) replaced() int {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.replacings
}

// collect keeps the steps that a call has named. A build with a flaw is not the application's.
func (x *steps) collect(c *call) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, words := range stepsIn(c) {
		isSame := func(y step) bool {
			areCostly := verbOf(words) == "reconcile" && verbOf(y.words) == "reconcile" // so one is enough
			return areCostly || y.words == words && y.by.situation == c.situation
		}
		if c.flaw.Topic == "" && !slices.ContainsFunc(x.named, isSame) {
			x.named = append(x.named, step{words, c})
		}
	}
}

// take returns the steps that were named since its last call.
func (x *steps) take() []step {
	x.mu.Lock()
	defer x.mu.Unlock()
	all := slices.Clone(x.named[x.taken:])
	x.taken = len(x.named)
	return all
}

func (s *run) situation() situation {
	return situation{s.application(), s.release.Load(), !sleep(s.growth.isDone, 0), s.steps.replaced()}
}

var (
	// mention is a command with the words around it, as in "`reset` has not finished".
	mention     = regexp.MustCompile("(run )?`(?:app )?([^`]+)`( has )?")
	adviceLine  = regexp.MustCompile(`^\s*(Remedy|Next step|Refused|Repairs): `)
	placeholder = regexp.MustCompile(`^[A-Z]+$`)
)

// stepsIn returns the commands that a call has named in a refusal, in a remedy, or after "run".
func stepsIn(c *call) (all []string) {
	for line := range strings.SplitSeq(c.text, "\n") {
		isAdvice := adviceLine.MatchString(line) || c.code == verbs.Negative && line == c.lastLine()
		for _, match := range mention.FindAllStringSubmatch(line, -1) {
			isStep := (isAdvice || match[1] != "") && match[3] == ""
			if isStep && verbOf(match[2]) != "" {
				all = append(all, match[2])
			}
		}
	}
	return all
}

// triedVerbs have a dry run, or only read and may refuse.
var triedVerbs = sync.OnceValue(func() []string {
	return append(slices.DeleteFunc(writingVerbs(), func(verb string) bool { return verb == untilEnd }), "reconcile")
})

// verbOf returns the one of triedVerbs with which a step begins, or none.
func verbOf(words string) string {
	for _, verb := range triedVerbs() {
		if strings.HasPrefix(words+" ", verb+" ") {
			return verb
		}
	}
	return ""
}

const stepNote = "next step: "

// followSteps runs the dry runs of the steps that were named since its last call. No move may be
// under way.
func (s *run) followSteps() {
	for _, x := range s.steps.take() {
		if s.ctx.Err() == nil {
			s.note(fmt.Sprintf("%s%s names %s: %s", stepNote, x.by.verb, verbOf(x.words), s.follow(x)))
		}
	}
}

// follow returns what has come of a step.
func (s *run) follow(x step) (outcome string) {
	if x.by.situation != s.situation() || x.by.application != s.application() {
		return "not tried, because the service has changed since"
	}
	args, lacking := s.fillIn(x)
	if lacking != "" {
		return "not tried, because the history has no " + lacking
	}
	c := s.newCall(s.application(), verbOf(x.words), args...)
	c.isPlan, c.isStep = true, true
	s.execute(c)
	isVerdict := c.judges() && (c.isDifferent() || c.code == verbs.CannotTell)
	if c.code == 0 || isVerdict {
		return "accepted"
	}
	for _, a := range slices.Concat(acceptedRefusals, x.by.situation.refusalsOfNewStores()) {
		if c.code == verbs.Negative && strings.Contains(x.by.text, a.announced) && strings.Contains(c.text, a.cause) {
			return "refused, because " + a.why
		}
	}
	s.check(fmt.Errorf("%s has named `%s`, but %w\n%s", x.by.verb, x.words, c.err(), x.by.text))
	return "refused"
}

// operands are the placeholders of the verbs that messages may name without their argument.
var operands = map[string]string{backfillMove: "STORE", "dualrun start": "LABEL", "savepoint restore": "SAVEPOINT"}

// fillIn returns the arguments of a step, or a placeholder for which the history has no value.
func (s *run) fillIn(x step) (args []string, lacking string) {
	verb := verbOf(x.words)
	args = strings.Fields(strings.TrimPrefix(x.words, verb))
	args = slices.DeleteFunc(args, func(arg string) bool { return arg == "--"+execute })
	lacksOperand := len(args) == 0 || strings.HasPrefix(args[0], "-") && !slices.Contains(args, operands[verb])
	if operands[verb] != "" && lacksOperand && !slices.Contains(args, "--all") {
		args = slices.Insert(args, 0, operands[verb])
	}
	values := map[string]string{"LABEL": "next", "SAVEPOINT": s.newestSavepoint(x)}
	extras := x.by.situation.release.extras
	if x.by.verb == backfillMove {
		values["STORE"] = x.by.args[0]
	} else if x.by.verb == "plan" && len(extras) > 0 && extras[len(extras)-1].IsAggregate() {
		values["STORE"] = extras[len(extras)-1].Name // the deploy adds it, downstream of all others
	}
	for i, arg := range args {
		if placeholder.MatchString(arg) && values[arg] == "" {
			return nil, arg
		}
		args[i] = cmp.Or(values[arg], arg)
	}
	return args, ""
}

// newestSavepoint returns the directory of the last one that a step can use, or none. Only a
// restore takes one from before the inputs have changed, as docs/rescaling.md says.
func (s *run) newestSavepoint(x step) string {
	now, verb := s.situation(), verbOf(x.words)
	mustFollowRestore := strings.Contains(x.by.text, "with a savepoint from after the last restore")
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range slices.Backward(s.savepoints) {
		if mustFollowRestore && c.situation.replacings != now.replacings {
			continue
		}
		if c.application == s.live && (c.situation.hasInputsOf(now) || verb == "savepoint restore") {
			return c.args[0]
		}
	}
	return ""
}

// Unfollowed returns an error if most next steps were not tried. Few histories show nothing.
func (c *Coverage) Unfollowed() error {
	var all, untried int
	for note, count := range c.steps {
		all += count
		if strings.Contains(note, "not tried") {
			untried += count
		}
	}
	if all >= 50 && untried > all/2 {
		return fmt.Errorf("%d of %d next steps were not tried", untried, all)
	}
	return nil
}

// Steps says in how many histories a command has named another, and what has come of that.
func (c *Coverage) Steps() string {
	var b strings.Builder
	b.WriteString("histories in which a command has named a next step:\n")
	for _, note := range c.steps.names() {
		fmt.Fprintf(&b, "%6d %s\n", c.steps[note], note)
	}
	return b.String()
}
