//go:build scenarios

package backfills

import (
	"context"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

var repairCommand = regexp.MustCompile("`(?:app )?((?:backfill|dualrun|savepoint) [^`]+)`")

// stepOf runs a command, and returns the first repair that it recommends for a subject.
func (w *world) stepOf(line, subject string) string {
	w.T.Helper()
	_, text := w.command(w.T.Context(), line)
	_, rest, _ := strings.Cut(text, subject)
	found := repairCommand.FindStringSubmatch(rest)
	if found == nil {
		w.T.Fatalf("%s recommends nothing for %q: %s", line, subject, text)
	}
	return found[1]
}

// accepts runs the dry run of a recommended command.
func (w *world) accepts(step, savepoint string) {
	w.T.Helper()
	if strings.HasPrefix(step, "savepoint restore") {
		w.stop()
	}
	w.exits(0, strings.NewReplacer("SAVEPOINT", savepoint, "LABEL", "v2").Replace(step))
}

func TestRecommendedRepairIsAccepted(t *testing.T) {
	const all, dualRun = "backfill --all", "dualrun start LABEL --from earliest"
	afterProcessor := func(b build) {
		ended := trips(b.Stream(usage), processor.StreamTime, 22*time.Minute)
		if !b.isOld {
			ended.GroupByKey().Windowed(hourly).Count("s")
		}
	}
	beforeProcessor := added(func(_ build, in topology.Stream[string, int64]) {
		differences(in.GroupByKey().Count("s", few).Stream(), pending)
	})
	// A recomputation would miss the expiry of some rows.
	expiresAfterProcessor := added(func(b build, in topology.Stream[string, int64]) {
		operators["TTL"](b, differences(in, pending))
	})
	distinctAfterProcessor := added(func(_ build, in topology.Stream[string, int64]) {
		differences(in, pending).GroupByKey().CountDistinct("s", store.TTL(time.Hour), func(n int64) int64 { return n })
	})
	readAgain := func(b build) {
		added(operators["count"])(b)
		b.Stream(output[string, int64](b, ".table")).GroupByKey().Count("updates", few)
	}
	afterCall := added(func(_ build, in topology.Stream[string, int64]) {
		call := func(_ context.Context, _ string, n int64) (int64, error) { return n, nil }
		in.LookUpAsync("x", topology.Calls{AtOnce: 1, Timeout: time.Second}, call).GroupByKey().Count("s", few)
	})
	nothing := func(*world) {}
	cut := func(w *world) { w.expire(2, 2) }
	for _, c := range []struct {
		name string
		job  job
		age  func(*world)
		want string
	}{
		{"after a processor", afterProcessor, nothing, "backfill s"},
		{"after a processor, cut", afterProcessor, cut, "backfill s --start SAVEPOINT" + accepting},
		{"total, cut", added(operators["count"]), cut, "backfill s" + accepting},
		{"after a processor, erased", afterProcessor, func(w *world) {
			w.sendAt("c1", 1)
			w.exits(0, erase+"held c1")
		}, "backfill s --start SAVEPOINT" + accepting},
		{"total, restored", added(operators["TTL"]), func(w *world) {
			dir := w.savepoint()
			w.stop()
			w.exits(0, "savepoint restore --replace --execute "+dir)
			w.deploy(true)
		}, "backfill s --start SAVEPOINT" + accepting},
		{"before a processor", beforeProcessor, nothing, all},
		{"before a processor, cut", beforeProcessor, cut, all + " --start SAVEPOINT"},
		{"TTL after a processor", expiresAfterProcessor, nothing, all},
		{"distinct count with a TTL after a processor", distinctAfterProcessor, nothing, all},
		{"an output is read again", readAgain, nothing, dualRun + " --sole-writer"},
		{"after a call, cut", afterCall, cut, "savepoint restore --replace SAVEPOINT"},
	} {
		inWorld(t, c.name, c.job, func(w *world) {
			w.deploy(true)
			w.traffic(30)
			c.age(w)
			dir := w.savepoint()
			w.traffic(5)
			if got := w.stepOf("plan", "store s:"); got != c.want {
				w.T.Fatalf("plan recommends %q, want %q", got, c.want)
			}
			w.deploy(false)
			w.traffic(5)
			if !strings.HasPrefix(c.want, "backfill s") {
				w.exits(verbs.Negative, "backfill s", c.want)
			}
			w.accepts(c.want, dir)
		})
	}
}

func TestRestoreWarnsOfPartialWindowsInANewStore(t *testing.T) {
	type stream = topology.Stream[string, int64]
	for _, c := range []struct {
		name    string
		declare func(build, stream)
		warns   bool
	}{
		{"windows", operators["distinct"], true},
		{"sessions", operators["sessions"], true},
		{"duplicates", func(b build, in stream) {
			in.Deduplicate("s", time.Hour, func(_ string, n int64) int64 { return n }).To(output[string, int64](b, ".table"))
		}, false},
	} {
		inWorld(t, c.name, added(c.declare), func(w *world) {
			w.deploy(true)
			w.traffic(5)
			dir := w.savepoint()
			w.deploy(false)
			_, plan := w.command(w.T.Context(), "savepoint restore --replace "+dir)
			warns := strings.Contains(plan, "get partial results")
			if !strings.Contains(plan, "Store s is not in the savepoint") || warns != c.warns {
				w.T.Errorf("want a warning of partial windows: %v; got %s", c.warns, plan)
			}
		})
	}
}

func (w *world) savepoint() string {
	dir := w.T.TempDir() + "/savepoint"
	w.exits(0, "savepoint create --execute "+dir)
	return dir
}
