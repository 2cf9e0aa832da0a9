package upgrade

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/codec/shape"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/state"
)

// All JSON serdes have one name, so a store's format does not show that its Go type has changed.
// Before a task writes to a store, it records the shapes of the store's JSON types. Rows keep their
// bytes until they are written again, so a build must be able to read all recorded shapes.
//
// If the topic of the shapes is missing or unreadable, a start adopts the present types, and at
// most samples both ends of each changelog for dropped fields. Global tables and tables with
// SourceIsChangelog have no shapes.

// Shape says with which JSON types a build may have written to a partition of a changelog.
type Shape struct {
	// From is the end of the partition when the build first opened it. If there is no committed
	// record from there on, the build has written nothing, and its types do not count.
	From   int64         `json:"from"`
	Keys   []*shape.Type `json:"keys,omitempty"`
	Values []*shape.Type `json:"values,omitempty"`
	// Format is the meta.StoreFormat of the last build that has opened the partition.
	Format string `json:"format,omitempty"`
}

// ShapeOf returns the JSON types of a store; ok is false if there are none to record.
func ShapeOf(d *state.Decl) (s Shape, ok bool) {
	s = Shape{Keys: shape.In(d.KeySerdes...), Values: shape.In(d.ValueSerdes...), Format: meta.StoreFormat(d)}
	return s, graph.HasShape(d)
}

// ID identifies the types.
func (s Shape) ID() string { return shape.ID(s.Keys, s.Values) }

// ShapeLog has the recorded shapes of one partition of a changelog.
type ShapeLog interface {
	// Shapes returns the shapes that are recorded.
	Shapes() []Shape
	// Record adds or replaces a shape, and Forget removes one.
	Record(ctx context.Context, s Shape) error
	Forget(ctx context.Context, s Shape) error
	// End returns the end of the changelog's partition.
	End(ctx context.Context) (int64, error)
	// Written reports whether the partition ever had a committed record at an offset or later.
	Written(ctx context.Context, from int64) (bool, error)
	// Newest visits the committed records of at least the last offsets of the partition, in order.
	Newest(ctx context.Context, offsets int64, visit func(key, value []byte)) error
}

// CompareShapes returns an error that wraps ErrIncompatible if the serdes of a topology would
// drop or misread what its stores have. It records nothing. allowDropped is
// Config.AllowDroppedFields.
func CompareShapes(ctx context.Context, g *graph.Graph, app string, counts map[string]int32,
	logOf func(d *state.Decl, partition int32) ShapeLog, allowDropped bool) error {
	var faults []error
	for _, sub := range g.Subs {
		for _, d := range sub.Stores {
			own, ok := ShapeOf(d)
			if !ok {
				continue
			}
			var all losses
			var misfit error
			canAccept := true
			for partition := range sub.Tasks(app, counts) {
				log := logOf(d, partition)
				if misfit == nil && isHidden(recordedFormat(d, log.Shapes()), d) {
					err := CompareMeaning(ctx, d, log, "")
					if err == nil {
						_, err = CompareFormat(ctx, app, d, log, "")
					}
					if errors.Is(err, ErrIncompatible) {
						misfit = err
					} else if err != nil && !current.IsOutage(err) { // the task waits for the registry, and compares
						return err
					}
				}
				for _, stored := range log.Shapes() {
					more, onlyLacks := all.with(own, stored), own.onlyLacksFields(stored)
					isAccepted := allowDropped && onlyLacks
					if more.count() == all.count() || isAccepted {
						continue
					}
					if written, err := log.Written(ctx, stored.From); err != nil {
						return err
					} else if written {
						all, canAccept = more, canAccept && onlyLacks
					}
				}
			}
			faults = append(faults, misfit, all.err(d, canAccept))
		}
	}
	return errors.Join(Merge(faults)...)
}

// OpenShapes compares the JSON types of a store when its task opens, and records them. Another
// build may have had the task since the start. If that build has only added to the types, there is
// a notice and no error: in a rolling deploy, a task may return to an old instance.
func OpenShapes(ctx context.Context, d *state.Decl, log ShapeLog) (_ *notice.Notice, err error) {
	own, ok := ShapeOf(d)
	if !ok {
		return nil, nil
	}
	var refused, added losses
	var unused []Shape
	recorded := log.Shapes()
	for _, stored := range recorded {
		if own.reads(stored) {
			continue
		}
		switch written, err := log.Written(ctx, stored.From); {
		case err != nil:
			return nil, err
		case !written:
			unused = append(unused, stored)
		case stored.reads(own) && stored.conversions() == own.conversions():
			added = added.with(own, stored)
		default:
			refused = refused.with(own, stored)
		}
	}
	if err := refused.err(d, false); err != nil {
		return nil, err
	}
	for _, s := range recorded {
		if s.Format != own.Format {
			s.Format = own.Format
			if err := log.Record(ctx, s); err != nil {
				return nil, err
			}
		}
	}
	if id := own.ID(); !slices.ContainsFunc(recorded, func(s Shape) bool { return s.ID() == id }) {
		if len(recorded) > 0 { // else the rows that are there count as rows of these types
			if own.From, err = log.End(ctx); err != nil {
				return nil, err
			}
		}
		if err := log.Record(ctx, own); err != nil {
			return nil, err
		}
	}
	for _, s := range unused { // otherwise the records of this build would be taken for theirs
		if err := log.Forget(ctx, s); err != nil {
			return nil, err
		}
	}
	if added.count() == 0 {
		return nil, nil
	}
	remedy := "finish the deploy; the next start of this build is refused"
	if added.areDroppedFields() {
		remedy = "deploy the newer build; this one starts only with Config.AllowDroppedFields"
	}
	return &notice.Notice{Kind: notice.ChangedFormat, Store: d.Name, Subject: ShapeSubject(d),
		Problem: "this instance loses some of what a newer build has stored: " + texts(append(added.keys, added.values...)),
		Remedy:  remedy}, nil
}

// ShapeSubject returns the subject of notices about the JSON types of a store.
func ShapeSubject(d *state.Decl) string { return "JSON type of store " + d.Name }

func (s Shape) reads(stored Shape) bool { return losses{}.with(s, stored).count() == 0 }

func (s Shape) conversions() (n int) {
	for _, t := range s.Values {
		n += t.Conversions
	}
	return n
}

// losses are what a store would drop or misread.
type losses struct{ keys, values []shape.Loss }

func (l losses) count() int { return len(l.keys) + len(l.values) }

// with adds what own would lose of the rows of stored.
func (l losses) with(own, stored Shape) losses {
	add := func(to []shape.Loss, own, stored []*shape.Type, compare func(a, b *shape.Type) []shape.Loss) []shape.Loss {
		for i := range min(len(own), len(stored)) { // other serdes are refused for the store's format
			for _, loss := range compare(own[i], stored[i]) {
				if !slices.Contains(to, loss) {
					to = append(slices.Clip(to), loss)
				}
			}
		}
		return to
	}
	return losses{add(l.keys, own.Keys, stored.Keys, (*shape.Type).KeyLosses),
		add(l.values, own.Values, stored.Values, (*shape.Type).Losses)}
}

func texts(all []shape.Loss) string {
	var out []string
	for _, l := range all {
		out = append(out, l.Text)
	}
	return strings.Join(out, ", ")
}

// err returns the refusal of a store, or nil if nothing is lost. canAccept says whether
// Config.AllowDroppedFields would help.
func (l losses) err(d *state.Decl, canAccept bool) error {
	switch {
	case l.count() == 0:
		return nil
	case len(l.keys) > 0:
		return &Refusal{Err: ErrIncompatible, Subject: StoreSubject(d),
			Cause: "the JSON type of the keys has changed, so stored rows would not be found: " + texts(l.keys),
			Step:  "keep the JSON of the keys as it was, with field tags",
			Page:  "docs/changing.md#json-types"}
	case slices.Contains(l.values, shape.LacksConversion):
		return &Refusal{Err: ErrIncompatible, Subject: StoreSubject(d),
			Cause: "the JSON type of the values would drop or misread what is stored: " + texts(l.values),
			Step:  "deploy a build with that conversion",
			Page:  "docs/changing.md#roll-back"}
	case canAccept:
		return &Refusal{Err: ErrIncompatible, Subject: StoreSubject(d),
			Cause: "the JSON type of the values lacks stored fields: " + texts(l.values),
			Step:  "at the cost of these fields, set Config.AllowDroppedFields (--allow-dropped-fields=true)",
			Page:  "docs/changing.md#roll-back-an-added-field"}
	}
	return &Refusal{Err: ErrIncompatible, Subject: StoreSubject(d),
		Cause: "the JSON type of the values would drop or misread what is stored: " + texts(l.values),
		Step:  "read the stored rows with serde.Converted",
		Page:  "docs/changing.md#json-types"}
}
