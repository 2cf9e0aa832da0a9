package dlq

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/repair"
	"github.com/kolkstreams/kolk/internal/tools/backfilled"
)

// Failure returns the node, the reason and the input record of a dead letter. The caller must set
// IsInternal. Topic is empty for a record that has waited.
func Failure(r engine.Record) (node, reason string, failed backfilled.Record) {
	record := changelog.Record{Key: r.Key, Value: r.Value, Timestamp: r.Time}
	for _, h := range r.Headers {
		record.Headers = append(record.Headers, kgo.RecordHeader(h))
	}
	l := parse(changelog.Range{}, record)
	return l.Node, l.Reason, l.failed(false)
}

func (l *Letter) failed(isInternal bool) backfilled.Record {
	return backfilled.Record{Topic: l.topic, Partition: l.partition, Offset: l.offset, IsInternal: isInternal,
		Key: l.record.Key, Value: l.record.Value, Time: l.record.Timestamp, IsKept: l.isKept}
}

// backfills knows those that the state of the application comes from.
type backfills struct {
	stamps     map[*graph.Node]int64    // of the nodes that write a backfilled store, and all others after --all
	ways       map[*graph.Node][]string // likewise: see backfilled.Question
	restoredAt int64
	all        int64 // the stamp of the last `backfill --all`
	notes      func() (backfilled.Notes, error)
}

func findBackfills(ctx context.Context, c *admin.Client, flow *graph.Flow, offsets []cluster.Offset) *backfills {
	b := &backfills{stamps: make(map[*graph.Node]int64), ways: make(map[*graph.Node][]string)}
	var committed []meta.Committed
	for _, o := range offsets {
		committed, b.restoredAt = append(committed, o.Committed), max(b.restoredAt, o.Meta.RestoredAt())
		b.all = max(b.all, o.Meta.RecomputedAt())
	}
	for _, n := range flow.Nodes {
		stamp := b.all
		if n.WrittenStore != "" {
			stamp = meta.BackfillStamp(flow.StoreOf(n), committed)
		}
		if stamp > 0 {
			b.stamps[n] = stamp
			for _, above := range flow.Upstream(nil, n) {
				b.ways[n] = append(b.ways[n], above.Name)
			}
		}
	}
	b.notes = sync.OnceValues(func() (backfilled.Notes, error) {
		ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		return backfilled.Read(ctx, c.Cluster)
	})
	return b
}

// isBeforeAll reports whether a letter is known to be from before the last `backfill --all`.
func (b *backfills) isBeforeAll(l *Letter) bool {
	if b.all == 0 {
		return false
	}
	notes, _ := b.notes()
	return notes[b.all].Follows(l.place())
}

func (l *Letter) place() backfilled.Letter {
	return backfilled.Letter{Log: l.at.log, Offset: l.at.offset}
}

// Ends returns the places of the next letters.
func Ends(ctx context.Context, c *admin.Client) (map[string]int64, error) {
	ranges, err := letterRanges(ctx, c, cluster.Written)
	ends := make(map[string]int64)
	for _, r := range ranges {
		ends[logOf(r)] = r.End
	}
	return ends, err
}

// counted answers whether a backfill has counted the record of a letter in the store of a node, or
// has sent it to the topic of a sink.
//
// Each backfill notes in the control topic which records it has processed. It has not counted a
// record that came after it, that failed in it too, that retention had removed, or that is from
// before the savepoint of --start, unless that savepoint has it from an earlier backfill. After the
// restore of a savepoint from before the backfill, the dead letter is BeforeReset.
//
// The answer is uncertain if the note cannot be read, or if the backfill may have kept the record's
// window, lacked history for another reason than retention, found an erased or corrected key, or
// had over 2,000 failures. So it is if there is no note at all, or if records near this one were
// waiting to be sorted at the start or at the end of the backfill.
func (f *forecast) counted(n *graph.Node, l *Letter, isBeforeReset bool) backfilled.Answer {
	b := f.backfills
	if b.stamps[n] == 0 {
		return backfilled.No
	}
	notes, _ := b.notes() // without them, the answer is uncertain
	q := &backfilled.Question{Record: l.failed(f.inputs[l.topic].isInternal), Letter: l.place(),
		Store: f.far.StoreOf(n), Way: b.ways[n], RestoredAt: b.restoredAt, IsBeforeReset: isBeforeReset}
	if out := f.far.Output[n]; out != nil {
		q.Output = f.endName(n)
	}
	return notes.HasCounted(b.stamps[n], q)
}

// warnOfBackfills answers whether a replay would count the record a second time after a backfill.
// The warning ends with the next step.
func (f *forecast) warnOfBackfills(l *Letter, r *route, isBeforeReset bool) backfilled.Answer {
	if len(f.backfills.stamps) == 0 || r.failed == nil {
		return backfilled.No
	}
	// A second record does no harm downstream of a window that drops it, or of a row that it replaces.
	isHarmless := func(n *graph.Node) bool { return n.ReplacesRows || f.loses(n, l) }
	reached := f.far.Downstream(isHarmless, r.failed)
	stores, twice := make(map[backfilled.Answer]names), make(map[backfilled.Answer]names)
	var ends names
	for _, n := range f.besideTables(r.failed) {
		answer := backfilled.No
		if f.far.Output[n] != nil || n.IsProcessor || n.WrittenStore != "" { // only --all reaches these
			answer = f.counted(n, l, isBeforeReset)
		}
		if answer != backfilled.No && slices.Contains(reached, n) {
			twice[answer] = twice[answer].with(f.endName(n))
		}
		isEnd := f.far.Output[n] != nil || n.IsProcessor || len(f.far.After[n]) == 0
		if answer != backfilled.Yes && isEnd {
			ends = ends.with(f.endName(n))
		}
	}
	for _, n := range f.far.Downstream(nil, r.failed) {
		if !f.writesTable(n) {
			continue
		}
		answer, name := f.counted(n, l, isBeforeReset), f.far.StoreOf(n).Name
		if answer == backfilled.No && !f.canBackfill(n) {
			ends = ends.with(name)
			continue
		}
		stores[answer] = stores[answer].with(name)
		if slices.Contains(reached, n) && !isHarmless(n) {
			twice[answer] = twice[answer].with(name)
		}
	}
	if len(twice[backfilled.Yes]) > 0 {
		step := nextStep(stores[backfilled.No], stores[backfilled.Maybe], ends)
		l.Warnings = append(l.Warnings,
			fmt.Sprintf("counts twice in %s, whose backfill has counted it: %s", twice[backfilled.Yes], step))
		return backfilled.Yes
	}
	suspects := twice[backfilled.Maybe]
	if len(suspects) == 0 {
		return backfilled.No
	}
	l.Warnings = append(l.Warnings, fmt.Sprintf("may count twice in %s, whose backfill may have counted it: "+
		"compare the row of its key with `explain`", suspects))
	return backfilled.Maybe
}

// writesTable reports whether a node writes a table that a backfill can name.
func (f *forecast) writesTable(n *graph.Node) bool {
	d := f.far.StoreOf(n)
	return n.Sends == graph.Updates && d.Name != "" && !d.Layout.IsInternal
}

// canBackfill reports whether a node writes a table whose backfill would be accepted. It remembers
// the answer, because each letter asks.
func (f *forecast) canBackfill(n *graph.Node) bool {
	can, isKnown := f.backfillable[n]
	if !isKnown {
		can = f.writesTable(n) && !f.situation.IsAtLeastOnce &&
			repair.CanBackfill(f.c.Resolved(), f.situation, n.WrittenStore)
		f.backfillable[n] = can
	}
	return can
}

// besideTables returns the outputs, processors, other stores and ends that a record reaches from a
// node without passing a table. The backfill of a table gives them nothing.
func (f *forecast) besideTables(from *graph.Node) []*graph.Node {
	return slices.DeleteFunc(f.far.Downstream(f.writesTable, from), func(n *graph.Node) bool {
		if out := f.far.Output[n]; out != nil {
			return out.Repartition
		}
		// A record that has passed a deduplication or a buffer has left no row that counts.
		keepsRecords := n.IsProcessor || n.WrittenStore != "" && !f.far.StoreOf(n).Layout.IsByID && !n.Sorts()
		return f.writesTable(n) || !keepsRecords && len(f.far.After[n]) > 0
	})
}

// endName returns the name of such a node in a warning.
func (f *forecast) endName(n *graph.Node) string {
	if out := f.far.Output[n]; out != nil && out.Name != "" {
		return out.Name
	}
	return n.Label()
}

// nextStep says what must be done before a dead letter can be dismissed without a loss.
func nextStep(lacking, doubted, ends names) string {
	var steps []string
	if len(lacking) > 0 {
		steps = append(steps, fmt.Sprintf("backfill %s too", lacking))
	}
	if len(doubted) > 0 { // another backfill would keep the same rows
		steps = append(steps, fmt.Sprintf("check %s with `explain`", doubted))
	}
	if len(ends) > 0 {
		steps = append(steps, fmt.Sprintf("get the record to %s yourself", ends))
	}
	if len(steps) == 0 {
		return "dismiss it"
	}
	return strings.Join(steps, ", ") + ", then dismiss it"
}

// names is a list for a warning. It has each name once, in quotes.
type names []string

func (all names) with(name string) names {
	quoted := strconv.Quote(name)
	if slices.Contains(all, quoted) {
		return all
	}
	return append(all, quoted)
}

func (all names) String() string { return strings.Join(all, ", ") }
