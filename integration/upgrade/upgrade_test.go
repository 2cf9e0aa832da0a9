package upgrade

import (
	"flag"
	"slices"
	"testing"

	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/internal/testing/everystate"
)

var (
	all    = flag.Bool("all", false, "run all cases")
	record = flag.Bool("record", false, "write the recordings of the latest release, and run no cases")
)

const (
	testdata   = root + "/internal/testing/everystate/testdata"
	half, end  = everystate.Half, everystate.Steps
	lastMinute = end - 3
)

func TestMain(m *testing.M) { kafka.Main(m) }

// upgradeCase is a way between the latest release and main. body gets the binaries of both.
type upgradeCase struct {
	name        string
	scope       everystate.Scope
	atLeastOnce bool
	body        func(r *run, old, main string)
}

// shortForm names the cases that run without -all.
var shortForm = []string{"one-group_exactly-once", "rollback-at-cursor_exactly-once"}

// Every case must have the output of an uninterrupted run.
func TestUpgrade(t *testing.T) {
	old := buildRelease(t)
	if *record {
		recordRelease(t, old)
		return
	}
	main := buildMain(t)
	chosen := 0
	for _, c := range slices.Concat(casesWithAStop(), rollingCases()) {
		name := c.name + map[bool]string{false: "_exactly-once", true: "_at-least-once"}[c.atLeastOnce]
		if *all || slices.Contains(shortForm, name) {
			chosen++
			t.Run(name, func(t *testing.T) { c.run(t, old, main) })
		}
	}
	if chosen < len(shortForm) {
		t.Errorf("only %d of the cases %q exist", chosen, shortForm)
	}
	if *all {
		t.Run("large-stores", func(t *testing.T) { largeStores(t, old, main) })
		t.Run("switch-to-Ordered", func(t *testing.T) { switchOrdered(t, old, main) })
	}
}

func (c upgradeCase) run(t *testing.T, old, main string) {
	t.Parallel()
	r := newRun(t, kafka.Shared(t).Name(t), c.scope, c.atLeastOnce)
	if c.scope.HasBase() {
		r.useRegistry()
	}
	c.body(r, old, main)
	got := r.Output()
	if c.scope.HasBase() {
		got = r.checkFormats(got)
	}
	r.compare(got)
}

func casesWithAStop() []upgradeCase {
	both := everystate.Both
	cases := []upgradeCase{
		{"main-alone", both, false, func(r *run, _, main string) { r.steps(main, r.t.TempDir(), 0, end) }},
		{"release-alone", both, false, func(r *run, old, _ string) { r.steps(old, r.t.TempDir(), 0, end) }},
	}
	for _, atLeastOnce := range []bool{false, true} {
		for _, ending := range []string{"stop", "kill"} {
			for _, disk := range []string{"disk", "no-disk"} {
				cases = append(cases, upgradeCase{ending + "_" + disk, both, atLeastOnce,
					func(r *run, old, main string) { r.replace(old, main, ending == "kill", disk == "disk") }})
			}
		}
	}
	return cases
}

func rollingCases() []upgradeCase {
	both := everystate.Both
	cases := []upgradeCase{
		{"one-group-with-tables", everystate.TablesOnly, false, (*run).oneGroup},
		{"rollback-with-tables", everystate.TablesOnly, false, (*run).rollBack},
		{"second-upgrade-with-tables", everystate.TablesOnly, false, (*run).upgradeAgain},
		// The release's Ordered gives windows another grace period, so it shares no tasks with main.
		{"one-group-with-NewStrict", everystate.TradesOnly, false, func(r *run, old, main string) {
			r.parts = append(r.parts, "--strict")
			r.oneGroup(old, main)
		}},
		{"rollback-with-Ordered", everystate.TradesOnly, false, (*run).rollBack},
		{"deploy-at-cursor", everystate.TradesOnly, false, func(r *run, old, main string) {
			r.handOverTrades(everystate.AtCursor, old, main)
		}},
	}
	for _, atLeastOnce := range []bool{false, true} {
		cases = append(cases, []upgradeCase{
			{"one-group", both, atLeastOnce, (*run).oneGroup},
			{"leads", both, atLeastOnce, func(r *run, old, main string) { r.ledBy(old, main, main) }},
			{"follows", both, atLeastOnce, func(r *run, old, main string) { r.ledBy(main, old, main) }},
			{"rollback", both, atLeastOnce, (*run).rollBack},
			{"second-upgrade", both, atLeastOnce, (*run).upgradeAgain},
		}...)
	}
	for _, m := range everystate.Moments {
		if m.Kind != everystate.Stopped {
			cases = append(cases, upgradeCase{"rollback-at-" + m.Name, everystate.ExtensionOnly, false,
				func(r *run, old, main string) { r.rollBackAt(m, old, main) }})
		}
	}
	for _, moment := range everystate.TradeMoments {
		if moment != everystate.Sorted {
			cases = append(cases, upgradeCase{"rollback-at-" + moment, everystate.TradesOnly, false,
				func(r *run, old, main string) { r.handOverTrades(moment, main, old) }})
		}
	}
	return cases
}

func (r *run) compare(got []string) {
	if r.repeats() == repeatedRecords {
		r.t.Log("a commit has failed, so aggregates downstream of repartition topics may count records twice")
	}
	if diff := r.repeats().diff(r.expected(got), got); diff != "" {
		r.t.Errorf("the output differs (-uninterrupted +got):\n%s", diff)
	}
}

// expected returns the output that a run must have. If builds with and without a correction share a
// step, the correction depends on the owner of a task.
func (r *run) expected(got []string) []string {
	want := r.Uninterrupted(testdata)
	count := func(lines []string, line string) int {
		return len(slices.DeleteFunc(slices.Clone(lines), func(l string) bool { return l != line }))
	}
	for _, c := range r.Corrections(testdata) {
		corrected := 0
		for _, build := range r.builds[c.Step] {
			if everystate.IsBefore(c.Release, build) {
				corrected++
			}
		}
		isSeen := corrected > 0 && count(got, c.Line) != count(want, c.Line)
		if corrected == len(r.builds[c.Step]) || isSeen {
			want = c.Apply(want)
		}
	}
	return want
}

// replace ends the release after the first half of the input, and gives main the rest.
func (r *run) replace(old, main string, kill, keepsDisk bool) {
	dir := r.t.TempDir()
	if kill {
		r.untilKill(old, dir).kill()
	} else {
		r.steps(old, dir, 0, half)
	}
	if !keepsDisk {
		dir = r.t.TempDir()
	}
	r.steps(main, dir, half, lastMinute).keptLocalStores()
	r.steps(main, dir, lastMinute, end).keptLocalStores()
}

// untilKill gives a build the first half of the input. Under exactly-once, it then hangs in a
// transaction. Under at-least-once it has committed, since a kill before that would repeat results.
func (r *run) untilKill(binary, dir string) *instance {
	if r.atLeastOnce {
		in := r.start(binary, dir, static)
		r.Process(0, half)
		r.AwaitHalf()
		r.Settle()
		return in
	}
	in := r.start(binary, dir, static, "-hang-at", everystate.KillAt)
	r.Process(0, half-1)
	r.Send(half - 1)
	r.await("the instance to hang", func() bool { return in.said("hangs\n") })
	return in
}

// oneGroup moves tasks in both directions, and lets each build lead the group.
func (r *run) oneGroup(old, main string) {
	first := r.start(old, r.t.TempDir())
	r.Process(0, 2)
	second := r.start(main, r.t.TempDir())
	r.Process(2, half)
	first.stop()
	r.Process(half, lastMinute)
	third := r.start(old, r.t.TempDir())
	r.Process(lastMinute, end)
	r.Output() // waits for the last results
	third.stop()
	second.stop()
}

// ledBy lets two builds join and leave a group that a third one leads.
func (r *run) ledBy(leader string, others ...string) {
	first := r.start(leader, r.t.TempDir())
	r.Process(0, 2)
	second, third := r.start(others[0], r.t.TempDir()), r.start(others[1], r.t.TempDir())
	r.Process(2, half)
	third.stop()
	r.Process(half, lastMinute)
	second.stop()
	r.Process(lastMinute, end)
	r.Output() // waits for the last results
	if plan := "INFO assigned tasks"; second.said(plan) || third.said(plan) || !first.said(plan) {
		r.t.Error("the first instance was not the only leader")
	}
	first.stop()
}

func (r *run) rollBack(old, main string) {
	dir := r.t.TempDir()
	r.steps(old, dir, 0, 2)
	r.steps(main, dir, 2, lastMinute).keptLocalStores()
	r.steps(old, dir, lastMinute, end).keptLocalStores()
}

// upgradeAgain lets main find the stores that the release has left behind after a rollback.
func (r *run) upgradeAgain(old, main string) {
	dir := r.t.TempDir()
	r.steps(old, dir, 0, 2)
	r.steps(main, dir, 2, half).keptLocalStores()
	r.steps(old, dir, half, lastMinute).keptLocalStores()
	r.steps(main, dir, lastMinute, end)
}

// rollBackAt lets the release go on from a moment at which main has left the extension.
func (r *run) rollBackAt(m everystate.Moment, old, main string) {
	dir := r.t.TempDir()
	r.reach(m, main, dir).leave(m)
	if m.Kind == everystate.Paused {
		r.call(old, "resume")
	}
	r.steps(old, dir, m.Step+1, end).keptLocalStores()
}

func (in *instance) keptLocalStores() {
	in.t.Helper()
	if in.said("; it is read from ") {
		in.t.Error("a local store was wiped")
	}
}
