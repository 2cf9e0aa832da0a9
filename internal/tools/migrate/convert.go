package migrate

import (
	"cmp"
	"errors"
	"reflect"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
	"github.com/kolkstreams/kolk/serde"
)

// convert passes the values of a store through the function of the user.
func (m *migration) convert(f *savepoint.Fill) error {
	d, given := f.Decl, m.funcOf(f.Decl.Name)
	switch {
	case given.Convert == nil || given.Old == nil:
		return savepoint.Refuse("this build has no cli.ConvertValues for store %s; add one to Service.Migrations", d.Name)
	case f.Saved == nil || f.Saved.Role != savepoint.Changelog:
		return savepoint.Refuse("the savepoint has no changelog of store %s; keep the name and the store.Version", d.Name)
	case d.Layout.Value == nil:
		return savepoint.Refuse("store %s has a layout of its operator, which cannot be converted; use serde.Converted, "+
			"or give the operator another name and lose its state", d.Name)
	}
	from := text.NewCodec(text.ReadOnly(m.ctx), given.Old, serde.Target{Topic: f.Saved.Name, Use: serde.Owns})
	to := text.NewCodec(m.ctx, d.Layout.Value, serde.Target{Topic: f.Topic, Use: serde.Owns})
	if got := reflect.TypeOf(given.Convert).Out(0); got != to.Type() {
		return savepoint.Refuse("cli.ConvertValues for store %s returns %v; let it return %v", d.Name, got, to.Type())
	}
	old := *d
	if old.Value, old.ValueSerdes = from.Name(), []any{given.Old}; d.Layout.ValueName != nil {
		old.Value = d.Layout.ValueName(given.Old)
	}
	f.Reader, f.Changes = &old, append(f.Changes, "converted")
	x := conversion{f, from, given.Convert}
	f.Rows = f.Rows.Through(func(p int32, r *engine.Record, emit savepoint.Emit) error {
		err := x.each(r, func(b *[]byte, v any) (err error) {
			*b, err = to.Encode(v)
			return err
		})
		if err != nil {
			return err
		}
		return emit(p, r)
	})
	return m.checkPartners(x)
}

// conversion is the function of the user for the values of a store.
type conversion struct {
	*savepoint.Fill
	from *text.Codec
	f    any
}

// each calls visit for the bytes of each value in a row, with the result of the function.
func (x conversion) each(r *engine.Record, visit func(b *[]byte, converted any) error) (err error) {
	convert := func(b *[]byte) error {
		if *b == nil {
			return nil
		}
		v, err := x.from.Decode(*b)
		if err == nil {
			v, err = call(x.f, v)
		}
		if err == nil {
			err = visit(b, v)
		}
		return err
	}
	if d := x.Decl; d.Layout.Rewrite != nil && r.Value != nil {
		r.Value, err = d.Layout.Rewrite(r.Value, convert)
	} else if !d.IsAuxiliary(r.Key) {
		err = convert(&r.Value)
	}
	if err != nil {
		return savepoint.Refuse("convert row %.80q of store %s: %w; correct cli.ConvertValues, which also gets earlier "+
			"values of a row", r.Key, x.Decl.Name, err)
	}
	return nil
}

// decodeFirst refuses serdes that cannot read the first row. Formats do not tell all serdes apart:
// they have only the first word of a name.
func decodeFirst(f *savepoint.Fill, store *text.Store) {
	isRead := f.Decl.Layout.IsInternal
	f.Rows = f.Rows.Through(func(p int32, r *engine.Record, emit savepoint.Emit) error {
		if !isRead && r.Value != nil && !f.Decl.IsAuxiliary(r.Key) {
			if _, err := store.Row(r.Key, r.Value, r.Time); err != nil {
				return savepoint.Refuse("%w; restore with the serdes that have written the rows, or declare "+
					"cli.ConvertValues and give --convert %s", err, f.Decl.Name)
			}
			isRead = true
		}
		return emit(p, r)
	})
}

// checkSubscribed refuses new values for the left table of a foreign-key join.
func (m *migration) checkSubscribed(f *savepoint.Fill) error {
	for _, n := range f.Sub.Nodes {
		if j := n.Foreign; j != nil && n == j.Resolver && slices.Contains(n.Lookups, f.Decl.Name) {
			return savepoint.Refuse("store %s is the left table of the foreign-key join %s, whose subscriptions have hashes "+
				"of its rows; send new rows to the input instead, or use serde.Converted", f.Decl.Name, j.Name)
		}
	}
	return nil
}

// fromSource makes a changelog for a table that had topology.SourceIsChangelog.
func (m *migration) fromSource(f *savepoint.Fill, store *text.Store) error {
	topic, _ := m.catalog.Topic(f.Saved.Name)
	needsSource := func(in *savepoint.Position) bool { return in.Input.IsCaptured || in.Input.HasOwnTime }
	if slices.ContainsFunc(m.Feeders(f), needsSource) {
		return savepoint.Refuse("table %s takes times or deletes from its values, so only its source can make rows of the "+
			"saved records; keep topology.SourceIsChangelog, and restore when %s is a new, empty topic", f.Decl.Name,
			f.Saved.Name)
	}
	f.Changes = append(f.Changes, "from "+f.Saved.Name)
	isNoted := false
	f.Rows = f.Rows.Through(func(p int32, r *engine.Record, emit savepoint.Emit) error {
		key, keyErr := topic.Key.Decode(r.Key, r.Headers...)
		value, err := topic.Value.Decode(r.Value, r.Headers...)
		err = cmp.Or(keyErr, err)
		if _, isUnbound := errors.AsType[*state.Unbound](err); isUnbound || current.IsOutage(err) {
			return err
		}
		if err != nil && !isNoted {
			isNoted = true
			m.Note("Records that cannot be decoded leave no row, such as %s/%d@%d: %v.", f.Saved.Name, p, r.Offset, err)
		}
		if err != nil || r.Key == nil {
			return nil
		}
		r.Key, keyErr = store.Key.Encode(key)
		r.Value, err = store.Value.Encode(value)
		if r.Headers, err = nil, cmp.Or(keyErr, err); err != nil {
			return savepoint.Refuse("make a row of %s/%d@%d: %w", f.Saved.Name, p, r.Offset, err)
		}
		return emit(p, r)
	})
	return nil
}
