package reconcile

import (
	"context"
	"errors"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/order"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

// No offsets belong to the changelogs of a running application. But two sets of them enclose its
// rows:
//
//  1. Read the committed offsets, and wait until their records have passed the repartition topics.
//  2. Read changelogs and outputs.
//  3. Read the stable offsets.
//
// The rows have all that follows from the first offsets, and nothing beyond the second. So a row
// that the records between them do not write has one right value. Any other row is right if it has
// a value that the recomputation passes through between them. With event-time order, the first
// position is before the earliest record that is still in a repartition topic, as in a savepoint.
// A window counts as closed in the rows only if the clocks at the end of step 1 have closed it.

func (j *job) position(stable bool) (recompute.Position, error) {
	at := func(topic string, n int32) meta.Committed { return j.source.Saved(j.End, topic).Committed(n) }
	if j.End == nil {
		offsets, err := j.c.Offsets(j.ctx, stable)
		if err != nil {
			return nil, err
		}
		at = offsets.At
	}
	return j.source.PositionAt(at)
}

// look calls read between two positions.
func (j *job) look(read func(*view) error) (v *view, err error) {
	v = j.newView()
	if j.End == nil {
		g, err := j.c.Group(j.ctx)
		if err != nil {
			return nil, err
		}
		v.isRunning = len(g.Members) > 0
	}
	if v.isAhead() {
		if err := j.awaitCommit(); err != nil {
			return nil, err
		}
	}
	mayHaveCrashed := j.End == nil && v.Env.KeepsAborted && !v.isRunning
	if mayHaveCrashed && v.is(uncommitted.in) { // other comparisons have no use for these reads
		v.unreadInputs, err = j.findUnreadInputs()
		if err != nil {
			return nil, err
		}
	}
	if v.before, err = j.position(false); err != nil {
		return nil, err
	}
	if err := j.awaitRepartitions(v); err != nil {
		return nil, err
	}
	firsts, err := j.findInFlight(v)
	if err != nil {
		return nil, recompute.UnlessDeleted(err)
	}
	if err := read(v); err != nil {
		return nil, err
	}
	// Later letters may be of records that the recomputation does not get to.
	if j.is(withLog) {
		v.letterEnds, err = j.c.Ranges(j.ctx, cluster.Written, j.letterTopics()...)
		if err != nil {
			return nil, err
		}
	}
	if j.End == nil { // with old offsets, right rows would seem to differ
		if err := j.c.FindOldOffsets(j.ctx); err != nil {
			return nil, err
		}
	}
	if v.after, err = j.position(true); err != nil {
		return nil, err
	}
	if err := j.findWaiting(v); err != nil {
		return nil, err
	}
	var unplaced []string
	for _, topic := range v.backlogs {
		if first, hasPlaces := firsts[topic]; hasPlaces {
			v.inFlight = min(v.inFlight, first)
		} else {
			unplaced = append(unplaced, topic)
		}
	}
	v.backlogs = unplaced
	v.doubtInFlight()
	return v, nil
}

// findInFlight returns the earliest place in each backlog whose records have places.
func (j *job) findInFlight(v *view) (map[string]int64, error) {
	firsts := make(map[string]int64)
	for _, topic := range slices.Compact(slices.Sorted(slices.Values(v.backlogs))) {
		if !j.is(withLog) || !j.inputs[topic].IsSorted {
			continue
		}
		first, err := j.source.FirstInFlight(topic, v.passed, j.End)
		if err != nil {
			return nil, err
		}
		if first > order.Beginning {
			firsts[topic] = first
		}
	}
	return firsts, nil
}

// showsEachValue reports whether a recomputation that commits after each record passes through all
// that the application can have in a target. One step of a clock may write a row several times.
func (v *view) showsEachValue(t *target) bool {
	hasSteps := t.upstream.has(func(n *graph.Node) bool { return v.hasTimers[n] || n.Keys == graph.SlotKeys })
	isOfOnePartition := !v.isRacy(t.upstream) && !v.leavesTimingOpen(t.upstream)
	hasOneOrder := isOfOnePartition || v.isDecided(t.upstream)
	return hasOneOrder && !t.isByValue && !v.isAhead() && (t.HasEvents || !hasSteps)
}

// matchLater takes the pairs that differ at the first position. It returns how many of their values
// the recomputation has had between the positions, and the pairs that still differ.
func (t *tally) matchLater(g *group, pairs []pair) (equal int64, rest []pair) {
	var between group
	between.cells[want] = slices.Clone(g.cells[later])
	var lacking []pair
	deletes := g.places[later] - len(g.cells[later])
	for _, p := range pairs {
		if p.got.value != nil {
			between.cells[got] = append(between.cells[got], p.got)
		}
		switch {
		case p.want.value == nil:
		case t.HasEvents: // no later event replaces it
			lacking = append(lacking, pair{want: p.want})
		case p.got.value != nil:
		case deletes > 0:
			deletes--
		default:
			lacking = append(lacking, p)
		}
	}
	equal, rest = between.match(t.store != nil, t.same)
	rest = slices.DeleteFunc(rest, func(p pair) bool { return p.got.value == nil })
	if equal == 0 && len(rest) > 0 && len(g.cells[want]) > 0 {
		return 0, pairs // these show both sides
	}
	return equal, append(rest, lacking...)
}

// findWaiting accounts for the backlogs of the topics that sort sources, if the application is at
// rest. Under traffic, each pause and each savepoint has some.
func (j *job) findWaiting(v *view) (err error) {
	isSame := func(a, b meta.Committed) bool {
		return a.Next == b.Next && reflect.DeepEqual(a.Meta.Cursor, b.Meta.Cursor)
	}
	if len(v.backlogs) == 0 || v.isAhead() || !maps.EqualFunc(v.before, v.after, isSame) {
		return nil
	}
	v.waiting, err = j.source.FindWaiting(v.after, j.End)
	v.backlogs = slices.DeleteFunc(v.backlogs, func(topic string) bool { return slices.Contains(v.waiting.Topics, topic) })
	return err
}

// patience is how long offsets of a repartition topic may stand still. At-least-once commits are
// 30 seconds apart.
const patience = 40 * time.Second

// inputRanges returns the partitions of the user's topics that the application reads.
func (j *job) inputRanges() ([]changelog.Range, error) {
	topics := slices.DeleteFunc(recompute.UserInputs(j.graph), func(topic string) bool {
		return j.inputs[topic] == nil
	})
	return j.c.Ranges(j.ctx, cluster.Stable, topics...)
}

// findUnreadInputs returns the inputs that have records past the committed offsets. Under
// at-least-once, an instance may have sent their results before it failed.
func (j *job) findUnreadInputs() (nodes, error) {
	all, err := j.inputRanges()
	if err != nil {
		return nil, err
	}
	left, err := j.unread(all)
	inputs := make(nodes)
	for _, r := range left {
		inputs[j.inputs[r.Topic].Node] = true
	}
	return inputs, err
}

// awaitCommit gives an application the time to commit the input that there is. At-least-once,
// the rows of all later records would be left out, even if it is at rest.
func (j *job) awaitCommit() error {
	left, err := j.inputRanges()
	for began := time.Now(); err == nil; {
		if left, err = j.unread(left); err != nil || len(left) == 0 || time.Since(began) > patience {
			break
		}
		if !retry.Sleep(j.ctx, time.Second) {
			err = context.Cause(j.ctx)
		}
	}
	return err
}

// awaitRepartitions waits until what is in the repartition topics has passed all of them.
func (j *job) awaitRepartitions(v *view) error {
	topics := slices.DeleteFunc(slices.Sorted(maps.Keys(j.inputs)), func(topic string) bool {
		return !j.inputs[topic].Repartition || j.c.Topics.IsMissing(topic)
	})
	for _, topic := range topics { // no path has more hops
		if j.End != nil {
			if j.source.Saved(j.End, topic).Records() > 0 {
				v.backlogs = append(v.backlogs, topic)
			}
			continue
		}
		left, err := j.c.Ranges(j.ctx, cluster.Written, topics...)
		for moved := time.Now(); err == nil; {
			was := slices.Clone(left)
			v.passed, err = j.position(false)
			if err != nil {
				return err
			}
			left, err = j.unreadAt(v.passed, left)
			if !slices.Equal(was, left) {
				moved = time.Now()
			}
			if len(left) == 0 || !v.isRunning || time.Since(moved) > patience {
				break
			}
			if !retry.Sleep(j.ctx, 100*time.Millisecond) {
				err = context.Cause(j.ctx)
			}
		}
		for _, r := range left {
			v.backlogs = append(v.backlogs, r.Topic)
		}
		if err != nil || len(left) > 0 && v.isRunning {
			return err
		}
	}
	return nil
}

// unread returns the rest of the ranges that have records beyond the committed offsets.
func (j *job) unread(ranges []changelog.Range) ([]changelog.Range, error) {
	now, err := j.position(false)
	if err != nil {
		return nil, err
	}
	return j.unreadAt(now, ranges)
}

func (j *job) unreadAt(now recompute.Position, ranges []changelog.Range) (left []changelog.Range, _ error) {
	for _, r := range ranges {
		if r.From = max(r.From, now[partitionOf(r)].Next); r.From >= r.End {
			continue
		}
		err := j.c.Read(j.ctx, r, func(changelog.Record) error { left = append(left, r); return cluster.ErrStop })
		if errors.Is(err, changelog.ErrTruncated) { // read and purged meanwhile
			left = append(left, r)
		} else if err != nil {
			return nil, err
		}
	}
	return left, nil
}

// visitor takes a record of a target's log.
type visitor func(partition int32, key, value []byte, at int64) error

// between narrows the range of an output to what was written between the savepoints. It reports
// whether the brokers still have all of that.
func (j *job) between(r *changelog.Range) (isWhole bool) {
	from := int64(0)
	if t := j.source.Saved(j.Start, r.Topic); r.Partition < t.Count() {
		from = t.Partitions[r.Partition].End
	}
	isWhole = from <= r.End
	if t := j.source.Saved(j.End, r.Topic); r.Partition < t.Count() {
		r.End = min(r.End, t.Partitions[r.Partition].End)
	} else if t != nil { // the partition was added later
		r.End = 0
	}
	isWhole, r.From = isWhole && r.From <= from, min(max(r.From, from), r.End)
	return isWhole
}

// readTarget visits the application's rows, by the visitor of their side.
func (j *job) readTarget(v *view, t *target, into func(side) visitor) error {
	visit, visitEarlier := into(got), into(earlier)
	if t.store != nil && j.End != nil {
		return j.source.ReadSaved(j.End, t.log, visit)
	}
	if j.c.Topics.IsMissing(t.log) {
		return recompute.CannotTell("%s does not exist; use the build that the application runs", t.log)
	}
	for _, s := range []*savepoint.Savepoint{j.Start, j.End} {
		if saved := j.source.Saved(s, t.log); t.store == nil && saved != nil && saved.ID != j.c.Topics.HexID(t.log) {
			return recompute.CannotTell("%s is another topic than in the savepoint %s; use a later one", t.log, s.Dir)
		}
	}
	ranges, err := j.c.Ranges(j.ctx, cluster.Written, t.log)
	if err != nil {
		return err
	}
	if t.store == nil && j.source.Settings(t.log).MayCompact() && (t.HasEvents && t.tail == 0 || j.End != nil) {
		v.incomplete[t] = compactedOutput.say(t.log)
	}
	for _, r := range ranges {
		if t.store != nil {
			r.From = changelog.FromStart
		} else if !j.between(&r) {
			v.incomplete[t] = truncatedOutput.say(t.log)
		}
		begin := j.reset.End(r.Topic, r.ID, r.Partition)
		take := func(rec changelog.Record) error {
			if rec.Offset < begin && t.store == nil {
				// A slot that is not sent again still counts, so it is on both sides.
				if err := visitEarlier(r.Partition, rec.Key, rec.Value, rec.Timestamp); err != nil || !t.HasSlots {
					return err
				}
			}
			return visit(r.Partition, rec.Key, rec.Value, rec.Timestamp)
		}
		err := j.c.Read(j.ctx, r, take)
		for t.store != nil && t.hasWindows() && errors.Is(err, changelog.ErrTruncated) {
			v.overtaken = append(v.overtaken, t)
			err = j.c.Read(j.ctx, r, take) // from the new start
		}
		if err != nil {
			return recompute.UnlessDeleted(err)
		}
	}
	return nil
}
