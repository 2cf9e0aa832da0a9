package upgrade

import (
	"flag"
	"path/filepath"
	"slices"
	"testing"

	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/internal/testing/everystate"
)

var (
	all    = flag.Bool("all", false, "run all cases")
	record = flag.String("record", "", "write the testdata of this release, and run no cases")
)

const (
	testdata   = root + "/internal/testing/everystate/testdata"
	half, end  = everystate.Half, everystate.Steps
	lastMinute = end - 3
)

func TestMain(m *testing.M) { kafka.Main(m) }

// tooOld is the last release with which main shares no group.
const tooOld = "598abfd"

// oldestMember is the oldest release with which main shares a group. Only the latest is promised.
const oldestMember = "0fb7daf8"

// firstOrdered is the oldest release that can share a group with Ordered.
const firstOrdered = "c69c8e81"

// upgradeCase is a way from a release to main. body gets the binaries of both.
type upgradeCase struct {
	release, name string
	scope         everystate.Scope
	atLeastOnce   bool
	body          func(r *run, old, main string)
}

// shortForm names the cases that run without -all. Another release in it would cost another build.
var shortForm = []string{
	everystate.Latest + "_one-group_exactly-once",
	everystate.Latest + "_rollback-at-cursor_exactly-once",
}

// Every case must have the output of an uninterrupted run.
func TestUpgrade(t *testing.T) {
	if *record != "" {
		recordRelease(t, *record)
		return
	}
	main := buildMain(t)
	chosen := 0
	for _, c := range slices.Concat(casesWithAStop(), rollingCases()) {
		name := c.release + "_" + c.name + map[bool]string{false: "_exactly-once", true: "_at-least-once"}[c.atLeastOnce]
		if *all || slices.Contains(shortForm, name) {
			chosen++
			t.Run(name, func(t *testing.T) { c.run(t, main) })
		}
	}
	if chosen < len(shortForm) {
		t.Errorf("only %d of the cases %q exist", chosen, shortForm)
	}
	if *all {
		t.Run(everystate.Latest+"_large-stores", func(t *testing.T) {
			largeStores(t, buildRelease(t, everystate.Latest), main)
		})
		t.Run(beforeOrdered+"_ordered", func(t *testing.T) { switchOrdered(t, buildRelease(t, beforeOrdered), main) })
		t.Run("0fb7daf8_recommended-forms", runRecommendedForms)
	}
}

func (c upgradeCase) run(t *testing.T, main string) {
	// Builds come before t.Parallel: each is made once, and counts for no case's timeout.
	old := main
	if c.release != everystate.Main {
		old = buildRelease(t, c.release)
	}
	if c.release == tooOld { // some of its cases pass through the next release
		buildRelease(t, "0fb7daf8")
	}
	t.Parallel()
	r := newRun(t, kafka.Shared(t).Name(t), c.scope, c.atLeastOnce)
	hasRegistry := c.release != everystate.Releases[0] && c.scope.HasBase()
	if hasRegistry {
		r.useRegistry(c.release)
	}
	c.body(r, old, main)
	got := r.Output()
	if hasRegistry {
		got = r.checkFormats(got)
	}
	r.compare(got)
}

func casesWithAStop() []upgradeCase {
	alone := func(r *run, binary, _ string) { r.steps(binary, r.t.TempDir(), 0, end) }
	cases := []upgradeCase{{everystate.Main, "uninterrupted", everystate.Both, false, alone}}
	for _, release := range everystate.Releases {
		scope := everystate.ScopeOf(release)
		cases = append(cases, upgradeCase{release, "uninterrupted", scope, false, alone})
		for _, atLeastOnce := range []bool{false, true} {
			for _, ending := range []string{"stop", "kill"} {
				for _, disk := range []string{"disk", "no-disk"} {
					cases = append(cases, upgradeCase{release, ending + "_" + disk, scope, atLeastOnce,
						func(r *run, old, main string) { r.replace(old, main, ending == "kill", disk == "disk") }})
				}
			}
		}
	}
	return cases
}

func rollingCases() []upgradeCase {
	latest, both := everystate.Latest, everystate.Both
	cases := []upgradeCase{
		{latest, "one-group-with-tables", everystate.TablesOnly, false, (*run).oneGroup},
		{latest, "rollback-with-tables", everystate.TablesOnly, false, (*run).rollBack},
		{latest, "one-group-with-Ordered", everystate.TradesOnly, false, (*run).oneGroup},
		{latest, "rollback-with-Ordered", everystate.TradesOnly, false, (*run).rollBack},
		{latest, "deploy-at-cursor", everystate.TradesOnly, false, func(r *run, old, main string) {
			r.handOverTrades(everystate.AtCursor, old, main)
		}},
		{oldestMember, "one-group", both, false, (*run).oneGroup},
		{oldestMember, "rollback", both, false, (*run).rollBack},
		{firstOrdered, "one-group", both, false, (*run).oneGroup},
		{firstOrdered, "rollback", both, false, (*run).rollBack},
		{firstOrdered, "one-group-with-Ordered", everystate.TradesOnly, false, (*run).oneGroup},
		{firstOrdered, "rollback-with-Ordered", everystate.TradesOnly, false, (*run).rollBack},
		{tooOld, "rolling-through-0fb7daf8", both, false, func(r *run, old, main string) {
			r.rollThrough(old, buildRelease(r.t, "0fb7daf8"), main)
		}},
		// Only after 598abfd does main write remark 11, which 0fb7daf8 must skip.
		{tooOld, "stop-and-rollback-to-0fb7daf8", both, false, func(r *run, old, main string) {
			dir := r.firstHalf(old, false)
			r.steps(main, dir, half, lastMinute).keptLocalStores()
			r.steps(buildRelease(r.t, "0fb7daf8"), dir, lastMinute, end).keptLocalStores()
		}},
		{tooOld, "too-old", both, false, (*run).besideTooOld},
	}
	for _, atLeastOnce := range []bool{false, true} {
		cases = append(cases, []upgradeCase{
			{latest, "one-group", both, atLeastOnce, (*run).oneGroup},
			{latest, "leads", both, atLeastOnce, func(r *run, old, main string) { r.ledBy(old, main, main) }},
			{latest, "follows", both, atLeastOnce, func(r *run, old, main string) { r.ledBy(main, old, main) }},
			{latest, "rollback", both, atLeastOnce, (*run).rollBack},
		}...)
	}
	for _, m := range everystate.Moments {
		if m.Kind != everystate.Stopped {
			cases = append(cases, upgradeCase{latest, "rollback-at-" + m.Name, everystate.ExtensionOnly, false,
				func(r *run, old, main string) { r.rollBackAt(m, old, main) }})
		}
	}
	for _, moment := range everystate.TradeMoments {
		if moment != everystate.Sorted {
			cases = append(cases, upgradeCase{latest, "rollback-at-" + moment, everystate.TradesOnly, false,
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

// replace ends a release after the first half of the input, and gives main the rest.
func (r *run) replace(old, main string, kill, keepsDisk bool) {
	dir := r.firstHalf(old, kill)
	if !keepsDisk {
		dir = r.t.TempDir()
	}
	in := r.steps(main, dir, half, lastMinute)
	if buildOf(old) != everystate.Releases[0] { // no later release uses the local stores of the first
		in.keptLocalStores()
	}
	r.steps(main, dir, lastMinute, end).keptLocalStores()
}

// firstHalf gives a build the first half of the input, and returns its state directory.
func (r *run) firstHalf(binary string, kill bool) string {
	dir := r.t.TempDir()
	switch {
	case !kill:
		r.steps(binary, dir, 0, half)
	case r.atLeastOnce: // a kill before the commit would rightly repeat results
		in := r.start(binary, dir, static)
		r.Process(0, half)
		r.AwaitHalf()
		r.Settle()
		in.kill()
	default:
		in := r.start(binary, dir, static, "-hang-at", everystate.KillAt)
		r.Process(0, half-1)
		r.Send(half - 1)
		r.await("the instance to hang", func() bool { return in.said("hangs\n") })
		in.kill()
	}
	return dir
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

// rollThrough makes two rolling deploys. Each pair of builds shares some steps.
func (r *run) rollThrough(old, between, main string) {
	first := r.start(old, r.t.TempDir())
	r.Process(0, 2)
	second := r.start(between, r.t.TempDir())
	r.Process(2, half)
	first.stop()
	third := r.start(main, r.t.TempDir())
	r.Process(half, lastMinute)
	second.stop()
	r.Process(lastMinute, end)
	r.Output() // waits for the last results
	third.stop()
}

// besideTooOld starts main beside a release with which it must not share tasks. The release must
// keep them all, and main must take them without a restart once the release has stopped.
func (r *run) besideTooOld(old, main string) {
	first := r.start(old, r.t.TempDir())
	r.Process(0, 2)
	dir := r.t.TempDir()
	second := r.launch(main, dir)
	r.watch(second)
	r.await("the notice of main", func() bool { return second.said("this instance takes no tasks: member") })
	r.Process(2, half)
	for step := range half { // the results must be those of the release alone
		r.builds[step] = []string{buildOf(old)}
	}
	openedStores := func() bool {
		stores, err := filepath.Glob(filepath.Join(dir, r.App, "tasks/*/STATE"))
		must(r.t, err)
		return len(stores) > 0
	}
	if second.said("running tasks:") || openedStores() {
		r.t.Error("main has opened tasks beside the release")
	}
	first.stop()
	r.await("main to run tasks", func() bool { return second.said("running tasks:") && openedStores() })
	r.Process(half, end)
	r.Output() // waits for the last results
	second.stop()
}

// ledBy lets two builds join and leave a group that a third one leads. Builds that can do so keep
// standbys and drain.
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
