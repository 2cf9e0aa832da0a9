//go:build scenarios

package simulator

import (
	"encoding/binary"
	"encoding/json/v2"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/testing/catalog"
	"github.com/kolkstreams/kolk/internal/tools/reconcile"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
)

const (
	allowMissing = "--allow-missing-history"
	// poison is the value of a record that fails while run.hasBug is set.
	poison = 1<<32 | 100_000
)

// aging is the part of a history in which commands run on aged topics.
type aging struct {
	*run
	r       *rand.Rand
	stores  []catalog.Lineage // whose recomputation from all input would change nothing
	lost    losses
	shelves map[string]shelf
	last    snapshot
	traffic *traffic // nil if there is none
}

// age stops the application, ages its inputs, and plays one scene.
func (s *run) age() {
	a := &aging{run: s, r: rand.New(rand.NewPCG(s.Seed, 1<<35+82))}
	// An abort that still waits would undo a nudge, whose results would then count as changes.
	s.net.heal()
	a.findStores()
	s.stop("")
	if !s.check(s.judgeStopped()) {
		return
	}
	scene := pick(a.r, a.repair, a.repair, a.repair, a.fill, a.replayLetter, a.replayAndRebuild, a.eraseAndRestore)
	if len(a.stores) == 0 {
		scene = pick(a.r, a.fill, a.restoreInPlace)
	}
	a.saveAtVerdict()
	var err error
	a.lost, err = s.ageInputs(a.r)
	if s.check(err) {
		scene()
	}
	a.traffic.end()
	s.followSteps()
}

// saveAtVerdict creates a savepoint that retention spares, for the next steps that need one. In a
// service, repair may give it to --start too, because a processor needs all its input otherwise.
func (a *aging) saveAtVerdict() {
	name := "verdict"
	if a.Case.IsService() {
		name = "savepoint-at-verdict"
	}
	a.check(a.command(a.application(), "savepoint create", filepath.Join(a.dir, name)))
}

// restartInTraffic is restart. Most cases with a long MaxIdle get traffic from then on.
func (a *aging) restartInTraffic(extras ...catalog.Extra) bool {
	if a.Case.WaitsLong() && a.r.IntN(4) > 0 {
		a.traffic = a.startTraffic()
	}
	return a.restart(extras...)
}

// pickLineage returns one of the stores.
func (a *aging) pickLineage() catalog.Lineage {
	var names []string
	for _, l := range a.stores {
		names = append(names, l.Node)
	}
	return a.stores[slices.Index(names, a.pickStore(a.r, names))]
}

// findStores asks reconcile too, since the models do not know the order that NewStrict gives.
func (a *aging) findStores() {
	names := a.repeatableStores()
	// With NewUnordered, reconcile may find the application's order, which a backfill does not repeat.
	wasOrdered := a.Case.IsStrict && !a.observed().WasUnordered
	if wasOrdered && a.judgeWith(catalog.Flaw{}, a.application(), "reconcile").code == 0 {
		names = a.History.stores()
	}
	for _, l := range a.Case.Lineages() {
		if slices.Contains(names, l.Node) {
			a.stores = append(a.stores, l)
		}
	}
}

// restart deploys a build that allows corrections and dead letters, and takes the first snapshot.
func (a *aging) restart(extras ...catalog.Extra) bool {
	next := *a.release.Load()
	next.extras, next.isAged = slices.Concat(next.extras, extras), true
	if !a.has(lettersMove) {
		a.check(a.createTopic(catalog.Topic{Name: lettersTopic, Partitions: 1}))
	}
	isApproved, err := a.approve(&next)
	if !a.check(err) || !isApproved {
		return false
	}
	top, err := a.build(a.application())
	if !a.check(err) {
		return false
	}
	a.shelves = a.findShelves(graph.GraphOf(top))
	a.startAndWait()
	if a.traffic.flows() {
		a.awaitLastResults()
	}
	a.followSteps()
	a.last = a.snapshot()
	return a.ctx.Err() == nil
}

// awaitLastResults waits for the results that traffic makes due, which would otherwise count as
// changes of the next command. No fixed time is enough: records may wait for MaxIdle in each task
// on their way, and each clock that gets no traffic waits as long for its nudge. See agedSet.
func (a *aging) awaitLastResults() {
	a.sleep(a.Case.LastDue())
	a.last = a.snapshot()
	for end := time.Now().Add(recovery); a.sleep(a.settlingTime()); {
		changes := a.newChanges()
		if len(changes) == 0 {
			return
		}
		if time.Now().After(end) {
			a.check(fmt.Errorf("in traffic with other keys, results still change after %v: %v", recovery, changes[0]))
		}
	}
}

func (a *aging) startAndWait() {
	a.startUp(a.r, a.application())
	for end := time.Now().Add(recovery); a.sleep(time.Second); {
		// In traffic, some records always wait.
		if _, isCaughtUp := a.progress(); isCaughtUp || a.traffic.flows() && a.isReady() {
			break
		}
		if time.Now().After(end) {
			a.check(fmt.Errorf("on aged topics, the application is not ready after %v", recovery))
		}
	}
	a.sleep(a.settlingTime())
}

func (a *aging) isReady() bool {
	return !slices.ContainsFunc(a.running(a.application()), func(in *process) bool { return !in.App.Health().Ready })
}

// waitingRecords is in the refusal of a backfill whose pause has not outlasted the records that
// wait for MaxIdle. The default of --max-pause is enough for all cases.
var waitingRecords = regexp.MustCompile(`in flight|--max-pause`)

// count notes how a call has ended, and reports whether it has succeeded. No error is excused.
func (a *aging) count(c *call) bool {
	name := agedNote + c.verb
	for _, flag := range []string{"--start", "--send-past", allowMissing, "--replace"} {
		if slices.Contains(c.args, flag) {
			name += " " + flag
		}
	}
	if a.ctx.Err() != nil {
		return false
	}
	store, outcome := "", " is refused"
	if c.verb == backfillMove || c.verb == "explain" {
		store = c.args[0]
	}
	switch {
	case c.code == 0:
		outcome = " succeeds"
		a.note(name + outcome)
	case c.code == verbs.CannotTell:
		outcome = " cannot tell"
		a.note(name + outcome)
	case c.code == verbs.Negative:
		a.refused(agedNote+c.verb, c.cause())
		if a.Case.WaitsLong() && waitingRecords.MatchString(c.cause()) {
			a.check(fmt.Errorf("no record waits for long, but %w", c.err()))
		}
	default:
		a.check(fmt.Errorf("on aged topics, %w", c.err()))
	}
	a.noteShapes(agedNote+c.verb+outcome, store, a.traffic.flows())
	a.followSteps()
	return c.code == 0
}

// repair recomputes a right store. It asks the verbs that only read before, or afterwards.
func (a *aging) repair() {
	if !a.restartInTraffic() {
		return
	}
	store, asksFirst := a.pickLineage(), a.r.IntN(2) == 0
	if asksFirst {
		a.ask(store)
	}
	args := []string{store.Node}
	manifests, err := filepath.Glob(filepath.Join(a.dir, "savepoint*", "manifest.json"))
	if a.check(err) && len(manifests) > 0 && a.r.IntN(3) == 0 {
		args = append(args, "--start", filepath.Dir(pick(a.r, manifests...)))
	}
	c, user := a.recompute(a.r.IntN(4) > 0, args...)
	changes := a.newChanges()
	a.forbid(c, changes, user.covers)
	// The snapshots cannot judge the results of traffic, which change all the time.
	if a.traffic.flows() && user.accepted == "" {
		a.check(a.checkUnsent(c))
	}
	if !asksFirst && len(changes) == 0 {
		a.ask(store)
	}
}

var unsentOutputs = regexp.MustCompile(`Output (\S+) gets no past results without`)

// recompute runs backfill as a user does: a dry run first, and the flag if a refusal offers it.
// Some users give the flag at once. It returns the last call.
func (a *aging) recompute(sendsPast bool, args ...string) (*call, consent) {
	args = append(args, "--no-save", pick(a.r, "", "", "", allowMissing))
	for {
		plan := a.newCall(a.application(), backfillMove, args...)
		plan.isPlan = true
		c := a.execute(plan)
		if unsent := unsentOutputs.FindAllStringSubmatch(plan.text, -1); sendsPast && len(unsent) > 0 {
			for _, match := range unsent {
				args = append(args, "--send-past", match[1])
			}
			sendsPast = false
			continue
		}
		if plan.code == 0 {
			c = a.execute(a.newCall(a.application(), backfillMove, args...))
			a.sleep(a.settlingTime())
		}
		if a.count(c) {
			return c, a.consentTo(plan, c)
		}
		if !strings.Contains(c.cause(), allowMissing) || slices.Contains(args, allowMissing) {
			return c, consent{}
		}
		args = append(args, allowMissing)
	}
}

// ask runs reconcile and explain. Neither may call a right row wrong, nor list a false drop.
func (a *aging) ask(store catalog.Lineage) {
	a.count(a.judgeWith(catalog.Flaw{}, a.application(), "reconcile"))
	key := a.anyKey(store)
	if key == "" {
		return
	}
	c := a.execute(a.newCall(a.application(), "explain", store.Node, key, "-o json"))
	a.count(c)
	if c.code == verbs.Negative && strings.Contains(c.cause(), "the application has") {
		a.check(fmt.Errorf("explain calls a right row wrong:\n%s", c.text))
	}
	var result struct {
		Steps []reconcile.Step `json:"steps"`
	}
	if text := c.json(); text == nil || !a.check(json.Unmarshal(text, &result)) {
		return
	}
	drops := a.observed().Drops
	for _, step := range result.Steps {
		isSame := func(d catalog.Drop) bool { return string(d.Reason) == step.Dropped && d.Time == step.Time.UnixMilli() }
		// The run notes no drop of a dead letter, and that of a record of the future has another time.
		if !slices.Contains([]string{"", "skipped", "ahead"}, step.Dropped) && !slices.ContainsFunc(drops, isSame) {
			a.check(fmt.Errorf("explain lists %s as dropped (%s), but it was not", step.Record, step.Dropped))
		}
	}
}

// anyKey returns a key that has a row in the store of a node, or none.
func (a *aging) anyKey(store catalog.Lineage) string {
	keys := make(map[string]bool)
	for at, value := range a.last {
		if x := a.shelves[at.topic]; x.store != nil && x.Node == store.Node && value != "" {
			owner, _ := x.store.Owner([]byte(at.key))
			keys[string(owner)] = true
		}
	}
	if len(keys) == 0 {
		return ""
	}
	return pick(a.r, slices.Sorted(maps.Keys(keys))...)
}

// fill deploys a new store, and backfills it.
func (a *aging) fill() {
	x := a.Case.DrawBackfilled(a.r, a.extras())
	if !x.IsAggregate() {
		a.restoreInPlace()
		return
	}
	a.tell("a deploy adds %v", x)
	if !a.check(a.createTopic(a.Case.TopicsOf(x)[0])) || !a.restartInTraffic(x) {
		return
	}
	c, user := a.recompute(x.SendsFinals(), x.Name)
	a.forbid(c, a.newChanges(), noExcuse)
	l := a.Case.LineageOf(x)
	mayBeShort := user.acceptsCompaction(l) || user.acceptsRetention(l) && !x.SendsFinals()
	if c.code != 0 || mayBeShort || !a.Case.IsRepeatable(x, a.observed()) {
		return
	}
	a.noteShapes(agedNote+"a new store is compared with a batch", x.Name, a.traffic.flows())
	if a.traffic.flows() { // the batch must have its records too
		a.traffic.end()
		a.sleep(a.settlingTime())
		_, err := a.read(a.outputs)
		a.check(err)
	}
	if !l.IsWindowed || !keptLine.MatchString(c.text) {
		a.check(a.checkFilled(x, c))
		return
	}
	results, err := a.readAll([]string{x.Output()})
	if a.check(err) {
		a.check(a.Case.CheckSentWindows(x, plain(results), a.observed()))
	}
}

// replayLetter lets a record fail, and fixes the bug. Then it follows both runbooks: backfill, and
// dlq replay. A row that both change has counted the record twice.
func (a *aging) replayLetter() {
	store := a.pickLineage()
	streams := a.streamsOf(store)
	if len(streams) == 0 {
		a.repair()
		return
	}
	if !a.restart() {
		return
	}
	failed, err := a.failOneRecord(pick(a.r, streams...))
	if !a.check(err) {
		return
	}
	isReached := func(x change) bool {
		start, _ := x.start()
		return len(failed) > 0 && a.Case.MayReach(plain(failed)[0], x.Lineage, x.owner(), start)
	}
	a.newChanges()
	c, user := a.recompute(true, store.Node)
	filled := a.newChanges()
	if c.code != 0 {
		a.forbid(c, filled, noExcuse)
		return
	}
	a.forbid(c, filled, func(x change) bool { return user.covers(x) || isReached(x) })
	c = a.execute(a.newCall(a.application(), "dlq replay"))
	a.count(c)
	a.sleep(a.settlingTime())
	a.forbid(c, a.newChanges(), func(x change) bool {
		return isReached(x) && !slices.ContainsFunc(filled, func(y change) bool { return y.item == x.item })
	})
}

// streamsOf returns the topics for failOneRecord. Its record has the newest time of the case. In a
// stream that is far behind, it would also close the windows of other keys.
func (a *aging) streamsOf(store catalog.Lineage) []string {
	return slices.DeleteFunc(slices.Clone(store.Streams), a.Case.EndsEarly)
}

// failOneRecord writes a record with the key of the newest one in a topic, and awaits its letter.
// It returns that record, or none if the topic is empty.
func (a *aging) failOneRecord(topic string) ([]*kgo.Record, error) {
	records, err := a.readAll([]string{topic})
	if err != nil || len(records) == 0 {
		return nil, err
	}
	newest := slices.MaxFunc(records, func(x, y *kgo.Record) int { return x.Timestamp.Compare(y.Timestamp) })
	bad := []*kgo.Record{{Topic: topic, Partition: newest.Partition, Key: newest.Key,
		Value: binary.BigEndian.AppendUint64(nil, poison), Timestamp: time.UnixMilli(a.Case.Newest())}}
	a.hasBug.Store(true)
	defer a.hasBug.Store(false)
	if err := a.produce(bad); err != nil {
		return nil, err
	}
	if !a.awaitLetters(bad) && a.ctx.Err() == nil {
		return nil, errors.New("a record that fails has no dead letter")
	}
	a.sleep(a.settlingTime())
	return bad, nil
}

// failForPoison is the function with the bug.
func (s *run) failForPoison(value int64) {
	if value == poison && s.hasBug.Load() {
		panic("the bug")
	}
	if value == poison {
		s.poisonsTaken.Add(1)
	}
}

// eraseAndRestore erases a key, which must stay erased through a restore and a backfill. The
// savepoint may be older than the erasure.
func (a *aging) eraseAndRestore() {
	if !a.restartInTraffic() {
		return
	}
	store := a.pickLineage()
	key := a.anyKey(store)
	if key == "" {
		a.replaceState(a.save(), noExcuse)
		return
	}
	dir := ""
	if a.r.IntN(2) == 0 {
		dir = a.save()
	}
	// Repeating the erasure may send the key's deletes again, and moves the rows that follow them.
	isIndirect := func(x change) bool { return x.FollowsTable || x.store == nil && x.owner() == key }
	c := a.execute(a.newCall(a.application(), "state erase", "--all-stores", key))
	isErased := a.count(c)
	a.sleep(a.settlingTime())
	a.forbid(c, a.newChanges(), func(x change) bool { return x.FollowsTable || x.owner() == key })
	if !isErased {
		return
	}
	if dir == "" {
		a.replaceState(a.save(), noExcuse)
	} else {
		a.replaceState(dir, isIndirect)
	}
	c, user := a.recompute(true, store.Node)
	a.forbid(c, a.newChanges(), func(x change) bool {
		switch {
		case c.code != 0:
			return false
		case x.store != nil && x.owner() == key:
			return saysRecomputed(c, x.store.Name)
		}
		return isIndirect(x) || user.covers(x)
	})
}

func (a *aging) restoreInPlace() {
	if a.restartInTraffic() {
		a.replaceState(a.save(), noExcuse)
	}
}

// save returns the directory of a new savepoint, or none if that is refused.
func (a *aging) save() string {
	dir := filepath.Join(a.dir, Aged)
	if !a.count(a.execute(a.newCall(a.application(), "savepoint create", dir))) {
		return ""
	}
	return dir
}

// replaceState restores a savepoint under the same name, and reports whether it has. The first run
// is mostly killed.
func (a *aging) replaceState(dir string, isExcused func(change) bool) bool {
	if dir == "" {
		return false
	}
	app := a.shutDown()
	former, err := a.admin.ListTopics(a.ctx)
	a.check(err)
	restore := func() *call { return a.newCall(app, "savepoint restore", dir, "--replace") }
	if a.r.IntN(4) > 0 {
		a.killAfter(restore(), "killed command", changes, a.r.IntN(12))
		a.sleep(30 * time.Second)
	}
	c := a.execute(restore())
	a.count(c) // if it is refused after a change, the start fails
	a.startAndWait()
	a.followRescale(former) // the restore catches up with an input that has grown
	a.forbid(c, a.newChanges(), isExcused)
	return c.code == 0
}
