package backfill

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/instance/correction"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/tools/erase"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

// The inputs still have the records of an erased key, and the journal has only its hash. So the
// key is searched among the recomputed rows, and erased there at the pause. The operators then
// take it out of the stores downstream.

// Correction is an entry of the journal that may concern the replaced stores.
type Correction struct {
	correction.Entry
	// Outcomes says, by store, what has become of the key. It is empty if the key was not found.
	Outcomes map[string]string `json:"outcomes"`

	stores     []*store // that may have the key
	isSearched bool
	key        []byte // nil until it is found
	keyJSON    string
	// keptWindows has the starts of the windows in which the key has got records since.
	keptWindows map[*store][]int64
	// memberOf has the starts of the windows in which the application's rankings and distinct
	// counts have the key.
	memberOf map[*store][]int64
}

// The outcomes.
const (
	staysErased  = "stays erased"
	keepsRows    = "keeps its present rows"
	isRecomputed = "is recomputed from all its records"
)

// readJournal adds the entries that Corrections lacks.
func (p *Plan) readJournal(ctx context.Context) error {
	journal, err := correction.Journal(ctx, p.c.Cluster)
	for _, e := range journal {
		isKnown := slices.ContainsFunc(p.Corrections, func(c *Correction) bool { return c.ID == e.ID && c.Store == e.Store })
		isInStart := p.o.Start != nil && p.o.Start.Includes(e)
		if isKnown || isInStart {
			continue
		}
		nodes := p.scope.replaces.OperatorOf(e.Store)
		erasesKey := e.Op == correction.Erase && e.Window.IsZero()
		c := &Correction{Entry: e, Outcomes: make(map[string]string), keptWindows: make(map[*store][]int64)}
		c.stores = filter(p.scope.stores, func(s *store) bool {
			// A store that was added after the erasure has no entry of its own.
			isSibling := erasesKey && s.isReplaced && !s.followsTable() && p.scope.shareKeys(nodes, s.nodes)
			return s.isTable() && (s.Name == e.Store || isSibling)
		})
		if erasesKey || overlap(nodes, p.scope.upstream) {
			p.Corrections = append(p.Corrections, c)
		}
	}
	if p.o.All {
		return cmp.Or(err, p.checkErasures())
	}
	return cmp.Or(err, p.checkProcessorCorrections())
}

// followsTable reports whether the rows of a store follow from those of tables upstream.
func (s *store) followsTable() bool {
	return !slices.ContainsFunc(s.nodes, func(n *graph.Node) bool { return n.TakesEvents() || n.ReplacesRows })
}

// findCorrectedKeys hashes each key for each new entry, so it is first called before the pause.
func (x *execution) findCorrectedKeys() error {
	open := filter(x.Corrections, func(c *Correction) bool { return !c.isSearched && len(c.stores) > 0 })
	if len(open) == 0 {
		return nil
	}
	for _, c := range open {
		c.isSearched = true
	}
	return x.ledger.walkStores(func(s *store, want, _ row) error {
		key, err := s.Owner(want.Key)
		if err != nil { // a row of an index
			return nil
		}
		for _, c := range open {
			// The entry's partition is no help: a restore may have moved the key to another one.
			if c.key != nil || !slices.Contains(c.stores, s) {
				continue
			}
			if erase.IsOf(c.Entry, key) {
				c.key, c.keyJSON = append([]byte{}, key...), x.keyJSON(s, key)
			}
		}
		return nil
	})
}

func (x *execution) keyJSON(s *store, key []byte) string {
	value, _ := correction.KeysOf(x.job.Env.Context, x.c.Application, s.Decl).JSON(key) // else it has the raw bytes
	return string(value)
}

// owner is a key in a store of a task.
type owner struct {
	*store
	partition int32
	key       string
}

// repeatCorrections makes the recomputation agree with the application about corrected keys.
func (x *execution) repeatCorrections(ctx context.Context, at recompute.Position) error {
	err := cmp.Or(x.readJournal(ctx), x.findCorrectedKeys())
	found := filter(x.Corrections, func(c *Correction) bool { return c.key != nil })
	if err != nil || len(found) == 0 {
		return err
	}
	keys := make(map[string]bool)
	for _, c := range found {
		keys[string(c.key)] = true
		c.memberOf = make(map[*store][]int64)
	}
	present := make(map[owner]map[string][]byte) // the application's rows, by name
	var owners []owner                           // upstream first
	err = x.ledger.walkStores(func(s *store, _, got row) error {
		noteMember(found, s, got)
		key, err := s.Owner(got.Key)
		if err != nil || !keys[string(key)] {
			return nil
		}
		o := owner{s, got.partition, string(key)}
		if present[o] == nil {
			present[o], owners = make(map[string][]byte), append(owners, o)
		}
		if got.Value != nil {
			present[o][string(got.Key)] = bytes.Clone(got.Value)
		}
		return nil
	})
	for _, o := range owners {
		for _, c := range found {
			if err == nil && string(c.key) == o.key && slices.Contains(c.stores, o.store) {
				c.Outcomes[o.Name], err = x.repeat(c, o, present[o], at)
			}
		}
	}
	return err
}

// noteMember adds a row of the application to memberOf, for the corrections of its key.
func noteMember(corrections []*Correction, s *store, r row) {
	isMember := s.Layout.Erasure.IsMember
	if isMember == nil || r.Value == nil {
		return
	}
	_, start, _, err := s.Split(r.Key) // its key is only the group
	if err != nil {
		return
	}
	name := r.Key[:len(r.Key)-s.Layout.Form.Tail()]
	for _, c := range corrections {
		if isMember(name, c.key) {
			c.memberOf[s] = append(c.memberOf[s], start)
		}
	}
}

// repeat applies a correction to one store of a task, and returns the outcome.
func (x *execution) repeat(c *Correction, o owner, present map[string][]byte, at recompute.Position) (string, error) {
	if c.Op == correction.Set && o.isReplaced {
		return isRecomputed, nil
	}
	var task *local.Task
	for t := range x.run.Tasks {
		if t.Sub == o.sub && t.Partition == o.partition {
			task = t
		}
	}
	rows, err := c.rowsIn(task, o.Decl, false)
	if err != nil {
		return "", err
	}
	valueOf := func(f state.Found) []byte { return present[string(o.Join(f.Key, f.Lo, f.Hi))] }
	together := filter(o.sub.Stores, func(d *state.Decl) bool { return slices.Contains(o.nodes[0].Together, d.Name) })
	isPresent := func(f state.Found) bool { return valueOf(f) != nil || o.hasPartOfSession(f, present) }
	if !slices.ContainsFunc(rows, isPresent) {
		return staysErased, cmp.Or(x.erase(c, task, together), x.eraseMember(c, o.store))
	}
	hasOnlyLastRecord := o.isReplaced && !slices.ContainsFunc(o.nodes, (*graph.Node).TakesEvents)
	if hasOnlyLastRecord || o.followsTable() || x.hasKeptHistory(c, o.store, at) {
		return isRecomputed, nil
	}
	// The key has got records since. The log does not say which, so only its present rows are right.
	_, isTable := o.sub.Tables[o.Name]
	if len(together) > 1 || !isTable || o.Layout.Form == state.BySession {
		if x.o.AllowsErasedHistory || !o.isReplaced { // checkUpstream judges the latter
			return isRecomputed, nil
		}
		return "", savepoint.Refuse("key %s was erased and has rows in store %q, so its erased records would count "+
			"again; erase it there, or accept that with --allow-erased-history", c.keyJSON, o.Name)
	}
	for i := 0; i < len(rows) && err == nil; i++ {
		value := valueOf(rows[i])
		if value != nil && o.Layout.Form.Tail() > 0 {
			c.keptWindows[o.store] = append(c.keptWindows[o.store], rows[i].Lo)
		}
		err = x.run.Correct(task, o.slot(), rows[i:i+1], value)
	}
	if err == nil && c.Op == correction.Erase {
		err = x.eraseMember(c, o.store)
	}
	return keepsRows, err
}

// hasPartOfSession reports whether some rows have a session within a recomputed one. That begins
// earlier if it has erased records, and erasing it again would delete the newer ones too.
func (s *store) hasPartOfSession(f state.Found, rows map[string][]byte) bool {
	if s.Layout.Form != state.BySession {
		return false
	}
	for name := range rows {
		_, start, end, err := s.Split([]byte(name))
		if err == nil && start <= f.Hi && end >= f.Lo {
			return true
		}
	}
	return false
}

// hasKeptHistory reports whether a store has all records of a key that was erased elsewhere: it was
// there from the start, and the erase has left it out.
func (x *execution) hasKeptHistory(c *Correction, s *store, at recompute.Position) bool {
	isCorrected := c.Store == s.Name || slices.ContainsFunc(x.Corrections, func(other *Correction) bool {
		return other.Op == correction.Erase && other.Store == s.Name && bytes.Equal(other.key, c.key)
	})
	isNew := slices.ContainsFunc(s.nodes, func(n *graph.Node) bool { return x.job.SinceOf(n, at) >= 0 })
	// After a backfill, the offsets no longer show that the store was new.
	return !isCorrected && !isNew && !meta.IsBackfilled(s.Decl, slices.Collect(maps.Values(at)))
}

// erase takes a key from the stores of an operator, as `state erase` does: the internal ones first.
func (x *execution) erase(c *Correction, task *local.Task, stores []*state.Decl) error {
	internal := filter(stores, func(d *state.Decl) bool { return d.Layout.IsInternal })
	tables := filter(stores, func(d *state.Decl) bool { return !d.Layout.IsInternal })
	for _, d := range slices.Concat(internal, tables) {
		if why := d.Layout.Erasure.Refusal; why != "" {
			return savepoint.Refuse("an erased key would return to store %q, which cannot erase it: %s", d.Name, why)
		}
		rows, err := c.rowsIn(task, d, false)
		if err == nil && len(rows) > 0 {
			err = x.run.Correct(task, slices.Index(task.Sub.Stores, d), rows, nil)
		}
		if err != nil {
			return fmt.Errorf("erase a key from store %q again: %w", d.Name, err)
		}
	}
	return nil
}

// rowsIn returns the recomputed rows of the key, without windows that began after the correction.
func (c *Correction) rowsIn(t *local.Task, d *state.Decl, asMember bool) (rows []state.Found, _ error) {
	selection, hasWindows := state.Selection{Key: c.key, Start: -1, AsMember: asMember}, d.Layout.Form.Tail() > 0
	if hasWindows && !c.Window.IsZero() {
		selection.Start = c.Window.UnixMilli()
	}
	err := d.RowsOf(t.Stores().Named(d.Name), selection, t.Clocks().CommittedTime(), func(f state.Found) bool {
		if !hasWindows || f.Lo <= c.Time.UnixMilli() {
			f.Key, f.Value = bytes.Clone(f.Key), append([]byte{}, f.Value...)
			rows = append(rows, f)
		}
		return true
	})
	return rows, err
}

// eraseMember takes a key out of the rankings and distinct counts of a windowed table. They may
// retain a window that has expired in the table, which then sends no delete.
func (x *execution) eraseMember(c *Correction, table *store) error {
	for _, s := range x.scope.replaced() {
		if s.Layout.Erasure.IsMember == nil || x.scope.tableBefore(s) != table.Name {
			continue
		}
		for t := range x.run.Tasks {
			if t.Sub != s.sub {
				continue
			}
			rows, err := c.rowsIn(t, s.Decl, true)
			if err != nil {
				return fmt.Errorf("find an erased key in store %q: %w", s.Name, err)
			}
			rows, err = x.erasedMembers(erasure{c, table}, s, rows)
			if err != nil {
				return err
			}
			if len(rows) > 0 {
				err = x.run.EraseMember(t, s.slot(), rows, c.key)
			}
			if err != nil {
				return fmt.Errorf("erase a key from store %q again: %w", s.Name, err)
			}
		}
	}
	return nil
}

// erasedMembers selects the recomputed rows of a ranking or distinct count that must be erased. If
// the application has the key in such a window, it may have got records since. The table no longer
// has their value, so the row can be neither erased nor corrected.
func (x *execution) erasedMembers(e erasure, s *store, rows []state.Found) (erased []state.Found, _ error) {
	name := cmp.Or(s.Layout.Erasure.Like, s.Decl).Name
	for _, f := range rows {
		switch {
		case !e.covers(f.At, time.UnixMilli(f.Lo)):
		case !slices.Contains(e.memberOf[s], f.Lo):
			erased = append(erased, f)
		case x.o.AllowsErasedHistory:
			e.keptWindows[e.in] = append(e.keptWindows[e.in], f.Lo)
			e.Outcomes[name] = isRecomputed
		default:
			return nil, savepoint.Refuse("key %s was erased and is in a window of store %q that has expired in %q, "+
				"so its erased records would count again; erase it with --all-stores, or accept that with "+
				"--allow-erased-history", e.keyJSON, name, e.in.Name)
		}
	}
	return erased, nil
}

// tableBefore returns the name of the table whose rows a store has in its groups.
func (s *scope) tableBefore(groups *store) string {
	for _, n := range s.records.Upstream(nil, groups.nodes...) { // the nearest first
		d := s.StoreOf(n)
		if d.Name != "" && !d.Layout.IsInternal && !d.Derived && !slices.Contains(groups.nodes, n) {
			return d.Name
		}
	}
	return ""
}
