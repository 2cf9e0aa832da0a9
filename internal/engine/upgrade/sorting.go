package upgrade

import (
	"context"
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// A sorting topic comes between an input and its operators like an inserted Repartition: see
// inserted.go. But nobody has asked for it, so it must also come and go at no cost:
//
//   - Until its reader has committed, the offset of the input vouches for the local stores.
//   - A build without it is refused while records wait there. Afterwards, Offsets.At lists the
//     stores downstream as complete at the input: see meta.Meta.WithoutSorting.
//   - It may come back after such a build has run.

// OfStores returns the offsets that have the clocks of a task's stores, by input. They are the
// task's own, except that the input of a sorting topic stands in for one that has no offset yet.
func (x *Starts) OfStores(ctx context.Context, s *graph.Sub, partition int32) ([]meta.Committed, error) {
	all := x.task(s, partition)
	for i, in := range s.Inputs {
		if in.Sorts == nil || all[i].Next >= 0 || !s.Stateful() {
			continue
		}
		source := in.Sorts.Full(x.app)
		all[i] = x.past.At(source, partition)
		if all[i].Next < 0 { // a task that opens has only its own
			at, err := x.others(ctx)
			if err != nil {
				return nil, err
			}
			all[i] = at(source, partition)
		}
		all[i].Meta = all[i].Meta.ForInput(s, in)
	}
	return all, nil
}

// findUndrained returns the sorting topics in which records wait, and that a task no longer writes,
// or only with some of its branches. No setting accepts their loss.
func (r *comparison) findUndrained(s *graph.Sub, previous []meta.Committed) (out []*finding) {
	for i, c := range previous {
		name := c.Meta.Sorting.Topic
		if name == "" || !c.Meta.Sorting.Waits {
			continue
		}
		f := &finding{kind: isUndrained, app: r.app, unread: r.app + name}
		f.refusal = &Refusal{Err: ErrIncompatible, Subject: f.subject(),
			Cause: "records wait there to be sorted, and this build would not read them",
			Step:  "stop the producers of the input, and run the previous build until `plan` accepts this one",
			Page:  "docs/operations.md#sorting-topics"}
		if slices.ContainsFunc(s.Outputs, func(o *graph.Output) bool { return o.Full("") == name }) {
			f.refusal = CheckTakeOver(s, s.Inputs[i], r.app, name)
		}
		if f.refusal != nil {
			out = append(out, f)
		}
	}
	return out
}

// CheckTakeOver is for a build that reads the former sorting topic of an input, in which records
// wait. These reach only what is downstream of the topic, so it returns a refusal if the input has
// any other operator. name is that of the topic that has them now, without the application.
func CheckTakeOver(s *graph.Sub, in *graph.Input, app, name string) error {
	var own []*graph.Node // the sink, and the filter that each Repartition has
	for _, o := range s.Outputs {
		if o.Full("") == name {
			own = append(slices.Clone(o.Node.Parents), o.Node)
		}
	}
	i := slices.IndexFunc(s.Nodes, func(n *graph.Node) bool {
		return !slices.Contains(own, n) && slices.Contains(n.Upstream(), in.Node)
	})
	if i < 0 {
		return nil
	}
	return &Refusal{Err: ErrIncompatible, Subject: "topic " + app + name,
		Cause: fmt.Sprintf("records wait there to be sorted, and would skip %q, which is not downstream of it",
			s.Nodes[i].Name),
		Step: "put the Repartition that takes it over right after the source, and build all branches on its result",
		Page: "docs/rescaling.md#a-stream"}
}

// onlyUndrained returns the findings of findUndrained if there are any, and else all. The stores
// downstream only seem to be behind then, and the step for those would lose the records.
func onlyUndrained(all []*finding) []*finding {
	isOther := func(f *finding) bool { return f.kind != isUndrained }
	if undrained := slices.DeleteFunc(slices.Clone(all), isOther); len(undrained) > 0 {
		return undrained
	}
	return all
}

// compareReturning completes the finding for a sorting topic that a build has done without. The
// topic is as good as new if that build has fed the stores itself.
func (r *comparison) compareReturning(
	ctx context.Context, f *finding, previous []meta.Committed, partition int32,
) error {
	f.kind = isNew
	for _, name := range f.output.Fills {
		isLeft := func(c meta.Committed) bool {
			return meta.RouteOver(f.output.Topic).Stage(&c, meta.NameHash(name)) == meta.Abandoned
		}
		if slices.ContainsFunc(previous, isLeft) {
			f.kind = isBehind
		}
	}
	topic := f.output.Full(r.app)
	group, err := r.past.Group(ctx)
	hasOffset := slices.ContainsFunc(group, func(o Offset) bool { return o.Topic == topic && o.Partition == partition })
	if err != nil || hasOffset {
		return err
	}
	hasRecords, err := r.past.HasRecords(ctx, topic, []int32{partition})
	if hasRecords {
		f.refusal = &Refusal{Err: ErrMovedOffsets, Subject: f.subject(),
			Cause: "it has records that an earlier build has processed, and no committed offsets, so they would count twice",
			Step:  "delete it",
			Page:  "docs/operations.md#sorting-topics"}
	}
	return err
}
