package backfill

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/instance/correction"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
	"github.com/kolkstreams/kolk/serde"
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
		isInStart := p.o.Start != nil && e.Time.Before(p.o.Start.Created)
		if isKnown || isInStart {
			continue
		}
		nodes := p.scope.operatorOf(e.Store)
		erasesKey := e.Op == correction.Erase && e.Window.IsZero()
		c := &Correction{Entry: e, Outcomes: make(map[string]string)}
		c.stores = filter(p.scope.stores, func(s *store) bool {
			// A store that was added after the erasure has no entry of its own.
			isSibling := erasesKey && s.isReplaced && !s.followsTable() && p.scope.shareKeys(nodes, s.nodes)
			return !s.Layout.IsInternal && (s.Name == e.Store || isSibling)
		})
		if erasesKey || overlap(nodes, p.scope.upstream) {
			p.Corrections = append(p.Corrections, c)
		}
	}
	return err
}

// followsTable reports whether the rows of a store follow from those of tables upstream.
func (s *store) followsTable() bool {
	return !slices.ContainsFunc(s.nodes, func(n *graph.Node) bool { return takesEvents(n) || n.ReplacesRows })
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
			isElsewhere := c.Store == s.Name && !c.FoundNothing() && c.Partition != want.partition
			if c.key != nil || isElsewhere || !slices.Contains(c.stores, s) {
				continue
			}
			exact := c.Entry
			exact.Tail = 0 // Owner has cut it off
			if exact.Concerns(c.Store, key) {
				c.key, c.keyJSON = append([]byte{}, key...), x.keyJSON(s, key)
			}
		}
		return nil
	})
}

func (x *execution) keyJSON(s *store, key []byte) string {
	at := serde.Target{Topic: graph.Changelog(x.c.Application, cmp.Or(s.Layout.Erasure.Like, s.Decl)), Key: true,
		Use: serde.Owns}
	value, _ := text.NewCodec(x.job.Env.Context, s.OwnerSerde(), at).JSON(key) // else it has the raw bytes
	return string(value)
}

// owner is a key in a store of a task.
type owner struct {
	*store
	partition int32
	key       string
}

// repeatCorrections makes the recomputation agree with the application about corrected keys.
func (x *execution) repeatCorrections(ctx context.Context) error {
	err := cmp.Or(x.readJournal(ctx), x.findCorrectedKeys())
	found := filter(x.Corrections, func(c *Correction) bool { return c.key != nil })
	if err != nil || len(found) == 0 {
		return err
	}
	keys := make(map[string]bool)
	for _, c := range found {
		keys[string(c.key)] = true
	}
	present := make(map[owner]map[string][]byte) // the application's rows, by name
	var owners []owner                           // upstream first
	err = x.ledger.walkStores(func(s *store, _, got row) error {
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
				c.Outcomes[o.Name], err = x.repeat(c, o, present[o])
			}
		}
	}
	return err
}

// repeat applies a correction to one store of a task, and returns the outcome.
func (x *execution) repeat(c *Correction, o owner, present map[string][]byte) (outcome string, err error) {
	if c.Op == correction.Set && o.isReplaced {
		return isRecomputed, nil
	}
	var task *local.Task
	for t := range x.run.Tasks {
		if t.Sub == o.sub && t.Partition == o.partition {
			task = t
		}
	}
	rows, err := c.rowsIn(task, o.Decl)
	if err != nil {
		return "", err
	}
	valueOf := func(f state.Found) []byte { return present[string(o.Join(f.Key, f.Lo, f.Hi))] }
	together := filter(o.sub.Stores, func(d *state.Decl) bool { return slices.Contains(o.nodes[0].Together, d.Name) })
	if !slices.ContainsFunc(rows, func(f state.Found) bool { return valueOf(f) != nil }) {
		return staysErased, x.erase(c, task, together)
	}
	// The key has got records since. The log does not say which, so only its present rows are right.
	_, isTable := o.sub.Tables[o.Name]
	if c.Store != o.Name || len(together) > 1 || !isTable || o.followsTable() || o.Layout.Form == state.BySession {
		return isRecomputed, nil
	}
	for i := 0; i < len(rows) && err == nil; i++ {
		err = x.run.Correct(task, o.slot(), rows[i:i+1], valueOf(rows[i]))
	}
	return keepsRows, err
}

// erase takes a key from the stores of an operator, as `state erase` does: the internal ones first.
func (x *execution) erase(c *Correction, task *local.Task, stores []*state.Decl) error {
	internal := filter(stores, func(d *state.Decl) bool { return d.Layout.IsInternal })
	tables := filter(stores, func(d *state.Decl) bool { return !d.Layout.IsInternal })
	for _, d := range slices.Concat(internal, tables) {
		if why := d.Layout.Erasure.Refusal; why != "" {
			return savepoint.Refuse("an erased key would return to store %q, which cannot erase it: %s", d.Name, why)
		}
		rows, err := c.rowsIn(task, d)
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
func (c *Correction) rowsIn(t *local.Task, d *state.Decl) (rows []state.Found, _ error) {
	selection, hasWindows := state.Selection{Key: c.key, Start: -1}, d.Layout.Form.Tail() > 0
	if hasWindows && !c.Window.IsZero() {
		selection.Start = c.Window.UnixMilli()
	}
	err := d.RowsOf(t.StoreNamed(d.Name), selection, t.CommittedTime(), func(f state.Found) bool {
		if !hasWindows || f.Lo <= c.Time.UnixMilli() {
			f.Key, f.Value = bytes.Clone(f.Key), append([]byte{}, f.Value...)
			rows = append(rows, f)
		}
		return true
	})
	return rows, err
}

// erasedIn returns the function that recognizes past results of erased keys in an output. No store
// has those any more, so no erasure takes them back.
func (x *execution) erasedIn(out *output) func(row) bool {
	erased := make(map[string][]*Correction)
	for _, c := range x.Corrections {
		for _, s := range c.stores {
			isRepeated := c.Outcomes[s.Name] == staysErased || c.Outcomes[s.Name] == keepsRows
			if c.Op == correction.Erase && isRepeated && overlap(s.nodes, x.scope.Upstream(nil, out.sinks...)) {
				erased[c.keyJSON] = append(erased[c.keyJSON], c)
			}
		}
	}
	if len(erased) == 0 {
		return func(row) bool { return false }
	}
	topic, _ := x.catalog.Topic(out.Name)
	return func(r row) bool {
		key, _ := topic.Key.JSON(r.Key)
		plain := out.Plain(key)
		isPast := out.HasEvents || !plain.Start.IsZero()
		return isPast && slices.ContainsFunc(erased[string(plain.Key)], func(c *Correction) bool {
			return r.Time <= c.Time.UnixMilli() && (c.Window.IsZero() || c.Window.Equal(plain.Start))
		})
	}
}
