package migrate

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

// everywhere stands for all partitions that continue the old one.
const everywhere = -1

const placeRemedy = "say where its rows go with cli.PlaceByKey or cli.PlaceRows, or declare the partitioner of " +
	"the input with PartitionedAs"

func hasChanged(in *savepoint.Position) bool {
	return in.Was > 0 && (in.Was != in.Partitions || in.IsRerouted)
}

// move sends the rows of a store to the partitions that their keys have now.
func (m *migration) move(f *savepoint.Fill, store *text.Store) error {
	if f.Saved.Records() == 0 {
		return nil
	}
	m.redirect(f, m.Feeders(f))
	if !slices.ContainsFunc(m.Feeders(f), hasChanged) {
		return nil
	}
	in, place, err := m.placer(f, store)
	if err != nil {
		return err
	}
	f.Changes = append(f.Changes, "moved")
	given := m.funcOf(f.Decl.Name)
	mayWander := (given.Key != nil || given.Partition != nil) && placesByValue(store)
	f.Rows = f.Rows.Through(func(old int32, r *engine.Record, emit savepoint.Emit) error {
		if stays := f.Decl.Layout.Stays; stays != nil && stays(r.Key) {
			return emit(old, r)
		}
		to, err := place(r, old)
		if err != nil {
			return savepoint.Refuse("store %s cannot move to %d partitions: row %.80q: %w; %s", f.Decl.Name, in.Partitions,
				r.Key, err, placeRemedy)
		}
		for p := old; p < in.Partitions && err == nil; p += in.Was {
			if p == to || to == everywhere {
				err = emit(p, r)
			} else if mayWander { // an earlier value of the key may have gone there
				err = emit(p, &engine.Record{Key: r.Key, Time: r.Time})
			}
		}
		return err
	})
	return nil
}

// placesByValue reports whether a function of the user gets the values of rows. The elements of a
// key must stay together, so it gets none of theirs.
func placesByValue(s *text.Store) bool { return !s.Decl.Layout.IsInternal && s.Decl.Elements == nil }

// place returns the new partition of a row. old is -1 if it had none.
type place func(r *engine.Record, old int32) (int32, error)

// placer returns the input that decides about the partitions of a store, and how.
func (m *migration) placer(f *savepoint.Fill, store *text.Store) (*savepoint.Position, place, error) {
	d, inputs := f.Decl, m.Feeders(f)
	in := slices.MaxFunc(inputs, func(a, b *savepoint.Position) int { return int(a.Was - b.Was) })
	for _, other := range inputs {
		if other.Partitions != in.Partitions || other.Was > 0 && other.Was != in.Was {
			return nil, nil, savepoint.Refuse("store %s has the inputs %s and %s, which are not co-partitioned; they need "+
				"equal partition counts before and after", d.Name, in.Topic, other.Topic)
		}
	}
	if i := slices.IndexFunc(inputs, func(x *savepoint.Position) bool { return x.IsRerouted && x.Was > 0 }); i >= 0 {
		in = inputs[i] // the router of another input would not check the rows
	}
	router := m.router(in, d.Layout.Key, f.Topic)
	switch given := m.funcOf(d.Name); {
	case given.Key != nil || given.Partition != nil:
		return in, placeWith(given, store, router), nil
	case d.Layout.IsByID:
		return in, func(*engine.Record, int32) (int32, error) { return everywhere, nil }, nil
	}
	if err := errors.Join(m.checkProcessor(f, in), m.checkProducers(f, in)); err != nil {
		return nil, nil, err
	}
	return in, func(r *engine.Record, old int32) (int32, error) {
		key, err := d.KeyOf(r.Key)
		if err != nil {
			return 0, err
		}
		return router.route(key, old)
	}, nil
}

// placeWith places rows with a function of the user.
func placeWith(given Func, store *text.Store, router *router) place {
	return func(r *engine.Record, old int32) (int32, error) {
		if r.Value == nil {
			return everywhere, nil
		}
		var key, value any
		b, err := store.Decl.KeyOf(r.Key)
		if err == nil {
			b, err = state.Cut(b, 0, router.tail)
		}
		if err == nil {
			key, err = router.from.Decode(b)
		}
		if err == nil && placesByValue(store) {
			value, err = store.Value.Decode(r.Value)
		}
		if err != nil {
			return 0, err
		}
		if given.Key != nil {
			if key, err = call(given.Key, key, value); err != nil {
				return 0, err
			}
			return router.routeDecoded(key, old)
		}
		p, err := call(given.Partition, key, value, int(router.in.Partitions))
		if err != nil || p == everywhere {
			return everywhere, err
		}
		return router.check(p.(int), old)
	}
}

// checkProcessor refuses the store of a processor unless it has the keys of its records. So many
// keys prove it that they would be in their old partitions by chance once in a billion times.
func (m *migration) checkProcessor(f *savepoint.Fill, in *savepoint.Position) error {
	name := f.Decl.Name
	if f.Decl.KeyPartitioner != nil || in.Partitions == 1 || slices.Contains(m.ByKey, name) ||
		!slices.ContainsFunc(f.Sub.Nodes, func(n *graph.Node) bool { return slices.Contains(n.Stores, name) }) {
		return nil
	}
	if in.Was > 1 {
		seen := make(map[string]bool)
		err := m.Savepoint.Rows(f.Saved)(m.ctx, func(_ int32, r *engine.Record) error {
			key, _ := f.Decl.KeyOf(r.Key)
			if seen[string(key)] = true; math.Pow(float64(in.Was), float64(len(seen))) >= 1e9 {
				return cluster.ErrStop
			}
			return nil
		})
		if errors.Is(err, cluster.ErrStop) {
			return nil
		}
	}
	return savepoint.Refuse("store %s belongs to a processor, which may use keys of its own; if they are the keys of "+
		"its records, give --by-key %[1]s; else declare cli.PlaceByKey or cli.PlaceRows", name)
}

// sample is the number of records of each partition that checkProducers reads.
const sample = 100

// checkProducers compares with the newest records of an input, where the old partitions of the rows
// cannot show how producers spell and hash their keys.
func (m *migration) checkProducers(f *savepoint.Fill, in *savepoint.Position) error {
	if in.Offsets == nil || in.Was > 1 && f.Saved != nil {
		return nil
	}
	router := m.router(in, nil, in.Topic)
	router.isSame = false
	ranges, err := m.Client.Ranges(m.ctx, cluster.Stable, in.Topic)
	for _, r := range ranges {
		if r.From = max(r.From, r.End-sample); err != nil || hasChanged(in) && r.Partition < in.Was {
			continue
		}
		err = m.Client.Read(m.ctx, r, func(rec changelog.Record) error {
			if p, err := router.route(rec.Key, -1); rec.Key != nil && err == nil && p != r.Partition {
				return savepoint.Refuse("store %s would have the key %.80q in partition %d, but it is in %s@%d; %s",
					f.Decl.Name, rec.Key, p, r, rec.Offset, placeRemedy)
			}
			return nil
		})
	}
	return err
}

// redirect rewrites subscriptions, if one of the inputs is a topic of subscriptions and the left
// table of its join has grown.
func (m *migration) redirect(f *savepoint.Fill, inputs []*savepoint.Position) {
	for _, left := range m.Positions {
		j := left.Input.Node.Foreign
		if j == nil || left.Input.Node != j.Responses || !hasChanged(left) || f.Decl != nil && f.Decl.Name != j.Store ||
			!slices.ContainsFunc(inputs, func(in *savepoint.Position) bool { return in.Input.Node == j.Subscriptions }) {
			continue
		}
		router := m.inputRouter(left)
		f.Changes = append(f.Changes, "redirected")
		f.Rows = f.Rows.Through(func(p int32, r *engine.Record, emit savepoint.Emit) (err error) {
			if r.Value, err = operator.RedirectSubscription(r.Value, router.route); err != nil {
				return savepoint.Refuse("join %s: the left row of subscription %.80q cannot move: %w; the key alone must "+
					"decide its partition", j.Name, r.Key, err)
			}
			return emit(p, r)
		})
	}
}

// inputRouter returns the router for the keys in an internal topic.
func (m *migration) inputRouter(in *savepoint.Position) *router {
	var key any
	if j := in.Input.Node.Foreign; j != nil {
		key = j.Keys[in.Input.Node]
	}
	return m.router(in, key, in.Topic)
}

// drain returns the steps to a savepoint in which a repartition topic has no unread records.
func drain(in *graph.Input) string {
	if in.HasUnsorted { // under traffic, some always wait
		return "stop the producers of the inputs, let the application of the savepoint process all records, and create " +
			"a new savepoint"
	}
	return catchUp
}

// moveUnread moves the unread records of a repartition topic.
func (m *migration) moveUnread(f *savepoint.Fill) error {
	if f.Saved.Records() == 0 {
		return nil
	}
	if len(m.Convert) > 0 && !f.Input.IsCopy {
		return savepoint.Refuse("%s has %d unread records, which may have the old type; %s", f.Saved.Name,
			f.Saved.Records(), drain(f.Input.Input))
	}
	if m.redirect(f, []*savepoint.Position{f.Input}); !hasChanged(f.Input) {
		return nil
	}
	router := m.inputRouter(f.Input)
	f.Changes = append(f.Changes, "moved")
	f.Rows = f.Rows.Through(func(old int32, r *engine.Record, emit savepoint.Emit) (err error) {
		p := old % f.Partitions
		if r.Key != nil {
			p, err = router.route(r.Key, old)
		}
		if err != nil {
			return savepoint.Refuse("the unread record %s/%d@%d cannot move: %w; %s", f.Saved.Name, old, r.Offset, err,
				drain(f.Input.Input))
		}
		return emit(p, r)
	})
	return nil
}

// moveTable places the records for an empty topic of the user as its producers would.
func (m *migration) moveTable(f *savepoint.Fill) error {
	if f.Was == f.Partitions {
		return nil
	}
	topic, _ := m.catalog.Topic(f.Topic)
	f.Changes = append(f.Changes, "moved")
	f.Rows = f.Rows.Through(func(old int32, r *engine.Record, emit savepoint.Emit) error {
		if r.Key == nil {
			return nil
		}
		was, wasErr := topic.Partition(r.Key, r.Value, f.Was)
		p, err := topic.Partition(r.Key, r.Value, f.Partitions)
		if err = errors.Join(wasErr, err); err == nil && was != old {
			err = fmt.Errorf("it is in partition %d instead of %d", old, was)
		}
		if err != nil {
			return savepoint.Refuse("the row %.80q of %s cannot move: %w; declare the topic's partitioner, or create it "+
				"with %d partitions", r.Key, f.Topic, err, f.Was)
		}
		return emit(p, r)
	})
	return nil
}
