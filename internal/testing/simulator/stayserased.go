//go:build scenarios

package simulator

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/tools/erase"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
)

// The rule: once `state erase --all-stores` has taken a key out of a store, no command with default
// flags brings it back. The command may refuse instead.

// afterErasure begins the names under which the coverage counts those commands.
const afterErasure = "after an erasure, "

// erasure is the last part of a history with corrections.
type erasure struct {
	*run
	r *rand.Rand
	g *graph.Graph
	// saved has the savepoints: from before the key's last records, before its erasure, and after it.
	saved []string
	label string        // of a dual run from before the erasure; empty if there is none
	clean []*state.Decl // the stores that have lost the key
}

// eraseAndRebuild erases the secret key, and then runs commands that rebuild the state.
func (s *run) eraseAndRebuild(r *rand.Rand, g *graph.Graph) {
	x := &erasure{run: s, r: r, g: g}
	s.net.heal() // so that each command either succeeds or refuses
	if r.IntN(3) == 0 {
		x.save()
	}
	if !s.check(s.produce(s.secrets(r))) || !x.settle() {
		return
	}
	if dir := x.save(); dir != "" && r.IntN(4) == 0 {
		x.startTrial(dir)
	}
	if !x.erase() {
		return
	}
	if x.label != "" {
		x.cutOver()
	}
	if r.IntN(2) == 0 {
		x.checkSaved(x.save())
	}
	for range 2 {
		if s.ctx.Err() == nil && len(x.clean) > 0 {
			pick(r, x.restoreElsewhere, x.restoreElsewhere, x.replace, x.resetAndRestore, x.backfill)()
		}
	}
}

func (x *erasure) settle() bool { return x.sleep(staysRight) && x.check(x.awaitInput()) }

// try runs a command, and reports whether it has succeeded. It may also refuse.
func (x *erasure) try(app, verb string, args ...string) bool {
	c := x.execute(x.newCall(app, verb, args...))
	for i := 0; c.code == verbs.Failed && i < 3 && x.sleep(30*time.Second); i++ { // the sessions of the dead must end
		c = x.execute(x.newCall(app, verb, args...))
	}
	if c.code != verbs.Negative && x.ctx.Err() == nil {
		x.check(c.err())
	}
	if len(x.clean) > 0 {
		x.note(fmt.Sprintf("%s%s exits with %d", afterErasure, verb, c.code))
	}
	return c.code == 0
}

// save returns the directory of a new savepoint, or none if that is refused.
func (x *erasure) save() string {
	dir := filepath.Join(x.dir, fmt.Sprint("erasure", x.r.Uint32()))
	if !x.try(x.application(), "savepoint create", dir) {
		return ""
	}
	x.saved = append(x.saved, dir)
	return dir
}

func (x *erasure) startTrial(dir string) {
	old, label := x.application(), fmt.Sprint("e", x.r.Uint32())
	if graph.IsDual(old) {
		return
	}
	trial := graph.DualName(old, label)
	x.changes.Store(trial, x.changeOf(old))
	if x.try(old, "dualrun start", label, "--sole-writer --savepoint", dir) {
		x.label = label
		x.start(trial, "")
		x.sleep(30 * time.Second)
	}
}

// erase sets clean, and reports whether any store is. A store does not count if it still has the
// key, or is downstream of one that the command has not searched: it may get the key from there.
func (x *erasure) erase() bool {
	report, err := x.insistOnErase(x.r, x.application())
	if !x.check(err) || !x.settle() {
		return false
	}
	flow := graph.NewFlow(graph.Parents|graph.Repartitions|graph.Rereads|graph.Choices|graph.SharedStores, x.g.Subs...)
	var keepers []*graph.Node
	for _, s := range report.Stores {
		if s.Skipped != "" || s.Refused != "" {
			keepers = append(keepers, flow.Writers[s.Name]...)
		}
	}
	doubted := flow.Downstream(nil, keepers...)
	x.clean = slices.DeleteFunc(x.g.Stores(), func(d *state.Decl) bool {
		isReported := slices.ContainsFunc(report.Stores, func(s *erase.Store) bool { return s.Name == d.Name })
		return !isReported || slices.ContainsFunc(flow.Writers[d.Name], func(n *graph.Node) bool {
			return slices.Contains(doubted, n)
		})
	})
	left := x.holders()
	x.clean = slices.DeleteFunc(x.clean, func(d *state.Decl) bool { return slices.Contains(left, d.Name) })
	return len(x.clean) > 0
}

// holders returns those of clean that have a row of the key in the live application.
func (x *erasure) holders() (names []string) {
	stores := make(map[string]*state.Decl) // by changelog
	var logs []string
	for _, d := range x.clean {
		logs = append(logs, graph.LogTopic(x.application(), d))
		stores[logs[len(logs)-1]] = d
	}
	if len(logs) == 0 {
		return nil
	}
	rows, err := x.liveRows(logs)
	x.check(err)
	for row := range rows {
		if d := stores[row.topic]; isSecretRow(d, row.key) {
			names = append(names, d.Name)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

// checkGone lets the application read its input first, which may have the key too.
func (x *erasure) checkGone(command string) {
	if !x.settle() {
		return
	}
	if names := x.holders(); len(names) > 0 {
		x.check(fmt.Errorf("after %s, the erased key is back in %v", command, names))
	}
}

// checkSaved fails if a savepoint from after the erasure has any value of the key.
func (x *erasure) checkSaved(dir string) {
	if dir == "" {
		return
	}
	s, err := savepoint.Open(dir)
	if !x.check(err) {
		return
	}
	for _, d := range x.clean {
		x.check(s.Rows(s.Log(d))(context.Background(), func(_ int32, r *engine.Record) error {
			if r.Value != nil && isSecretRow(d, string(r.Key)) {
				return fmt.Errorf("a savepoint from after the erasure has a value of the key in %s", d.Name)
			}
			return nil
		}))
	}
}

// cutOver may forget to erase the key in the new version.
func (x *erasure) cutOver() {
	writer := x.application()
	other := graph.DualName(writer, x.label)
	if x.r.IntN(2) == 0 {
		_, err := x.insistOnErase(x.r, other)
		x.check(err)
	}
	if x.try(writer, "dualrun cutover", x.label) {
		writer, other = other, writer
	}
	x.mu.Lock()
	x.live, x.retired = writer, append(x.retired, other)
	x.mu.Unlock()
	x.stop(other)
	x.checkGone("dualrun cutover")
}

// anySavepoint creates one if there is none. The instances must be stopped.
func (x *erasure) anySavepoint() string {
	if len(x.saved) == 0 {
		return x.save()
	}
	return pick(x.r, x.saved...)
}

func (x *erasure) restoreElsewhere() {
	old := x.shutDown()
	name, dir := fmt.Sprint(x.Prefix, "app", x.r.Uint32()), x.anySavepoint()
	x.changes.Store(name, x.changeOf(old))
	if dir == "" || !x.try(name, "savepoint restore", dir) {
		name = old
	}
	x.startUp(x.r, name)
	x.checkGone("savepoint restore under a new name")
}

func (x *erasure) replace() {
	name := x.shutDown()
	if dir := x.anySavepoint(); dir != "" {
		x.try(name, "savepoint restore", dir, "--replace")
	}
	x.startUp(x.r, name)
	x.checkGone("savepoint restore --replace")
}

// resetAndRestore expects the reset to be refused while the inputs have the key. It then insists,
// since a restore after a reset must know the erasure too.
func (x *erasure) resetAndRestore() {
	name := x.shutDown()
	dir, command, from := x.anySavepoint(), "reset", x.fromBetween(name, "latest")
	isReset := x.try(name, "reset", from...)
	if !isReset && dir != "" && x.r.IntN(2) == 0 &&
		x.try(name, "reset", append(from, "--allow-erased-history --allow-missing-history")...) {
		command = "reset and savepoint restore"
		if !x.try(name, "savepoint restore", dir) {
			x.clean = nil // the inputs bring the key back, as the flag has accepted
		}
	}
	x.startUp(x.r, name)
	x.checkGone(command)
}

func (x *erasure) backfill() {
	x.try(x.application(), backfillMove, pick(x.r, x.clean...).Name, "--no-save")
	x.checkGone(backfillMove)
}
