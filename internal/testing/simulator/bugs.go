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
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kolkstreams/kolk/internal/testing/catalog"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
)

// The simulation Bugs deploys a wrong function and then the right one, and repairs the application
// with `backfill --all`. twin.go has the oracle.

const repairMove = "repair"

// Incident is the bug of a history, and how its repair goes.
type Incident struct {
	Bug catalog.Bug
	// HasStart is set if a savepoint comes before the bug. Retention then removes the earlier events.
	HasStart bool
	// Replays is set if the wrong build also fails for the last event, whose letter is replayed before
	// the repair.
	Replays bool
	// Compacts is set if the broker compacts the outputs of tables before the repair.
	Compacts bool
	// GivesUp runs `resume` in place of the restore. It is never drawn, and tests the oracle.
	GivesUp bool
}

func drawBugs(seed uint64) *History {
	r := rand.New(rand.NewPCG(seed, 1<<39))
	var c *catalog.Case
	var bug catalog.Bug
	for next := seed; bug.At == ""; next = r.Uint64() {
		c = catalog.Draw(next)
		if seed%3 > 0 {
			c = catalog.DrawExact(next).WithTraffic(r, pick(r, 15*time.Second, 15*time.Second, 45*time.Second))
		}
		bug = c.DrawBug(r)
	}
	h, _ := drawWithoutCommands(Bugs, c, seed)
	h.Incident = Incident{Bug: bug, HasStart: r.IntN(4) == 0, Compacts: seed%4 == 1}
	if _, _, ok := c.LastEvent(); ok && c.IsWatched() && bug.Kind != catalog.Fails {
		h.Incident.Replays = r.IntN(6) == 0
	}
	for _, kind := range []string{lostWritesMove, copyMove, sinkMove, oldOffsetsMove} { // no repair bears on them
		h.leaveOut(kind)
	}
	h.Moves = append(h.Moves[:min(len(h.Moves), r.IntN(3))], h.drawMove(r, repairMove))
	slices.SortStableFunc(h.Moves, func(a, b Move) int { return a.Burst - b.Burst })
	set := &h.Settings
	set.Backlog = min(set.Backlog, len(c.Bursts)/3)
	if r.IntN(6) > 0 { // most of a history's cost is the idle time of its workers
		set.MoreInstances, set.MoreWorkers, set.MoreBrokers, set.Standbys, set.Ragged = 0, 0, 0, 0, 0
		set.OnDisk, set.Memory, set.CommitEvery = false, 0, 0
		h.leaveOut(workersMove)
	}
	return h
}

// bugs returns the places of the wrong build's bugs.
func (h *History) bugs() []catalog.Bug {
	source, _, _ := h.Case.LastEvent()
	if h.Incident.Replays {
		return []catalog.Bug{h.Incident.Bug, {At: source, Kind: catalog.Fails}}
	}
	return []catalog.Bug{h.Incident.Bug}
}

func (h *History) hasFailingBug() bool {
	return h.Incident.Bug.Kind == catalog.Fails || h.Incident.Replays
}

// plantBug gives a build the operators of the incident.
func (h *History) plantBug(hooks *catalog.Hooks, isWrong bool) {
	hooks.Bug, hooks.IsWrong = h.Incident.Bug, isWrong
	if !h.Incident.Replays {
		return
	}
	_, last, _ := h.Case.LastEvent()
	hooks.Inspect = func(value int64) {
		if isWrong && value == last {
			panic("the bug")
		}
	}
}

// repair is the move under way.
type repair struct {
	*run
	r     *rand.Rand
	start string // the directory for --start, or none
	// recomputed is the savepoint of the last repair.
	recomputed string
}

// repairBug is the move. The first build is the wrong one, unless the incident has a start.
func (s *run) repairBug(r *rand.Rand) {
	p := &repair{run: s, r: r}
	if s.Incident.HasStart {
		p.saveAndDeployBug()
	}
	if s.Incident.Replays {
		sleep(s.isFed, time.Hour)
		s.awaitLetter()
	}
	release := s.holdProducer() // else the input would be over before the repair begins
	for i := 0; i < 60 && !s.hasCommitted() && s.sleep(time.Second); i++ {
	}
	s.sleep(upTo(r, time.Second, 5*time.Second))
	p.deploy(false)
	if s.Incident.Compacts && s.Compact != nil {
		s.check(p.compactTables())
	}
	if s.Incident.Replays {
		p.replay("before")
	}
	if r.IntN(2) == 0 {
		release()
	} else {
		defer release()
	}
	if p.repairAll() {
		s.lastly(p.followUp)
	}
}

func (p *repair) deploy(isWrong bool) {
	next := *p.release.Load()
	next.isWrong = isWrong
	p.tell("a deploy, with the bug: %v", isWrong)
	p.rollOut(p.r, &next)
}

func (p *repair) saveAndDeployBug() {
	release := p.holdProducer()
	for i := 0; i < 60 && !p.hasCommitted() && p.sleep(time.Second); i++ {
	}
	dir := filepath.Join(p.dir, "start")
	for i := 0; i < 5 && p.start == "" && p.sleep(time.Duration(i)*10*time.Second); i++ {
		if p.command(p.application(), "savepoint create", dir) == nil {
			p.start = dir
		}
	}
	p.deploy(true)
	release()
	until := p.times.bursts() + 1 + p.r.IntN(max(1, len(p.Case.Bursts)-p.times.bursts()))
	for p.times.bursts() < until && sleep(p.isFed, time.Second) {
	}
	if p.start != "" {
		p.check(p.cutBeforeStart())
	}
}

// compactTables compacts the outputs of tables, when the oracle has read them.
func (p *repair) compactTables() error {
	defer p.startUp(p.r, p.shutDown()) // a start would refuse the settings that other topics have meanwhile
	_, err := p.read(p.outputs)
	for _, l := range p.Case.Lineages() {
		if l.IsTable && l.Output != "" && err == nil {
			p.tell("the broker compacts %s", l.Output)
			err = p.Compact(l.Output)
		}
	}
	return err
}

// cutBeforeStart removes the events that the savepoint has counted, as far as the twin has read
// them.
func (p *repair) cutBeforeStart() error {
	saved, err := savepoint.Open(p.start)
	if err != nil {
		return err
	}
	read, err := p.admin.FetchOffsets(p.ctx, p.twinName())
	var firsts kadm.Offsets
	for _, topic := range p.topics(func(t catalog.Topic) bool { return t.IsStream }) {
		for n, o := range read[topic] {
			if first := min(o.At, saved.Topic(topic).Committed(n).Next); first > 0 {
				p.tell("retention removes %s/%d before offset %d", topic, n, first)
				firsts.AddOffset(topic, n, first, -1)
			}
		}
	}
	if err != nil || len(firsts) == 0 {
		return err
	}
	deleted, err := p.admin.DeleteRecords(p.ctx, firsts)
	return errors.Join(err, deleted.Error())
}

func (s *run) awaitLetter() {
	for end := time.Now().Add(recovery); time.Now().Before(end) && s.sleep(time.Second); {
		if letters, err := s.readAll([]string{lettersTopic}); !s.check(err) || len(letters) > 0 {
			return
		}
	}
}

var sentLetters = regexp.MustCompile(`Letters sent: [1-9]`)

// replay sends the letters that kolk takes to be safe.
func (p *repair) replay(when string) {
	c := p.execute(p.newCall(p.application(), "dlq replay"))
	if sentLetters.MatchString(c.text) {
		p.note(repairNote + "letters are replayed " + when + " the repair")
		p.sleep(upTo(p.r, time.Second, 20*time.Second))
	}
}

var (
	restoreLine = regexp.MustCompile(`To finish, stop all instances, and run: app savepoint restore (.*) --execute$`)
	outputLine  = regexp.MustCompile(`(?m)^Output (\S+) gets (.*)\.$`)
	// A command may come just after the deploy, or while no instance runs.
	asksToWait = regexp.MustCompile(`wait until all its tasks have committed|let the application run|may not have begun`)
)

// repairAll runs the dry run, the repair and its restore, and reports whether all have succeeded.
func (p *repair) repairAll() bool {
	args := []string{"--all", "--save", filepath.Join(p.dir, fmt.Sprint("repair", p.r.Uint32()))}
	if p.start != "" {
		args = append(args, "--start", p.start)
	}
	plan := p.persist(args, true)
	if plan.code != 0 {
		return false
	}
	for _, match := range unsentOutputs.FindAllStringSubmatch(plan.text, -1) {
		args = append(args, "--send-past", match[1])
	}
	c := p.persist(append(args, pick(p.r, "--no-save", "--no-save", "")), false)
	if c.code != 0 {
		return false
	}
	restore := restoreLine.FindStringSubmatch(c.text)
	if restore == nil {
		return p.check(fmt.Errorf("backfill --all has printed no restore:\n%s", c.text))
	}
	p.tell("%s", c.text)
	if sleep(p.isFed, 0) {
		p.note(repairNote + "input comes after the repair")
	}
	if sentRecords.MatchString(c.text) {
		p.note(repairNote + "the repair sends corrections")
	}
	p.sleep(upTo(p.r, time.Second, 20*time.Second))
	app := p.shutDown()
	p.twin.noteRepair(c)
	restoreArgs := quoted.ReplaceAllString(restore[1], "$1") // the directory of a repeated history has a # in it
	p.recomputed = strings.Fields(restoreArgs)[0]
	isRestored := p.check(p.restore(app, restoreArgs))
	p.startUp(p.r, app)
	return isRestored
}

// persist runs `backfill --all` until it succeeds, or is refused while no fault can explain that.
func (p *repair) persist(args []string, isPlan bool) *call {
	kills := 0
	if !isPlan {
		kills = pick(p.r, 0, 0, 0, 1, 1, 2)
	}
	for try := 0; ; try++ {
		c, began := p.newCall(p.application(), backfillMove, args...), time.Now()
		c.isPlan = isPlan
		if !isPlan { // the directory of a killed call is in use
			c.args = slices.Clone(args)
			c.args[2] += fmt.Sprint("-", try)
		}
		before := p.corrections()
		if try < kills {
			p.killAfter(c, "killed repair", changes, p.r.IntN(pick(p.r, 4, 12)))
		} else {
			p.execute(c)
		}
		if c.code == verbs.Negative && p.corrections() != before {
			p.check(fmt.Errorf("it has sent corrections, but %w", c.err()))
		}
		isDisturbed := len(p.Moves) > 1 && try < kills+3 && (sleep(p.isFed, 0) || p.times.wasDisturbed(began))
		switch {
		case c.code == 0 || p.ctx.Err() != nil:
			return c
		case c.code == killed:
			p.note(repairNote + "the repair is killed")
		case c.code == verbs.Negative && try < kills+3 && asksToWait.MatchString(c.cause()):
			p.note(repairNote + "the repair must wait for the instances")
			p.sleep(10 * time.Second)
		case c.code == verbs.Negative && (!isDisturbed || !strings.Contains(c.cause(), " again")):
			p.refuse(c)
			return c
		case !isDisturbed:
			p.check(fmt.Errorf("%w\n%s", c.err(), c.text))
		}
		p.sleep(upTo(p.r, time.Second, 30*time.Second))
	}
}

// refuse counts a refusal, and fails the history if the topology meets all preconditions.
func (p *repair) refuse(c *call) {
	if p.recomputed != "" {
		p.check(fmt.Errorf("the first repair has succeeded, but now %w", c.err()))
		return
	}
	p.refused(repairNote+p.sort(), c.cause())
	// With a start, what a compacted output had then is history too, and may be gone.
	lacksOutput := p.start != "" && p.Incident.Compacts && strings.Contains(c.cause(), "only the wrong function has")
	awaitsInput := strings.Contains(c.cause(), "again after newer records") && p.isAheadOfTwin()
	if p.Case.MustBeRepairable() && !lacksOutput && !awaitsInput {
		p.check(fmt.Errorf("the topology is ordered, and its results depend only on its inputs, but %w", c.err()))
	}
}

// sort names the topologies of which the report counts the refusals.
func (h *History) sort() string {
	switch {
	case h.Case.MustBeRepairable():
		return "an ordered topology that meets the preconditions"
	case h.Case.IsStrict:
		return "another ordered topology"
	}
	return "an unordered topology"
}

// restore runs the printed command, again if it is killed.
func (p *repair) restore(app, args string) error {
	if p.Incident.GivesUp {
		return p.command(app, "resume")
	}
	c := p.newCall(app, "savepoint restore", args)
	if p.r.IntN(3) == 0 {
		p.killAfter(c, "killed restore", changes, p.r.IntN(pick(p.r, 6, 20)))
	} else {
		p.execute(c)
	}
	// The sessions of killed instances, and of a killed restore, must end.
	mayFail := c.code == killed || slices.ContainsFunc(p.processes(), func(in *process) bool { return in.isKilled.Load() })
	wasKilled := c.code == killed
	if wasKilled {
		p.note(repairNote + "the restore is killed")
	}
	for i := 0; i < 3 && c.code != 0 && (mayFail || len(p.Moves) > 1) && p.sleep(20*time.Second); i++ {
		c = p.execute(p.newCall(app, "savepoint restore", args))
		if wasKilled && strings.Contains(c.cause(), "restored already") { // if it was not, the verdict fails
			p.note(repairNote + "the restore is killed after its last write")
			return nil
		}
	}
	return c.err()
}

// followUp runs when the results are right. Some commands follow, and they must stay so.
func (p *repair) followUp() error {
	p.note(repairNote + p.sort() + " is repaired")
	p.note(repairNote + "the repaired function " + string(p.Incident.Bug.Kind))
	start := ""
	if p.start != "" {
		p.note(repairNote + "the repair starts from a savepoint")
		p.start = pick(p.r, p.start, p.recomputed)
		start = "--start " + p.start
	}
	if p.r.IntN(3) == 0 {
		if err := p.reconcile(start); err != nil {
			return err
		}
	}
	repeats := p.r.IntN(5) == 0
	if repeats && p.repairAll() {
		p.note(repairNote + "a second repair follows")
	}
	if p.hasFailingBug() {
		p.replay("after")
	}
	if repeats || p.hasFailingBug() {
		return p.settle()
	}
	return nil
}

// differingLine is a row of reconcile's table: the name, the verdict, and the counts of missing and
// different rows.
var differingLine = regexp.MustCompile(
	`(?m)^(?:store|topic) (\S+) +(different|cannot tell) +\d+ +(\d+) +\d+ +(\d+) `)

// reconcile may find only the events of the wrong function, which no repair takes back, and the old
// events that the repair has put behind newer ones.
func (p *repair) reconcile(start string) error {
	c := p.newCall(p.application(), "reconcile", start, show)
	c.isStep = true // so that this function judges it
	p.execute(c)
	p.note(fmt.Sprintf("%sa later reconcile gives %d", repairNote, c.code))
	lines := differingLine.FindAllStringSubmatch(c.text, -1)
	isUnexplained := func(line []string) bool {
		name, gets := line[1], p.twin.gets[line[1]]
		isTable := func(l catalog.Lineage) bool { return l.IsTable && l.Output == name }
		isOfStream := gets != "" && !slices.ContainsFunc(p.Case.Lineages(), isTable)
		hasOnlySurplus := isOfStream && line[3] == "0" && line[4] == "0"
		endsWithPast := isOfStream && strings.HasPrefix(gets, "the past") && strings.Contains(c.text, "--table "+name)
		const reasons = `: .*(event-time order ends|timing decides which|a backfill since the savepoint)`
		isOpen := line[2] == "cannot tell" && (!p.Case.IsWatched() || regexp.MustCompile(name+reasons).MatchString(c.text))
		return !hasOnlySurplus && !endsWithPast && !isOpen && !strings.HasPrefix(gets, "nothing")
	}
	// The savepoint of the repair may be from after the last record.
	isEmpty := start != "" && strings.Contains(c.cause(), "there is nothing to compare")
	switch {
	case c.code == 0, c.code == verbs.CannotTell && (!p.Case.IsWatched() || isEmpty):
		return nil
	case (c.isDifferent() || c.code == verbs.CannotTell) && len(lines) > 0 && !slices.ContainsFunc(lines, isUnexplained):
		return nil
	}
	return fmt.Errorf("after the repair, %w\n%s", c.err(), c.text)
}

const repairNote = "repair: "

// Repairs says how the repairs have ended, with their refusals by cause.
func (c *Coverage) Repairs() string {
	var lines string
	refused := 0
	for _, note := range c.moves.names() {
		outcome, ok := strings.CutPrefix(note, repairNote)
		if !ok {
			continue
		}
		if strings.Contains(outcome, refusedFor) {
			refused += c.moves[note]
		}
		lines += fmt.Sprintf("%6d %s\n", c.moves[note], outcome)
	}
	return fmt.Sprintf("backfill --all was refused in %d of %d histories (%.1f %%); histories in which:\n%s", refused,
		c.Histories, 100*float64(refused)/float64(max(1, c.Histories)), lines)
}

// Uncorrected returns an error if few repairs had anything to correct. Few histories show nothing.
func (c *Coverage) Uncorrected() error {
	if corrected := c.moves[repairNote+"the repair sends corrections"]; c.Histories >= 50 && corrected < c.Histories/4 {
		return fmt.Errorf("only %d of %d histories had a repair that has sent corrections", corrected, c.Histories)
	}
	return nil
}

// quoted is a first argument in the quotes of a shell.
var quoted = regexp.MustCompile(`^'([^' ]+)'`)
