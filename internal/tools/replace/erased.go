package replace

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/repair"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/instance/correction"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/tools/erase"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

// A savepoint from before an erasure still has the key. The journal has only its hash, so the key
// is searched among the saved rows, which are then left out. A restore runs no operator, so that
// equals the erasure only if three things hold. Otherwise the restore is refused.
//
//   - The erasure has changed no state under other keys, such as a sum of the table's rows.
//   - The application reads no record again that had written the key before the erasure.
//   - It reads no record again that had looked the key up before the erasure.
//
// A savepoint from after an erasure lacks the key, but --from and --rows can bring it back.

// erasures repeats some entries of the journal on the plan of a restore.
type erasures struct {
	plan   *savepoint.Plan
	flow   *graph.Flow
	stores []*store
	all    []*erasure
}

// store is a store that the restore fills.
type store struct {
	*state.Decl
	fill *savepoint.Fill
	keys *text.Codec // of what Decl.Owner returns
	// leftOut has the erasures whose rows are left out, by key.
	leftOut map[string][]*erasure
}

// erasure is an entry of the journal.
type erasure struct {
	correction.Entry
	app               string // in whose journal it was found first
	isEarlier, isSure bool   // than the savepoint: see savepoint.Manifest.Order

	in   *store
	key  []byte          // nil unless the savepoint has records of it
	rows map[string]bool // the names of its saved rows that have no tombstone
}

func repeatErasures(ctx context.Context, p *savepoint.Plan, entries []*erasure) error {
	if len(entries) == 0 {
		return nil
	}
	ctx = text.ReadOnly(ctx)
	x := &erasures{plan: p, flow: graph.NewFlow(graph.Parents|graph.Repartitions, p.Client.Resolved().Subs...)}
	for _, f := range p.Fills {
		if f.Sub != nil && f.Decl != nil && f.Decl.Source == "" {
			x.stores = append(x.stores, &store{Decl: f.Decl, fill: f, keys: correction.KeysOf(ctx, p.Application, f.Decl),
				leftOut: make(map[string][]*erasure)})
		}
	}
	for _, e := range entries {
		e.in = x.store(e.Store)
		isInBuild := slices.ContainsFunc(p.Client.Graph.Stores(), func(d *state.Decl) bool { return d.Name == e.Store })
		switch {
		case e.in != nil:
			x.all = append(x.all, e)
		case isInBuild || e.FoundNothing():
		case !e.isEarlier || slices.ContainsFunc(p.Positions, x.goesBack):
			return x.refuse(e, "this build lacks that store, so another one may get the key")
		}
	}
	for _, s := range x.stores {
		if err := x.search(ctx, s); err != nil {
			return err
		}
	}
	for _, e := range x.all {
		if err := x.leaveOut(ctx, e); err != nil {
			return err
		}
	}
	if err := x.checkInputs(ctx); err != nil {
		return err
	}
	for _, s := range x.stores {
		s.filter()
	}
	return nil
}

// store returns nil if the restore does not fill the store.
func (x *erasures) store(name string) *store {
	if i := slices.IndexFunc(x.stores, func(s *store) bool { return s.Name == name }); i >= 0 {
		return x.stores[i]
	}
	return nil
}

// rows returns the rows of a store, without a migration if that keeps their keys.
func (x *erasures) rows(s *store) savepoint.Rows {
	if t := s.fill.Saved; t != nil && t.Role == savepoint.Changelog {
		return x.plan.Savepoint.Rows(t)
	}
	return s.fill.Rows
}

// search finds the keys that were erased from a store.
func (x *erasures) search(ctx context.Context, s *store) error {
	own := slices.DeleteFunc(slices.Clone(x.all), func(e *erasure) bool {
		return e.in != s || e.isEarlier && !s.isLoaded() && !e.mayBeLater()
	})
	if len(own) == 0 {
		return nil
	}
	return x.rows(s)(ctx, func(partition int32, r *engine.Record) error {
		key, err := s.Owner(r.Key)
		if err != nil { // the row belongs to no key
			return nil
		}
		for _, e := range own {
			if e.isOf(key) && e.covers(s, r.Key) {
				e.found(key, partition, r)
			}
		}
		return nil
	})
}

// isOf reports whether a key, as Decl.Owner has it, is the erased one.
func (e *erasure) isOf(key []byte) bool {
	if e.key != nil {
		return string(key) == string(e.key)
	}
	return erase.IsOf(e.Entry, key)
}

// covers reports whether a row of the key is in the erased window, if only one was erased.
func (e *erasure) covers(s *store, name []byte) bool {
	if e.Window.IsZero() {
		return true
	}
	_, start, _, err := s.Split(name)
	return err == nil && start == e.Window.UnixMilli()
}

func (e *erasure) found(key []byte, partition int32, r *engine.Record) {
	if e.key == nil {
		e.key = append([]byte{}, key...)
	}
	// Producers may have sent the key to two partitions. A tombstone in one leaves the other's row.
	name := fmt.Sprint(partition, " ", string(r.Key))
	if r.Value == nil {
		delete(e.rows, name)
	} else {
		e.rows[name] = true
	}
}

// String names no key: what was erased must not live on in a log.
func (e *erasure) String() string {
	reason := ""
	if e.Reason != "" {
		reason = fmt.Sprintf(" (reason %q)", e.Reason)
	}
	return fmt.Sprintf("a key was erased from store %q at %s%s", e.Store, e.Time.UTC().Format(time.RFC3339), reason)
}

// refuse says why the restore cannot keep an erasure, and what to do instead.
func (x *erasures) refuse(e *erasure, format string, args ...any) error {
	s, why := x.plan.Savepoint, fmt.Sprintf(format, args...)
	switch {
	case e.isEarlier:
		return savepoint.Refuse("%s, before the savepoint, and %s; give a later --from", e, why)
	case s.Application != e.app:
		return savepoint.Refuse("%s, and %s; restore a savepoint of %s from after the erasure", e, why, e.app)
	}
	stores := x.backfillable()
	if len(stores) == 0 || len(x.plan.Deleted) == 0 { // a backfill needs the present state
		return savepoint.Refuse("%s, after the savepoint, and %s; restore a savepoint from after the erasure", e, why)
	}
	return savepoint.Refuse("%s, after the savepoint, and %s; start the instances, and repair the wrong stores with "+
		"`backfill STORE --start %s`, which repeats the erasure, and can replace %s%s", e, why, s.Dir,
		strings.Join(stores, ", "), x.plan.Client.Repairs.Conditions())
}

// backfillable returns the stores that a backfill from the savepoint can replace.
func (x *erasures) backfillable() (names []string) {
	isErasedSince := func(store string) bool {
		return slices.ContainsFunc(x.all, func(e *erasure) bool {
			return e.Store == store && !e.isEarlier && !e.FoundNothing()
		})
	}
	g, situation := x.plan.Client.Resolved(), repair.Situation{IsCorrected: isErasedSince}
	for _, s := range x.stores {
		if !s.Layout.IsInternal && repair.CanBackfill(g, situation, s.Name) {
			names = append(names, s.Name)
		}
	}
	return names
}

// isLoaded reports whether the rows of a store, if it gets any, come from a file of --rows.
func (s *store) isLoaded() bool { return s.fill.Saved == nil }

// mayBeLater reports whether a saved row would contradict the clocks: the task has read nothing
// between the erasure and the savepoint. Expired windows outlast an erasure, and tell nothing.
func (e *erasure) mayBeLater() bool {
	return !e.isSure && !e.FoundNothing() && e.in.Layout.Form.Tail() == 0
}

// checkEarlier refuses rows of a key that was erased before the savepoint. They cannot be left out,
// because they may be from later records.
func (x *erasures) checkEarlier(ctx context.Context, e *erasure) error {
	if len(e.rows) == 0 {
		return nil
	}
	if !e.in.isLoaded() {
		return savepoint.Refuse("%s, at about the time of the savepoint, which still has it; restore a later savepoint", e)
	}
	// The file may be an export of the savepoint, to which later records have brought the key back.
	s, saved := x.plan.Savepoint, &erasure{Entry: e.Entry, key: e.key, rows: make(map[string]bool)}
	err := s.Rows(s.Log(e.in.Decl))(ctx, func(partition int32, r *engine.Record) error {
		if key, err := e.in.Owner(r.Key); err == nil && saved.isOf(key) && saved.covers(e.in, r.Key) {
			saved.found(key, partition, r)
		}
		return nil
	})
	if err != nil || len(saved.rows) > 0 {
		return err
	}
	return savepoint.Refuse("%s, and the file of --rows has it; take its rows out of the file", e)
}

// hasVisited reports whether the command of an erasure has an entry for a store.
func (x *erasures) hasVisited(e *erasure, store string) bool {
	return slices.ContainsFunc(x.all, func(other *erasure) bool {
		return other.Store == store && other.Command() == e.Command()
	})
}

// leaveOut takes the key out of the stores of its operator, and of the tables that follow it.
func (x *erasures) leaveOut(ctx context.Context, e *erasure) error {
	if e.isEarlier {
		return x.checkEarlier(ctx, e)
	}
	if len(e.rows) == 0 {
		// Such an entry may be of a key in a table upstream, whose window has expired there.
		if !e.FoundNothing() && e.in.Layout.Erasure.IsMember != nil && e.in.fill.Saved.Records() > 0 {
			return x.refuse(e, "its saved groups may still have the key")
		}
		return nil
	}
	e.in.leaveOut(e, e.key)
	key, err := e.in.keys.Decode(e.key)
	if err != nil {
		return fmt.Errorf("read an erased key of store %q: %w", e.Store, err)
	}
	changed, regrouped, joined := x.reach(e)
	for _, n := range changed {
		for _, s := range x.storesOf(n) {
			isSameKey := s.keys.Type() == e.in.keys.Type()
			lacksWindows := !e.Window.IsZero() && s.Layout.Form.Tail() == 0
			switch {
			case s == e.in:
			case slices.Contains(regrouped, n):
				return x.refuse(e, "store %q has saved rows that follow from it", s.Name)
			case x.hasVisited(e, s.Name), n.IsProcessor && !isSameKey: // by its own entry, or not at all
			case n.IsProcessor:
				err = x.checkLacks(ctx, e, s, key)
			case slices.Contains(joined, n) || !isSameKey || lacksWindows:
				return x.refuse(e, "store %q has saved rows that follow from it", s.Name)
			default:
				var encoded []byte
				encoded, err = s.keys.Encode(key)
				s.leaveOut(e, encoded)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// reach returns the nodes that an erasure has changed or sent a delete to. Of those, regrouped get
// it under other keys or as an event, and joined may keep a row without the erased one.
func (x *erasures) reach(e *erasure) (changed, regrouped, joined []*graph.Node) {
	writers := x.flow.Writers[e.Store]
	sendsNoDeletes := func(n *graph.Node) bool { return n.DropsDeletes || n.Sends == graph.Finals || n.IsProcessor }
	isOwn := func(n *graph.Node) bool { return slices.Contains(writers, n) }
	changed = x.flow.Downstream(func(n *graph.Node) bool {
		return sendsNoDeletes(n) || isOwn(n) && n.Sends != graph.Updates
	}, writers...)
	for _, n := range changed {
		isOfOperator := isOwn(n) || slices.Contains(n.Together, e.Store)
		switch {
		case isOfOperator || n.DropsDeletes || n.Sends == graph.Finals:
		case n.Keys == graph.OtherKeys || n.Sends != graph.Updates:
			regrouped = append(regrouped, n)
		case len(n.Parents) > 1 && !n.OnlyForwards:
			joined = append(joined, n)
		}
	}
	return changed, x.flow.Downstream(sendsNoDeletes, regrouped...), x.flow.Downstream(sendsNoDeletes, joined...)
}

// storesOf returns the stores of a node's operator that the restore fills.
func (x *erasures) storesOf(n *graph.Node) []*store {
	return slices.DeleteFunc(slices.Clone(x.stores), func(s *store) bool {
		return !slices.Contains(n.Together, s.Name) && !slices.Contains(x.flow.Writers[s.Name], n)
	})
}

// checkLacks refuses a key in another store of a processor. The journal does not say whether the
// erasure has included that store.
func (x *erasures) checkLacks(ctx context.Context, e *erasure, s *store, key any) error {
	encoded, err := s.keys.Encode(key)
	if err != nil {
		return err
	}
	return x.rows(s)(ctx, func(_ int32, r *engine.Record) error {
		if owner, err := s.Owner(r.Key); err == nil && string(owner) == string(encoded) {
			return x.refuse(e, "the journal does not tell whether also from store %q", s.Name)
		}
		return nil
	})
}

func (s *store) leaveOut(e *erasure, key []byte) {
	s.leftOut[string(key)] = append(s.leftOut[string(key)], e)
}

// leavesOut reports whether the store loses rows to an erasure.
func (s *store) leavesOut(e *erasure) bool {
	for _, all := range s.leftOut {
		if slices.Contains(all, e) {
			return true
		}
	}
	return false
}

// filter changes the rows that the restore writes.
func (s *store) filter() {
	if len(s.leftOut) == 0 {
		return
	}
	s.fill.Changes = append(s.fill.Changes, fmt.Sprintf("leave out erased keys: %d", len(s.leftOut)))
	s.fill.Rows = s.fill.Rows.Through(func(partition int32, r *engine.Record, emit savepoint.Emit) error {
		key, err := s.Owner(r.Key)
		if err == nil && slices.ContainsFunc(s.leftOut[string(key)], func(e *erasure) bool { return e.covers(s, r.Key) }) {
			return nil
		}
		return emit(partition, r)
	})
}
