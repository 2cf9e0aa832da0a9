package upgrade

import (
	"context"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// findVariant is for a repartition topic that another version has left behind. isReplaced reports
// whether that version has written the same records to a variant of the topic. Then nothing is
// missing, unless a variant has records that nobody has read: these are the findings.
func (r *comparison) findVariant(
	ctx context.Context, s *graph.Sub, partition int32, output int,
) (found []*finding, isReplaced bool, err error) {
	variants := slices.DeleteFunc(s.Outputs[output].Variants(), func(v graph.Topic) bool {
		return slices.ContainsFunc(s.Outputs, func(o *graph.Output) bool { return o.Topic == v })
	})
	if !slices.ContainsFunc(variants, func(v graph.Topic) bool {
		_, listed := r.findPart(s, partition, r.past.Task(s, partition), meta.NameHash(v.Full("")), true,
			func(in *graph.Input) []int { return in.Outputs }, output)
		return listed
	}) {
		return nil, false, nil
	}
	unread, err := r.past.Unread(ctx)
	for _, v := range variants {
		if topic := v.Full(r.app); slices.ContainsFunc(unread, func(u Unread) bool { return u.Topic == topic }) {
			found = append(found, &finding{kind: isUnread, app: r.app, unread: topic})
		}
	}
	return found, true, err
}
