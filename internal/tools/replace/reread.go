package replace

import (
	"context"
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

// input is a topic whose records the restored application reads again.
type input struct {
	*savepoint.Position
	keys    *text.Codec
	isMoved bool
	// byKey are the hazards of records with the erased key. Any record may cause those of byAny.
	byKey, byAny []hazard
}

// hazard is what goes wrong if a record from before an erasure reaches some nodes after it.
type hazard struct {
	*erasure
	nodes  []*graph.Node
	effect string
}

// checkInputs refuses if a record from before an erasure would write the key or miss its row.
func (x *erasures) checkInputs(ctx context.Context) error {
	catalog := text.New(ctx, x.plan.Client.Graph, x.plan.Application)
	for _, position := range x.plan.Positions {
		topic, _ := catalog.Topic(position.Topic)
		in := x.newInput(position, topic.Key)
		if len(in.byKey)+len(in.byAny) == 0 {
			continue
		}
		if err := x.read(ctx, in); err != nil {
			return err
		}
	}
	return nil
}

func (x *erasures) hazards(e *erasure) []hazard {
	all := []hazard{{e, x.flow.Writers[e.Store], "bring it back"}}
	for _, s := range x.stores {
		// A store that was added after the erasure has no entry of its own.
		isNew := x.plan.Savepoint.Log(s.Decl) == nil && !x.hasVisited(e, s.Name)
		if isNew && e.Window.IsZero() && s.keys.Type() == e.in.keys.Type() {
			all = append(all, hazard{e, x.flow.Writers[s.Name], fmt.Sprintf("bring it to the new store %q", s.Name)})
		}
		if s.leavesOut(e) {
			readers := slices.DeleteFunc(slices.Clone(x.flow.Nodes), func(n *graph.Node) bool {
				return !slices.Contains(n.Lookups, s.Name)
			})
			all = append(all, hazard{e, readers, fmt.Sprintf("no longer find its row in %q", s.Name)})
		}
	}
	return all
}

// isMoved reports whether the saved offsets of a user's topic mean nothing, as after a failover.
func isMoved(p *savepoint.Plan, position *savepoint.Position) bool {
	return position.Saved != nil && !position.Input.IsInternal() && !p.KeepsOffsets(position, 0)
}

// goesBack reports whether --from makes the application read what the savepoint has counted.
func (x *erasures) goesBack(position *savepoint.Position) bool {
	if isMoved(x.plan, position) {
		return false
	}
	for partition, next := range position.Offsets {
		if next < position.Saved.Committed(int32(partition)).Next {
			return true
		}
	}
	return false
}

func (x *erasures) newInput(position *savepoint.Position, keys *text.Codec) *input {
	in := &input{Position: position, keys: keys, isMoved: isMoved(x.plan, position)}
	rereadsSaved := x.goesBack(position)
	for _, e := range x.all {
		if e.isEarlier && !rereadsSaved && !in.isMoved {
			continue
		}
		for _, h := range x.hazards(e) {
			upstream := x.flow.Upstream(nil, h.nodes...)
			hiding := slices.DeleteFunc(slices.Clone(upstream), func(n *graph.Node) bool { return !x.hidesKeys(h, n) })
			showsKeys := keys.Type() == e.in.keys.Type() && !slices.Contains(x.flow.Upstream(nil, hiding...), in.Input.Node)
			switch {
			case !slices.Contains(upstream, in.Input.Node):
			case showsKeys:
				in.byKey = append(in.byKey, h)
			case e.isEarlier && in.isMoved: // --from says that the savepoint lacks these records, and no key contradicts
			case !e.FoundNothing() || len(e.rows) > 0: // else these records had left no row of the key
				in.byAny = append(in.byAny, h)
			}
		}
	}
	return in
}

// hidesKeys reports whether a record of another key can make a node use or send the erased one.
func (x *erasures) hidesKeys(h hazard, n *graph.Node) bool {
	if slices.Contains(h.nodes, n) {
		return n.IsProcessor || h.in.Layout.IsByID || n.Foreign != nil
	}
	holdsRecords := n.Holds != graph.HoldsNothing && n.Holds != graph.UntilCommit
	return n.Keys == graph.OtherKeys || holdsRecords && !x.hasVisited(h.erasure, n.WrittenStore)
}

// read checks the records that the restore writes to an input, or those from its offsets on.
func (x *erasures) read(ctx context.Context, in *input) error {
	for _, f := range x.plan.Fills {
		if f.Input == in.Position && f.Decl == nil {
			return f.Rows(ctx, func(_ int32, r *engine.Record) error {
				return x.check(in, r.Key, func(hazard) bool { return true }, func() string { return "a record of " + f.Topic })
			})
		}
	}
	if in.Offsets == nil {
		return nil
	}
	ranges, err := x.plan.Client.Ranges(ctx, cluster.Stable, in.Topic)
	if err != nil {
		return err
	}
	for _, r := range ranges[:min(len(ranges), len(in.Offsets))] {
		r.From = max(r.From, in.Offsets[r.Partition])
		if r.From >= r.End {
			continue
		}
		saved, read := in.Saved.Committed(r.Partition).Next, x.readBefore(r)
		err := x.plan.Client.Read(ctx, r, func(record changelog.Record) error {
			isLater := func(h hazard) bool {
				if h.isEarlier && !in.isMoved && record.Offset >= saved {
					return false
				}
				return h.follows(r, record, read[h.Command()])
			}
			return x.check(in, record.Key, isLater,
				func() string { return current.RecordName(r.Topic, r.Partition, record.Offset) })
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// readBefore returns, by command, how far its entries show that a partition was read.
func (x *erasures) readBefore(r changelog.Range) map[string]int64 {
	read := make(map[string]int64)
	for _, e := range x.all {
		if e.Partition == r.Partition {
			read[e.Command()] = max(read[e.Command()], e.Offsets[r.Topic])
		}
	}
	return read
}

// follows reports whether a record was processed before the erasure. The entry has the offsets of
// its own task. For other topics, read is from readBefore. Beyond it, the timestamp has to do.
func (e *erasure) follows(r changelog.Range, record changelog.Record, read int64) bool {
	if next, ok := e.Offsets[r.Topic]; ok {
		return r.Partition == e.Partition && record.Offset < next
	}
	return record.Offset < read || record.Timestamp <= e.Time.UnixMilli()
}

// check refuses a record that is a hazard to one of the erasures that came after it.
func (x *erasures) check(in *input, key []byte, isLater func(hazard) bool, name func() string) error {
	if i := slices.IndexFunc(in.byAny, isLater); i >= 0 {
		return x.refuse(in.byAny[i].erasure, "%s may %s", name(), in.byAny[i].effect)
	}
	if !slices.ContainsFunc(in.byKey, isLater) {
		return nil
	}
	decoded, err := in.keys.Decode(key)
	if err != nil || decoded == nil { // such a record reaches no store
		if current.IsOutage(err) {
			return err
		}
		return nil
	}
	for _, h := range in.byKey {
		if !isLater(h) {
			continue
		}
		encoded, err := h.in.keys.Encode(decoded)
		if err != nil {
			return err
		}
		if h.isOf(encoded) {
			return x.refuse(h.erasure, "%s would %s", name(), h.effect)
		}
	}
	return nil
}
