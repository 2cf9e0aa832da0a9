package upgrade

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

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

// Every case must have the output of an uninterrupted run.
func TestUpgrade(t *testing.T) {
	if *record != "" {
		recordRelease(t, *record)
		return
	}
	main := buildMain(t)
	try := func(name string, scope everystate.Scope, atLeastOnce, inShortForm bool, body func(*run)) {
		if !*all && (!inShortForm || atLeastOnce) {
			return
		}
		t.Run(name+map[bool]string{false: "_exactly-once", true: "_at-least-once"}[atLeastOnce], func(t *testing.T) {
			t.Parallel()
			r := newRun(t, kafka.Shared(t).Name(t), scope, atLeastOnce)
			hasRegistry := !strings.HasPrefix(name, everystate.Releases[0]) && scope != everystate.ExtensionOnly
			if hasRegistry {
				r.useRegistry()
			}
			body(r)
			got := r.Output()
			if hasRegistry {
				got = r.checkFormats(got)
			}
			if diff := cmp.Diff(r.expected(main, got), got); diff != "" {
				t.Errorf("the output differs (-uninterrupted +got):\n%s", diff)
			}
		})
	}
	try("main_uninterrupted", everystate.Both, false, false, func(r *run) { r.steps(main, r.t.TempDir(), 0, end) })
	for i, release := range everystate.Releases {
		isFirst := i == 0 // no later release uses its local stores
		isLatest := i == len(everystate.Releases)-1
		if !*all && !isFirst && !isLatest {
			continue // the short form has no case for it, and a build takes a minute
		}
		old, scope := buildRelease(t, release), everystate.ScopeOf(release)
		try(release+"_uninterrupted", scope, false, false, func(r *run) { r.steps(old, r.t.TempDir(), 0, end) })
		if isLatest && *all {
			t.Run(release+"_large-stores", func(t *testing.T) { largeStores(t, old, main) })
		}
		for _, atLeastOnce := range []bool{false, true} {
			for _, ending := range []string{"stop", "kill"} {
				for _, disk := range []string{"disk", "no-disk"} {
					name := fmt.Sprint(release, "_", ending, "_", disk)
					try(name, scope, atLeastOnce, isFirst && ending == "kill" && disk == "disk", func(r *run) {
						dir := r.firstHalf(old, ending == "kill", atLeastOnce)
						if disk == "no-disk" {
							dir = r.t.TempDir()
						}
						if in := r.steps(main, dir, half, lastMinute); !isFirst {
							in.keptLocalStores()
						}
						r.steps(main, dir, lastMinute, end).keptLocalStores()
					})
				}
			}
			if isLatest {
				try(release+"_one-group", scope, atLeastOnce, true, func(r *run) { r.oneGroup(old, main) })
				try(release+"_leads", scope, atLeastOnce, false, func(r *run) { r.ledBy(old, main, main) })
				try(release+"_follows", scope, atLeastOnce, false, func(r *run) { r.ledBy(main, old, main) })
				try(release+"_rollback", scope, atLeastOnce, true, func(r *run) { r.rollBack(old, main) })
			}
		}
		for _, m := range everystate.Moments {
			if isLatest && m.Kind != everystate.Stopped {
				try(release+"_rollback-at-"+m.Name, everystate.ExtensionOnly, false, false,
					func(r *run) { r.rollBackAt(m, old, main) })
			}
		}
	}
}

// expected returns the output that a run must have. If two builds share a step, each of its
// corrections depends on the owner of a task.
func (r *run) expected(main string, got []string) []string {
	want := r.Uninterrupted(testdata)
	count := func(lines []string, line string) int {
		return len(slices.DeleteFunc(slices.Clone(lines), func(l string) bool { return l != line }))
	}
	for _, c := range r.Corrections(testdata) {
		builds := r.builds[c.Step]
		if slices.Equal(builds, []string{main}) || len(builds) > 1 && count(got, c.Line) != count(want, c.Line) {
			want = c.Apply(want)
		}
	}
	return want
}

// firstHalf gives a build the first half of the input, and returns its state directory.
func (r *run) firstHalf(binary string, kill, atLeastOnce bool) string {
	dir := r.t.TempDir()
	switch {
	case !kill:
		r.steps(binary, dir, 0, half)
	case atLeastOnce: // a kill before the commit would rightly repeat results
		in := r.start(binary, dir, static)
		r.Process(0, half)
		r.AwaitHalf()
		r.Settle()
		in.kill()
	default:
		in := r.start(binary, dir, static, "-hang-at", everystate.KillAt)
		r.Process(0, half-1)
		r.Send(half - 1)
		r.Until("the instance hangs", func() bool { return in.said("hangs\n") })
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
