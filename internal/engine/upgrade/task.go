package upgrade

import (
	"context"
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state"
)

// kind is how a store or a repartition topic differs from the committed offsets.
type kind uint8

const (
	isNew          kind = iota // it is new, but the task has read records before
	isBehind                   // another version of the application read on without it
	formatChanged              // its format has changed
	recreated                  // its changelog is another topic of the same name, and is empty
	copied                     // likewise, but it has records, as on a mirror
	usedSource                 // it was restored from the source topic, and the changelog lacks the records of that time
	isUnread                   // the topology no longer reads it, although it has new records
	windowsChanged             // it has open windows with other bounds
	isSeparated                // a new repartition topic would send keys away from its rows
	isUndrained                // it is a sorting topic whose waiting records would miss operators
)

// finding is a store or a repartition topic of a task that does not match the task's committed
// offsets.
type finding struct {
	kind   kind
	app    string
	store  *state.Decl   // nil for a repartition topic
	output *graph.Output // the repartition topic
	unread string        // full name of the topic if kind is isUnread or isUndrained
	was    *meta.Part    // its entry in an offset's metadata; nil if no offset lists it
	input  string        // the input that committed the offset, as topic/partition
	next   int64         // the committed offset of the input; -1 if the input is a new repartition topic
	time   int64         // the partition time of the input
	diff   string        // how the formats differ
	others int           // number of other tasks with the same finding
	forgot bool          // the metadata was too long, and may have omitted the entry
	unused int           // the next store.Version that was not used yet

	refusal error // set if the rule that has found it has its own text
}

// compareTask returns the stores and repartition topics of a task that do not match its committed
// offsets. formats are the known formats of its stores, by full name.
func (r *comparison) compareTask(
	ctx context.Context, s *graph.Sub, partition int32, formats map[string]string,
) (out []*finding, err error) {
	previous := r.past.Task(s, partition)
	if undrained := r.findUndrained(s, previous); len(undrained) > 0 {
		return undrained, nil
	}
	for slot, d := range s.Stores {
		f, listed := r.findPart(s, partition, previous, meta.NameHash(d.Full()), d.Own,
			func(in *graph.Input) []int { return in.Stores }, slot)
		if f == nil {
			if f, listed, err = r.findFormerInput(ctx, s, slot, partition); err != nil {
				return nil, err
			}
		}
		if f == nil {
			continue
		}
		f.store, f.unused = d, r.unusedVersion(d)
		otherWindows, err := r.findOtherWindows(ctx, s, partition, f)
		if err != nil {
			return nil, err
		}
		out = append(out, otherWindows...)
		log := r.past.Log(d)
		switch {
		case listed && f.was == nil: // Kafka Streams committed the offsets, and does not list stores
			continue
		case listed && !meta.SameFormat(f.was.Format, meta.FormatHash(meta.StoreFormat(d))):
			f.kind, f.diff = formatChanged,
				meta.FormatDiff(formats[d.Full()], f.was.Format, meta.StoreFormat(d), r.allFormats()...)
		case d.Source != "": // the input is also the store's changelog
			continue
		case listed && f.was.Log != 0 && log != 0 && f.was.Log != log:
			f.kind = recreated
			if slices.ContainsFunc(s.Inputs, func(in *graph.Input) bool {
				return r.past.Log(&state.Decl{Source: in.Full(r.app)}) == f.was.Log
			}) {
				f.kind = usedSource
			} else if has, err := r.past.HasRecord(ctx, d, partition); err != nil {
				return nil, err
			} else if has { // a task commits the id of its changelog before it writes there
				f.kind = copied
			}
		case listed || d.MayLag:
			continue
		default:
			if f.kind, err = newOrBehind(r.past.HasRecord(ctx, d, partition)); err != nil {
				return nil, err
			}
			r.findRemovedPlacement(f)
		}
		out = append(out, f)
	}
	topics, err := r.compareTopics(ctx, s, partition, previous)
	return append(out, topics...), err
}

// compareTopics is the part of compareTask for repartition topics.
func (r *comparison) compareTopics(
	ctx context.Context, s *graph.Sub, partition int32, previous []meta.Committed,
) (out []*finding, err error) {
	for i, o := range s.Outputs {
		if !o.Repartition {
			continue
		}
		f, listed := r.findPart(s, partition, previous, meta.NameHash(o.Full("")), false,
			func(in *graph.Input) []int { return in.Outputs }, i)
		if f == nil || listed {
			continue
		}
		if f.was != nil {
			if unread, isReplaced, err := r.findVariant(ctx, s, partition, i); err != nil {
				return nil, err
			} else if isReplaced {
				out = append(out, unread...)
				continue
			}
		}
		f.output = o
		switch {
		case f.was == nil && !f.forgot:
			f.kind = isNew // other partitions of the input may already have written to the topic
		case o.IsSorting:
			err = r.compareReturning(ctx, f, previous, partition)
		default:
			f.kind, err = newOrBehind(r.past.Used(ctx, o))
		}
		if err != nil {
			return nil, err
		}
		out = append(out, f)
	}
	unread, err := r.findUnread(ctx, s, previous)
	return append(out, unread...), err
}

// findUnread returns the repartition topics whose last records would be lost to a task. It returns
// none if the task has no new repartition topic among its inputs.
//
// Example: the records for a store came through the topic "a", and now come through "b". What the
// former version has not read of "a" would never reach the store.
func (r *comparison) findUnread(
	ctx context.Context, s *graph.Sub, previous []meta.Committed,
) (out []*finding, err error) {
	isNew := func(in *graph.Input) bool {
		name := meta.NameHash(in.Full(r.app))
		return in.Repartition && !slices.ContainsFunc(previous, func(c meta.Committed) bool {
			return slices.Contains(c.Meta.Inputs, name)
		})
	}
	if !slices.ContainsFunc(s.Inputs, isNew) {
		return nil, nil
	}
	unread, err := r.past.Unread(ctx)
	for _, u := range unread {
		known := slices.ContainsFunc(out, func(f *finding) bool { return f.unread == u.Topic })
		if !known && sharesParts(&u.Meta, s) {
			out = append(out, &finding{kind: isUnread, app: r.app, unread: u.Topic})
		}
	}
	return out, err
}

// sharesParts reports whether the records of an input have changed a store or repartition topic
// that s has now. m is the metadata of the input's offset. If neither the input nor s has such
// parts, nothing tells them apart, and the result is true.
func sharesParts(m *meta.Meta, s *graph.Sub) bool {
	var now []uint32
	for _, d := range s.Stores {
		now = append(now, meta.NameHash(d.Full()))
	}
	for _, o := range s.Outputs {
		if o.Repartition {
			now = append(now, meta.NameHash(o.Full("")))
		}
	}
	isEmpty := len(now) == 0
	for _, p := range m.Parts {
		if p.Left < 0 { // not a part that an even older version had
			if slices.Contains(now, p.Name) {
				return true
			}
			isEmpty = false
		}
	}
	return isEmpty
}

// unusedVersion returns the next version of a store that the committed offsets do not list.
func (r *comparison) unusedVersion(d *state.Decl) int {
	next := state.Decl{Name: d.Name, OldName: d.OldName, Version: d.Version + 1}
	for {
		if _, isUsed := r.formats[meta.NameHash(next.Full())]; !isUsed {
			return next.Version
		}
		next.Version++
	}
}

// newOrBehind returns the kind of a store or topic that the offsets do not list as complete. used
// reports whether it has records.
func newOrBehind(used bool, err error) (kind, error) {
	if used {
		return isBehind, err
	}
	return isNew, err
}

// findPart searches the committed offsets of a task for a store or a repartition topic. It
// considers only the inputs that feed it: feeds returns the indexes that an input feeds, or nil for
// all, and index is the one to look for.
//
// listed reports whether the store or topic is complete: at least one offset lists it, and none
// says that it was left behind. An input whose offset does not list it was connected to it later. f
// is nil if none of the inputs has a committed offset.
func (r *comparison) findPart(
	s *graph.Sub, partition int32, previous []meta.Committed, name uint32, own bool, feeds func(*graph.Input) []int,
	index int,
) (f *finding, listed bool) {
	for i := range previous {
		c := &previous[i]
		if parts := feeds(s.Inputs[i]); !c.Known || parts != nil && !slices.Contains(parts, index) {
			continue
		}
		part := c.Meta.Part(name)
		complete := part != nil && !c.Behind(part) || part == nil && c.Meta.Foreign && !own
		if f == nil || complete && !listed || part != nil && !complete {
			f = &finding{
				app: r.app, was: part, input: fmt.Sprintf("%s/%d", s.Inputs[i].Full(r.app), partition), next: c.Next,
				time: c.Meta.PartitionTime, forgot: c.Meta.Forgot,
			}
		}
		if part != nil && !complete {
			return f, false
		}
		listed = listed || complete
	}
	return f, listed
}

// findFormerInput is like findPart, for a store whose inputs have no committed offsets. Other
// inputs may have fed the store before. For example, a new version may have put a repartition topic
// between an input and the store. The store is complete then, because the new topic begins where
// the input was committed.
func (r *comparison) findFormerInput(
	ctx context.Context, s *graph.Sub, slot int, partition int32,
) (f *finding, listed bool, err error) {
	d := s.Stores[slot]
	if d.Source != "" {
		return nil, false, nil
	}
	if has, err := r.past.HasRecord(ctx, d, partition); !has || err != nil {
		return r.findNewTopic(s, slot), false, err
	}
	all, err := r.past.Group(ctx)
	if err != nil {
		return nil, false, err
	}
	route := routeTo(r.graph, r.app, all, s.Inputs...)
	for i := range all {
		part := all[i].Meta.Part(meta.NameHash(d.Full()))
		if part == nil {
			continue
		}
		// If the old input was committed with the new topic, the topic has the records that the
		// store lacks.
		listed = route.Stage(&all[i].Committed, part.Name) != meta.Abandoned
		f = &finding{app: r.app, was: new(part.ForStore(d)), input: "its former input", next: all[i].Next,
			time: all[i].Meta.PartitionTime}
		if !listed {
			break
		}
	}
	return f, listed, nil
}

// findNewTopic returns a finding if a store is new together with the repartition topic before it,
// and the application has read records before. It returns nil if the store is older, or if it reads
// its inputs from their start.
//
// Example: GroupBy names its repartition topic after the store. So a store with another name has no
// committed offsets at all.
func (r *comparison) findNewTopic(s *graph.Sub, slot int) *finding {
	if _, listed := r.formats[meta.NameHash(s.Stores[slot].Full())]; listed {
		return nil
	}
	for _, in := range s.Inputs {
		topic := in.Full(r.app)
		if since, ok := r.added[topic]; ok && in.Feeds(slot) {
			return &finding{app: r.app, input: topic, next: -1, time: since}
		}
	}
	return nil
}

// subject returns the name of the store or topic for messages.
func (f *finding) subject() string {
	switch {
	case f.store != nil:
		return "store " + f.store.Name
	case f.unread != "":
		return "topic " + f.unread
	}
	return "topic " + f.output.Full(f.app)
}
