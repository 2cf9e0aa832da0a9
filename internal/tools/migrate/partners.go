package migrate

import (
	"fmt"
	"hash/maphash"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

// Some operators keep a second store that must agree with the values of the first.

// partners returns the stores whose rows must agree with the values of a store.
func (m *migration) partners(f *savepoint.Fill) (all []*savepoint.Fill) {
	follows := func(a, b *state.Decl) bool { // the values of a follow from b, or b has copies of them
		return slices.Contains(b.Layout.Repeats, a.Name) || b.Layout.Decides && !a.Layout.IsInternal &&
			slices.ContainsFunc(f.Sub.Nodes, func(n *graph.Node) bool {
				return slices.Contains(n.Together, a.Name) && slices.Contains(n.Together, b.Name)
			})
	}
	for _, o := range m.Fills {
		if o != f && o.Sub == f.Sub && o.Decl != nil && (follows(f.Decl, o.Decl) || follows(o.Decl, f.Decl)) {
			all = append(all, o)
		}
	}
	return all
}

// checkLoadable refuses a file for a store whose partner would not know its rows.
func (m *migration) checkLoadable(f *savepoint.Fill) error {
	for _, o := range m.partners(f) {
		return savepoint.Refuse("store %s must agree with store %s, so only its operator can write its rows: send "+
			"records to the input instead", f.Decl.Name, o.Decl.Name)
	}
	return nil
}

// checkPartners refuses a conversion after which the stores of an operator would disagree.
func (m *migration) checkPartners(x conversion) (err error) {
	for _, o := range m.partners(x.Fill) {
		switch l := o.Decl.Layout; {
		case err != nil || o.Saved.Records() == 0:
		case l.Value != nil && !slices.Contains(m.Convert, o.Decl.Name):
			err = savepoint.Refuse("store %s has the same values as store %s; declare the function for both, and also give "+
				"--convert %[1]s", o.Decl.Name, x.Decl.Name)
		case l.Value != nil:
			err = m.checkSame(x, o)
		case l.Score != nil:
			err = m.checkScores(x, o)
		default:
			err = m.checkUnchanged(x, o)
		}
	}
	if err == nil && x.Decl.Layout.Score != nil {
		return m.checkScores(x, x.Fill)
	}
	return err
}

// rowID stands for a row, so that memory does not depend on the length of names.
type rowID struct {
	partition int32
	name      uint64
}

var seed = maphash.MakeSeed()

func idOf(partition int32, name []byte) rowID { return rowID{partition, maphash.Bytes(seed, name)} }

// lastFault returns the name of a row for whose last record isWrong holds with one of its values.
// Earlier records do not count: a partner has only what is there now.
func (m *migration) lastFault(x conversion, isWrong func(id rowID, b []byte, converted any) (bool, error)) (
	name string, ok bool, err error) {
	wrong := make(map[rowID]string)
	err = m.Savepoint.Rows(x.Saved)(m.ctx, func(p int32, r *engine.Record) error {
		id := idOf(p, r.Key)
		delete(wrong, id)
		return x.each(r, func(b *[]byte, v any) error {
			is, err := isWrong(id, *b, v)
			if is {
				wrong[id] = string(r.Key[:min(len(r.Key), 40)])
			}
			return err
		})
	})
	for _, each := range wrong {
		if !ok || each < name {
			name, ok = each, true
		}
	}
	return name, ok, err
}

// checkScores refuses values that this build would rank otherwise than the index does.
func (m *migration) checkScores(x conversion, index *savepoint.Fill) error {
	l, scores := index.Decl.Layout, make(map[rowID]uint64)
	err := m.Savepoint.Rows(index.Saved)(m.ctx, func(p int32, r *engine.Record) error {
		name, err := state.Cut(r.Key, 0, l.Form.Tail())
		l.Scores(name, r.Value, func(ranked, score []byte) {
			scores[idOf(p, slices.Concat(ranked, r.Key[len(name):]))] = maphash.Bytes(seed, score)
		})
		return err
	})
	if err != nil {
		return err
	}
	name, isWrong, err := m.lastFault(x, func(id rowID, _ []byte, v any) (bool, error) {
		was, isRanked := scores[id]
		score, err := call(l.Score, v)
		return err == nil && isRanked && was != maphash.Bytes(seed, score.([]byte)), err
	})
	if err == nil && isWrong {
		return savepoint.Refuse("row %q of store %s would get another score, and store %s would rank it by the old one; "+
			"let the score function give converted values their old scores; or declare a new store.Version, with which "+
			"the ranking starts empty", name, x.Decl.Name, index.Decl.Name)
	}
	return err
}

// checkSame refuses functions that give the two copies of a value different results.
func (m *migration) checkSame(x conversion, o *savepoint.Fill) error {
	other := m.funcOf(o.Decl.Name).Convert
	if other == nil || x.Decl.Layout.Score != nil { // convert refuses the first; an index has more than the slots
		return nil
	}
	name, differs, err := m.lastFault(x, func(_ rowID, b []byte, v any) (bool, error) {
		copied, err := x.from.Decode(b)
		if err == nil {
			copied, err = call(other, copied)
		}
		return !text.Equal(copied, v) && fmt.Sprintf("%#v", copied) != fmt.Sprintf("%#v", v), err // for NaN
	})
	if err == nil && differs {
		return savepoint.Refuse("row %q of store %s would get another value than its copy in store %s; declare the same "+
			"function for both, whose result depends on the value alone", name, x.Decl.Name, o.Decl.Name)
	}
	return err
}

// hasRows reports whether a saved store has a row that is neither deleted nor ignored.
func (m *migration) hasRows(f *savepoint.Fill, ignores func(key []byte) bool) (bool, error) {
	live := make(map[rowID]struct{})
	err := m.Savepoint.Rows(f.Saved)(m.ctx, func(p int32, r *engine.Record) error {
		if live[idOf(p, r.Key)] = struct{}{}; r.Value == nil || ignores(r.Key) {
			delete(live, idOf(p, r.Key))
		}
		return nil
	})
	return len(live) > 0, err
}

// checkUnchanged refuses other values while a partner that cannot be converted has rows.
func (m *migration) checkUnchanged(x conversion, o *savepoint.Fill) error {
	if has, err := m.hasRows(o, func([]byte) bool { return false }); !has || err != nil {
		return err
	}
	name, isChanged, err := m.lastFault(x, func(_ rowID, b []byte, v any) (bool, error) {
		was, err := x.from.Decode(b) // again, because the function may have changed it
		return !text.Equal(was, v), err
	})
	if err == nil && isChanged {
		return savepoint.Refuse("row %q of store %s would get another value, and no longer agree with store %s, which "+
			"cannot be converted; change the values downstream of the operator; or declare a new store.Version, with "+
			"which both start empty", name, x.Decl.Name, o.Decl.Name)
	}
	return err
}
