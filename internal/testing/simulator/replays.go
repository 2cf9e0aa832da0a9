//go:build scenarios

package simulator

import (
	"fmt"
	"strings"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// replayAndRebuild lets a record fail, mends the bug, and replays the record. Then the application,
// or another version of it, reads the input again. It must take the record as often as the replay
// has done.
func (a *aging) replayAndRebuild() {
	streams := a.streamsOf(a.pickLineage())
	if len(streams) == 0 {
		a.repair()
		return
	}
	if !a.restart() {
		return
	}
	dir := a.save()
	failed, err := a.failOneRecord(pick(a.r, streams...))
	if !a.check(err) || len(failed) == 0 || dir == "" {
		return
	}
	a.poisonsTaken.Store(0)
	c := a.execute(a.newCall(a.application(), "dlq replay"))
	a.count(c)
	a.sleep(a.settlingTime())
	want := a.poisonsTaken.Swap(0)
	if !strings.Contains(c.text, "Letters sent: 1.") || want == 0 { // it was held back
		return
	}
	a.newChanges()
	rebuilds := []func(string) string{a.restoreAfterReplay, a.dualRunAfterReplay}
	if a.canReadAgain() {
		rebuilds = append(rebuilds, a.resetAfterReplay)
	}
	verb := pick(a.r, rebuilds...)(dir)
	if verb == "" || a.ctx.Err() != nil {
		return
	}
	a.note(agedNote + verb + " follows a replay")
	if got := a.poisonsTaken.Load(); got != want {
		a.check(fmt.Errorf("after %s, a replayed record is taken %d times instead of %d", verb, got, want))
	}
}

// The rebuilds get a savepoint from before the failure. They return their verb, or none if refused.

func (a *aging) restoreAfterReplay(dir string) (verb string) {
	isSentAgain := func(x change) bool { return x.store == nil }
	if !a.replaceState(dir, isSentAgain) {
		return ""
	}
	return "savepoint restore"
}

func (a *aging) resetAfterReplay(string) (verb string) {
	app := a.shutDown()
	flags := append(a.fromBetween(app, "latest"), allowMissing)
	isDone := a.count(a.execute(a.newCall(app, "reset", flags...)))
	a.startAndWait()
	if !isDone {
		return ""
	}
	return "reset"
}

func (a *aging) dualRunAfterReplay(dir string) (verb string) {
	old := a.application()
	trial := graph.DualName(old, "replayed")
	a.changes.Store(trial, a.changeOf(old))
	if !a.count(a.execute(a.newCall(old, "dualrun start", "replayed", "--sole-writer --savepoint", dir))) {
		return ""
	}
	a.start(trial, "")
	a.sleep(recovery + a.settlingTime())
	a.stop(trial)
	return "dualrun start"
}
