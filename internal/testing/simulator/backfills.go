//go:build scenarios

package simulator

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/testing/catalog"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
)

// backfillMove is also the name of the verb.
const backfillMove = "backfill"

// The checks that follow a backfill which has succeeded.
const (
	filledNew   = "backfill of a new store, compared with a batch,"
	filledRight = "backfill of a right store"
)

// The rows of the move in Coverage.Shapes.
const (
	moveRuns   = "the move backfill runs"
	moveJudged = "the move backfill succeeds, and is judged"
)

// The refusals that the manual lists.
var (
	lastingRefusal = regexp.MustCompile(`rebuild all state with|backfill --all|savepoint restore --replace|` +
		`backfill the stores downstream|--allow-missing-history|after the last rescaling`)
	// Until the verdict, the simulator keeps all input. So these gaps are none.
	harmlessGaps    = regexp.MustCompile(`^((a restore or a dual run has set|compaction may have)[^;]*; )+right values`)
	needsRecords    = regexp.MustCompile(`another event time`)
	upstreamDiffers = regexp.MustCompile(`store "(.+)" upstream has other rows`)
	// Its next step is that of a lasting refusal. But it needs a reason why the results may differ.
	processorDiffers = regexp.MustCompile(`of processor ".+" has other rows`)
)

var sentRecords = regexp.MustCompile(`Records sent to (\S+): [1-9]`)

// drawBackfill adds the move. With an edit it fills a new store, and otherwise one of the case.
func (h *History) drawBackfill(r *rand.Rand) {
	m := h.drawMove(r, backfillMove)
	m.Burst = max(m.Burst, r.IntN(len(h.Case.Bursts))) // so there is a past
	if r.IntN(2) == 0 || len(h.repeatableStores()) == 0 {
		x := h.Case.DrawBackfilled(r, h.extras())
		if x.IsAggregate() {
			m.Edit = Edit{Extra: x, Adds: true}
		}
	}
	h.Moves = append(h.Moves, m)
}

// stores returns those that the case has without extras.
func (h *History) stores() (names []string) {
	top, err := h.Case.Build(catalog.Hooks{})
	if err != nil {
		return nil // the first start reports it
	}
	for _, d := range graph.GraphOf(top).Stores() {
		names = append(names, d.Name)
	}
	return names
}

// repeatableStores returns those of the case whose backfill must change no result.
func (h *History) repeatableStores() []string {
	nodes := h.Case.Repeatable()
	return slices.DeleteFunc(h.stores(), func(name string) bool { return !slices.Contains(nodes, name) })
}

// backfill is a move under way.
type backfill struct {
	*run
	edit       Edit
	deployedAt time.Time
	args       []string
	last       *call
	// metTraffic is set if input still came when a call succeeded.
	metTraffic bool
}

func (s *run) backfill(r *rand.Rand, e Edit) {
	release := s.holdProducer() // else the input would be over before the command begins
	b := &backfill{run: s, edit: e}
	hasStore := b.prepare(r)
	if r.IntN(2) == 0 {
		release()
	} else {
		defer release()
	}
	if !hasStore {
		return
	}
	s.noteShapes(moveRuns, b.args[0], sleep(s.isFed, 0))
	if r.IntN(8) == 0 {
		defer s.startUp(r, s.shutDown())
	}
	if r.IntN(2) == 0 {
		b.last = b.interrupt(r)
	} else {
		b.last = s.risk(r, s.application(), backfillMove, b.args...)
	}
	if sleep(b.last.ended, 0) { // it is killed or cut off, and may return as a zombie
		s.sleep(upTo(r, time.Second, 30*time.Second))
		b.again()
	} else {
		b.review()
	}
	for i := 0; i < 2 && b.isPending() && s.sleep(15*time.Second); i++ {
		b.again()
	}
	s.lastly(b.judge)
}

// prepare deploys or chooses the store, and reports whether there is one.
func (b *backfill) prepare(r *rand.Rand) bool {
	for i := 0; i < 60 && !b.hasCommitted() && b.sleep(time.Second); i++ {
	}
	if b.wasReset.Load() {
		b.awaitReprocessing()
	}
	x := b.edit.Extra
	stores := []string{x.Name}
	if b.edit.Adds {
		b.addExtra(r, x)
		b.deployedAt = time.Now()
		b.sleep(upTo(r, 3*time.Second, 20*time.Second))
	} else {
		stores = b.repeatableStores()
	}
	if len(stores) == 0 {
		return false
	}
	b.args = []string{b.pickStore(r, stores), pick(r, "--no-save", "--save "+filepath.Join(b.dir, backfillMove))}
	if x.SendsFinals() {
		b.args = append(b.args, "--send-past", x.Output())
	}
	return true
}

// awaitReprocessing waits until the application has caught up after a reset. Until then, the
// outputs have later rows of the first run. A backfill rightly replaces those, and the oracle would
// take its records for results of the application.
func (b *backfill) awaitReprocessing() {
	before := int64(-1)
	for end := time.Now().Add(recovery); time.Now().Before(end) && b.sleep(staysRight); {
		records, isCaughtUp := b.progress()
		if isCaughtUp && records == before {
			return
		}
		before = records
	}
}

// interrupt is like risk, but aims at the command's transaction. There, a response is lost, and
// the command is killed or cut off, or a fault hits the instances.
func (b *backfill) interrupt(r *rand.Rand) *call {
	c, isGivenUp := b.newCall(b.application(), backfillMove, b.args...), make(chan struct{})
	c.dial = b.net.dialer(c.name)
	mishap := pick(r, "killed", "cut off", "beside a fault")
	beside := Move{Kind: pick(r, "kill", "kill", "drain", "join", "cut"), Seed: r.Uint64()}
	down, name := upTo(r, 3*time.Second, 40*time.Second), "backfill "+mishap+" in its transaction"
	hit := fault{name: name, host: c.name, keys: changes, spares: r.IntN(4), times: 1, isLost: true, then: func() {
		b.tell("%s: %s", c.name, name)
		switch mishap {
		case "killed":
			c.isKilled.Store(true)
			b.net.add(time.Hour, fault{name: name, host: c.name, isDown: true})
			c.cancel()
		case "cut off":
			b.net.add(down, fault{name: name, host: c.name, isDown: true})
			close(isGivenUp)
		default:
			b.begin(beside)
		}
	}}
	b.net.add(time.Hour, fault{name: "lost response", host: c.name, keys: []kmsg.Key{kmsg.AddOffsetsToTxn}, times: 1,
		isLost: true, then: func() { b.net.add(time.Hour, hit) }})
	b.moving.Go(func() { b.execute(c) })
	select {
	case <-c.ended:
	case <-isGivenUp:
	}
	return c
}

// again runs the command where no fault reaches it.
func (b *backfill) again() {
	b.last = b.execute(b.newCall(b.application(), backfillMove, b.args...))
	b.review()
}

// review counts the refusal of the last call, or checks that it has left the case's outputs alone.
func (b *backfill) review() {
	if b.last.code == verbs.Negative {
		b.refused(backfillMove, b.cause())
	}
	b.metTraffic = b.metTraffic || b.last.code == 0 && sleep(b.isFed, 0)
	if !b.wasReset.Load() { // else the outputs also have the results of the first run
		b.check(b.checkUnsent(b.last))
	}
	if arg := b.remedy(); arg != "" && !slices.Contains(b.args, arg) {
		b.args = append(slices.Clone(b.args), arg)
		b.again()
	}
}

// checkUnsent finds a backfill which says that it has sent records to an output of the case.
func (s *run) checkUnsent(c *call) error {
	for _, match := range sentRecords.FindAllStringSubmatch(c.text, -1) {
		if slices.Contains(s.topics(isOutput), match[1]) {
			return fmt.Errorf("backfill has changed right results in %s:\n%s", match[1], c.text)
		}
	}
	return nil
}

// remedy returns the argument that a refusal asks for, if the results must be right with it.
func (b *backfill) remedy() string {
	if harmlessGaps.MatchString(b.cause()) {
		return allowMissing
	}
	store := b.newStoreUpstream()
	node, _, _ := strings.Cut(store, "-")
	if !slices.Contains(b.Case.Repeatable(), node) {
		return ""
	}
	return store
}

// newStoreUpstream returns the store that the last call has found to differ, if the case lacks it.
// An aggregate of rows may give a table upstream a store, which then starts empty too.
func (b *backfill) newStoreUpstream() string {
	match := upstreamDiffers.FindStringSubmatch(b.cause())
	if match == nil || slices.Contains(b.stores(), match[1]) {
		return ""
	}
	return match[1]
}

func (b *backfill) cause() string { return b.last.cause() }

// isPending reports whether another call may succeed where the last one has not.
func (b *backfill) isPending() bool {
	isRefusedForGood := b.last.code == verbs.Negative && lastingRefusal.MatchString(b.cause())
	return b.last.code != 0 && !isRefusedForGood
}

// judge runs when all moves are over. No fault then explains a failure of the command.
func (b *backfill) judge() error {
	if b.isPending() {
		b.again()
		b.sleep(b.settlingTime())
	}
	_, err := b.read(b.outputs)
	if err != nil {
		return err
	}
	x := b.edit.Extra
	isRepeatable := !b.edit.Adds || b.Case.IsRepeatable(x, b.observed())
	mayDiffer := !isRepeatable || b.newStoreUpstream() != ""
	switch {
	case processorDiffers.MatchString(b.cause()) && isRepeatable && !b.wasReset.Load() && !b.wasCutOver.Load():
		return fmt.Errorf("no result depends on order, but %w", b.last.err())
	case !b.isPending():
	case needsRecords.MatchString(b.cause()), upstreamDiffers.MatchString(b.cause()) && mayDiffer:
		b.refused(backfillMove, "also at the end, "+b.cause())
	default:
		return fmt.Errorf("after all faults, %w", b.last.err())
	}
	isFilled := b.last.code == 0
	switch {
	case !b.edit.Adds && isFilled:
		b.reached(filledRight)
		b.noteShapes(moveJudged, b.args[0], b.metTraffic)
	case !b.edit.Adds, !isRepeatable, b.wasReset.Load(), b.wasCutOver.Load():
	case isFilled:
		return b.judgeFilled(x)
	case !x.NeedsBackfill():
		return b.judgeExtra(b.edit, b.deployedAt)
	}
	return nil
}

// judgeFilled demands the results and the store of an application that has always had an extra.
func (b *backfill) judgeFilled(x catalog.Extra) error {
	b.reached(filledNew)
	b.noteShapes(moveJudged, x.Name, b.metTraffic)
	b.note(fmt.Sprint("backfill of ", x.Kind))
	// The output does not show rows that no later record has updated. execute judges the verdict.
	b.execute(b.newCall(b.application(), "reconcile", "--store", x.Name, show))
	return b.checkFilled(x, b.last)
}

// checkFilled judges the output of an extra that a call has backfilled.
func (s *run) checkFilled(x catalog.Extra, c *call) error {
	if !x.NeedsBackfill() {
		return s.judgeExtra(Edit{Extra: x, Adds: true}, time.Time{})
	}
	results, err := s.readAll([]string{x.Output()})
	if err != nil {
		return err
	}
	o := s.observed()
	o.Drops = o.Drops[c.earlierDrops:]
	return s.Case.CheckBackfilled(x, plain(results), o)
}

// Unfilled returns an error if too few backfills have succeeded and were judged. A single history
// allows a refusal, so a command that refuses too much would pass.
func (c *Coverage) Unfilled() error {
	all, judged := c.moves[backfillMove], c.worked[filledNew]+c.worked[filledRight]
	if all >= 20 && judged < all/4 {
		return fmt.Errorf("only %d of %d backfills have succeeded and were judged", judged, all)
	}
	return nil
}
