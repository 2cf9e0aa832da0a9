package replace

import (
	"context"
	"slices"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

// input is a topic whose records the restored application reads again.
type input struct {
	*savepoint.Position
	keys *text.Codec
	// byKey are the erasures that only a record with the erased key can undo. Any record may undo
	// those of byAny.
	byKey, byAny []*erasure
}

// checkInputs refuses if a record from before an erasure would write the key again.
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

func (x *erasures) newInput(position *savepoint.Position, keys *text.Codec) *input {
	in := &input{Position: position, keys: keys}
	for _, e := range x.all {
		upstream := x.flow.Upstream(nil, x.flow.Writers[e.Store]...)
		hiding := slices.DeleteFunc(slices.Clone(upstream), func(n *graph.Node) bool { return !x.hidesKeys(e, n) })
		showsKeys := keys.Type() == e.in.keys.Type() && !slices.Contains(x.flow.Upstream(nil, hiding...), in.Input.Node)
		switch {
		case !slices.Contains(upstream, in.Input.Node):
		case showsKeys:
			in.byKey = append(in.byKey, e)
		case !e.FoundNothing() || len(e.rows) > 0: // else these records had left no row of the key
			in.byAny = append(in.byAny, e)
		}
	}
	return in
}

// hidesKeys reports whether a record of another key can make a node write or send the erased one.
func (x *erasures) hidesKeys(e *erasure, n *graph.Node) bool {
	if slices.Contains(x.flow.Writers[e.Store], n) {
		return n.IsProcessor || e.in.Layout.IsByID
	}
	holdsRecords := n.Holds != graph.HoldsNothing && n.Holds != graph.UntilCommit
	return n.Keys == graph.OtherKeys || holdsRecords && !x.hasVisited(e, n.WrittenStore)
}

// read checks the records that the restore writes to an input, or those from its offsets on.
func (x *erasures) read(ctx context.Context, in *input) error {
	for _, f := range x.plan.Fills {
		if f.Input == in.Position && f.Decl == nil {
			return f.Rows(ctx, func(_ int32, r *engine.Record) error {
				return in.check(r.Key, func(*erasure) bool { return true }, func() string { return "a record of " + f.Topic })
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
		err := x.plan.Client.Read(ctx, r, func(record changelog.Record) error {
			return in.check(record.Key, func(e *erasure) bool { return e.follows(r, record) },
				func() string { return engine.RecordName(r.Topic, r.Partition, record.Offset) })
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// follows reports whether a record was processed before the erasure. The entry has the offsets of
// its own task. For other topics, the record's timestamp has to do.
func (e *erasure) follows(r changelog.Range, record changelog.Record) bool {
	if next, ok := e.Offsets[r.Topic]; ok {
		return r.Partition == e.Partition && record.Offset < next
	}
	return record.Timestamp <= e.Time.UnixMilli()
}

// check refuses a record that may undo one of the erasures that came after it.
func (in *input) check(key []byte, isLater func(*erasure) bool, name func() string) error {
	if i := slices.IndexFunc(in.byAny, isLater); i >= 0 {
		return in.byAny[i].refuse("%s may bring it back", name())
	}
	if !slices.ContainsFunc(in.byKey, isLater) {
		return nil
	}
	decoded, err := in.keys.Decode(key)
	if err != nil || decoded == nil { // such a record reaches no store
		if engine.IsOutage(err) {
			return err
		}
		return nil
	}
	for _, e := range in.byKey {
		if !isLater(e) {
			continue
		}
		encoded, err := e.in.keys.Encode(decoded)
		if err != nil {
			return err
		}
		if e.isOf(encoded) {
			return e.refuse("%s would bring it back", name())
		}
	}
	return nil
}
