package upgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/repair"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/state"
)

// The errors of a refused start. Package kolk documents them.
var (
	ErrIncompatible = errors.New("kolk: state does not fit the topology")
	ErrMovedOffsets = errors.New("kolk: offsets were moved without the state")
)

// Result is the result of Compare.
type Result struct {
	// Faults are the reasons why the application must not start. Each wraps ErrIncompatible or
	// ErrMovedOffsets.
	Faults  []error
	Notices []notice.Notice
	// Since lists the repartition topics that were added to a running application. It maps the name
	// of a topic to the event time in ms from which on the topic is complete.
	Since map[string]int64
	// Older has the clocks that tasks must commit, by the name of a store: see meta.OlderClock.
	Older map[string]map[meta.Clock]int64
	// Lost has the full names of the removed stores whose waiting records the user has given up.
	Lost []string
	// FormerInputs has, by the store of a table with graph.Node.RowKeys, the NameHash of each topic
	// that no longer feeds the table, but may have left rows there.
	FormerInputs map[string][]uint32

	accepted map[partitionKey]meta.Gap // see AcceptedGap
}

// comparison is a comparison of the state with a topology.
type comparison struct {
	graph *graph.Graph
	app   string
	past  history
	allow bool
	// situation is only for the texts of refusals and notices.
	situation func() repair.Situation
	added     map[string]int64 // see Result.Since; only Compare sets it
	// formats has the formats of all stores that committed offsets list, by NameHash. The format is 0
	// if no record was read for the store.
	formats map[uint32]uint64
}

// Task checks whether one task can continue with its state. It returns an error if it cannot.
// formats are the known formats of its stores, by full name. If allow is true, gaps in the state
// are accepted.
func Task(ctx context.Context, g *graph.Graph, app string, s *graph.Sub, partition int32, past Past,
	formats map[string]string, allow bool) error {
	r := &comparison{graph: g, app: app, past: history{past, app}, allow: allow, situation: situationIn(ctx, past)}
	found, err := r.compareTask(ctx, s, partition, formats)
	if err != nil {
		return err
	}
	var faults []error
	for _, f := range found {
		faults = append(faults, f.err(allow, r.situation))
	}
	waiting, err := r.waitingInTask(ctx, r.past.Task(s, partition), partition)
	if err != nil {
		return err
	}
	return errors.Join(Merge(append(faults, refuseWaiting(waiting)...))...)
}

// Compare says whether a start is refused. counts are the numbers of partitions of all inputs and
// changelogs, by full name. If allow is true, gaps in the state are accepted.
func Compare(
	ctx context.Context, g *graph.Graph, app string, counts map[string]int32, past Past, allow bool,
) (*Result, error) {
	out, err := CompareState(ctx, g, app, counts, past, allow)
	if err != nil {
		return nil, err
	}
	return out, newOffsetCheck(g, app, counts, past).judge(ctx, out, allow)
}

// CompareState is Compare for offsets that nobody can have moved or deleted. The look for those may
// take a new input for one that has lost its offsets.
func CompareState(
	ctx context.Context, g *graph.Graph, app string, counts map[string]int32, past Past, allow bool,
) (*Result, error) {
	r := &comparison{graph: g, app: app, past: history{past, app}, allow: allow, situation: situationIn(ctx, past)}
	r.added = r.since(counts)
	all, err := r.past.All(ctx)
	if err != nil {
		return nil, err
	}
	r.formats = formatsIn(all)
	found, err := r.compareAll(ctx, counts)
	if err != nil {
		return nil, err
	}
	separated, err := r.findSeparated(ctx, counts)
	if err != nil {
		return nil, err
	}
	found = onlyUndrained(append(found, separated...))
	lost, err := r.lost(ctx)
	if err != nil {
		return nil, err
	}
	group, err := r.past.Group(ctx)
	if err != nil {
		return nil, err
	}
	out := &Result{Since: r.added, Notices: slices.Clone(g.Notices), FormerInputs: r.formerInputs(group)}
	for _, f := range found {
		if err := f.err(allow, r.situation); err != nil {
			out.Faults = append(out.Faults, err)
		}
		if f.kind != isNew || f.time < 0 {
			continue
		}
		if f.output != nil && !r.lacksRecords(f.output) {
			continue
		}
		if err := r.renamed(f, lost); err != nil {
			out.Faults = append(out.Faults, err)
		}
		n := notice.Notice{Kind: notice.NewState, Subject: f.subject(),
			Problem: fmt.Sprintf("it starts empty, and lacks the records up to %s",
				time.UnixMilli(f.time).UTC().Format(time.RFC3339))}
		if f.store != nil {
			n.Store, n.Remedy = f.store.Name, r.repair(f.store.Name)
		} else if stores := storesAfter(g, f.output); len(stores) > 0 {
			n.Remedy = "for the stores downstream: " + r.repair(stores...)
		}
		out.Notices = append(out.Notices, n)
	}
	r.noteMissingRows(out, counts, all)
	for _, name := range slices.Sorted(maps.Keys(lost)) {
		if !r.hasStore(BaseOf(name)) { // users may keep older versions of a store as long as they want
			out.Notices = append(out.Notices, r.removedNotice(name))
		}
	}
	waiting, err := r.findWaiting(ctx, lost, anyPartition)
	if err != nil {
		return nil, err
	}
	if allow {
		out.Lost = slices.Sorted(maps.Keys(waiting))
	} else {
		out.Faults = append(out.Faults, refuseWaiting(waiting)...)
	}
	out.Faults = Merge(out.Faults)
	return out, nil
}

// formatsIn returns comparison.formats.
func formatsIn(all []meta.Committed) map[uint32]uint64 {
	formats := make(map[uint32]uint64)
	for _, c := range all {
		for _, p := range c.Meta.Parts {
			if p.Format == 0 {
				continue
			}
			if c.Meta.PartitionTime < 0 {
				p.Format = 0
			}
			formats[p.Name] = max(formats[p.Name], p.Format)
		}
	}
	return formats
}

func (r *comparison) repair(stores ...string) string {
	return repair.For(r.graph, r.situation(), stores...)
}

// storesAfter returns the first stores that the records of a repartition topic reach.
func storesAfter(g *graph.Graph, out *graph.Output) (stores []string) {
	f := graph.NewFlow(graph.Parents|graph.Repartitions, g.Subs...)
	hasStore := func(n *graph.Node) bool { return n.WrittenStore != "" || len(n.Stores) > 0 }
	for _, n := range f.Downstream(hasStore, out.Node) {
		for _, name := range append([]string{n.WrittenStore}, n.Stores...) {
			if name != "" && !slices.Contains(stores, name) {
				stores = append(stores, name)
			}
		}
	}
	return stores
}

// lacksRecords is false for a new repartition topic that takes over from another path to its state.
func (r *comparison) lacksRecords(o *graph.Output) bool {
	_, lacks := r.added[o.Full(r.app)]
	return lacks
}

func (r *comparison) removedNotice(name string) notice.Notice {
	return notice.Notice{Kind: notice.RemovedStore, Subject: "store " + name,
		Problem: fmt.Sprintf("the topology no longer has it, but its changelog %s-%s-changelog exists", r.app, name),
		Remedy:  "delete the topic once you will not roll back to a build that has the store"}
}

// compareAll calls compareTask for all tasks. It returns each difference once, and counts the other
// tasks that have it.
func (r *comparison) compareAll(ctx context.Context, counts map[string]int32) (all []*finding, err error) {
	type subject struct {
		kind kind
		name string
	}
	first := make(map[subject]*finding)
	for _, s := range r.graph.Subs {
		for partition := range s.Tasks(r.app, counts) {
			found, err := r.compareTask(ctx, s, partition, nil)
			if err != nil {
				return nil, err
			}
			for _, f := range found {
				key := subject{f.kind, f.subject()}
				if previous := first[key]; previous != nil {
					previous.others, previous.time = previous.others+1, max(previous.time, f.time)
					continue
				}
				first[key] = f
				all = append(all, f)
			}
		}
	}
	return slices.DeleteFunc(all, func(f *finding) bool { // a copy may have empty partitions
		return f.kind == recreated && first[subject{copied, f.subject()}] != nil
	}), nil
}

// lost returns the stores that the topology no longer has, although committed offsets list them and
// they have a changelog. It maps their full names to their formats: see comparison.
func (r *comparison) lost(ctx context.Context) (map[string]uint64, error) {
	formats := maps.Clone(r.formats)
	for _, d := range r.graph.Stores() {
		delete(formats, meta.NameHash(d.Full()))
	}
	if len(formats) == 0 {
		return nil, nil
	}
	names, err := r.past.Changelogs(ctx)
	if err != nil {
		return nil, err
	}
	out := make(map[string]uint64)
	for _, name := range names {
		if format, ok := formats[meta.NameHash(name)]; ok {
			out[name] = format
		}
	}
	return out, nil
}

// renamed returns an error if a new store may be a lost store under another name. The new store
// would start empty. After a return to the old version, the old store would lack the records in
// between.
func (r *comparison) renamed(f *finding, lost map[string]uint64) error {
	d := f.store
	if d == nil || d.Fresh || r.allow {
		return nil
	}
	for old := range lost {
		if BaseOf(old) == cmp.Or(d.OldName, d.Name) {
			return nil // store.Version has changed, so the store must start empty
		}
	}
	for _, old := range slices.Sorted(maps.Keys(lost)) {
		base := BaseOf(old)
		// Skip older versions of a store that the topology still has.
		if !meta.SameFormat(lost[old], meta.FormatHash(meta.StoreFormat(d))) || r.hasStore(base) {
			continue
		}
		cause := fmt.Sprintf("it is new, and store %q, which has the same format, is gone", old)
		if d.Derived {
			return &Refusal{Err: ErrIncompatible, Subject: StoreSubject(d), Cause: cause,
				Step: "to keep the state, give its operator the old name",
				Page: "docs/changing.md#rename-a-store"}
		}
		return &Refusal{Err: ErrIncompatible, Subject: StoreSubject(d), Cause: cause,
			Step: fmt.Sprintf("if it is the same store, declare store.Renamed(%q)", base),
			Page: "docs/changing.md#rename-a-store"}
	}
	return nil
}

var version = regexp.MustCompile(`-v[0-9]+$`)

// BaseOf returns the full name of a store without its version.
func BaseOf(name string) string { return version.ReplaceAllString(name, "") }

// hasStore reports whether the topology has a store with this name, in any version.
func (r *comparison) hasStore(name string) bool {
	return slices.ContainsFunc(r.graph.Stores(), func(d *state.Decl) bool { return cmp.Or(d.OldName, d.Name) == name })
}

// allFormats returns the formats of all stores.
func (r *comparison) allFormats() (out []string) {
	for _, d := range r.graph.Stores() {
		out = append(out, meta.StoreFormat(d))
	}
	return out
}

// since returns the event time from which on each repartition topic is complete. If records reach a
// topic through another repartition topic, the later one of the two times counts.
func (r *comparison) since(counts map[string]int32) map[string]int64 {
	out := make(map[string]int64)
	for range r.graph.Subs { // a chain of repartition topics is at most this long
		for _, s := range r.graph.Subs {
			for partition := range s.Tasks(r.app, counts) {
				for i, c := range r.past.Task(s, partition) {
					r.sinceOf(s, s.Inputs[i], c, out)
				}
			}
		}
	}
	return out
}

func (r *comparison) sinceOf(s *graph.Sub, in *graph.Input, c meta.Committed, out map[string]int64) {
	for i, o := range s.Outputs {
		if !o.Repartition || !c.Known || in.Outputs != nil && !slices.Contains(in.Outputs, i) {
			continue
		}
		since := c.TopicSince(o)
		if at, ok := out[in.Full(r.app)]; ok {
			since = max(since, at)
		}
		if topic := o.Full(r.app); since >= 0 {
			out[topic] = max(out[topic], since)
		}
	}
}
