package dualrun

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/correction"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/tools/erase"
)

// erasedKeys finds the keys that were erased from the giver, and that the heir still has.
//
// A journal has only salted hashes, so two journals cannot be compared. The keys are searched in
// the heir's changelogs instead. Without a new erasure, no changelog is read.
type erasedKeys struct {
	r        *Run
	from, to *Version

	given, taken []correction.Entry // the erasures in the journals
	open         []correction.Entry // those of given that the heir may lack
	logs         []*searchedLog
	next         pause.Offsets // to read
}

// searchedLog is a changelog of the heir.
type searchedLog struct {
	topic string
	decl  *state.Decl // nil if this build lacks the store
	given string      // the giver's changelog of the store; empty if it has none
	// followsTable is set if the store loses a key only with the table upstream.
	followsTable bool

	mu   sync.Mutex
	keys map[string]*erasedKey
}

// erasedKey has the names of the rows of a key, in the heir and in the giver.
type erasedKey struct {
	correction.Entry
	taken, given map[string]bool
}

func hasEntry(journal []correction.Entry, e correction.Entry) bool {
	return slices.ContainsFunc(journal, func(other correction.Entry) bool { return other.ID == e.ID })
}

func (v *Version) erasures(ctx context.Context) ([]correction.Entry, error) {
	journal, err := correction.Journal(ctx, v.Cluster)
	return slices.DeleteFunc(journal, func(e correction.Entry) bool { return e.Op != correction.Erase }), err
}

// erasures returns those of both versions.
func (r *Run) erasures(ctx context.Context) (all []correction.Entry, err error) {
	err = pair{r.Old, r.New}.each(func(_ int, v *Version) error {
		some, err := v.erasures(ctx)
		all = append(all, some...)
		return err
	})
	return all, err
}

func (r *Run) isAfterCopy(e correction.Entry) bool { return !e.Time.Before(r.New.Role.Copied) }

// readJournals returns the erasures that the heir may lack. It has those from before the copy of
// the state, and those that an earlier command has passed to it.
func (x *erasedKeys) readJournals(ctx context.Context) (open []correction.Entry, err error) {
	x.given, err = x.from.erasures(ctx)
	if err != nil || len(x.given) == 0 {
		return nil, err
	}
	x.taken, err = x.to.erasures(ctx)
	return slices.DeleteFunc(slices.Clone(x.given), func(e correction.Entry) bool {
		return hasEntry(x.taken, e) || !x.r.isAfterCopy(e)
	}), err
}

// checkRetired is check for an heir that still stands where it was retired. It has yet to read the
// records of the keys that were erased since.
func (x *erasedKeys) checkRetired(ctx context.Context) error {
	open, err := x.readJournals(ctx)
	if err != nil || len(open) == 0 {
		return err
	}
	retired, err := x.to.pause(ctx, holder)
	if err != nil {
		return err
	}
	last := open[len(open)-1]
	if retired != nil && last.Time.Before(retired.Since) {
		return x.check(ctx, cluster.Written)
	}
	return refuse("a key was erased from store %q of %s at %s, and %s would bring it back; leave out --resend, "+
		"or if %[2]s cannot run, restore a savepoint of it with `savepoint restore --retire`", last.Store,
		x.from.Application, last.Time.UTC().Format(time.RFC3339), x.to.Application)
}

// check reads on in the changelogs, and refuses if the heir has an erased key.
func (x *erasedKeys) check(ctx context.Context, end cluster.Bound) error {
	open, err := x.readJournals(ctx)
	if err != nil || len(open) == 0 {
		return err
	}
	if slices.ContainsFunc(open, func(e correction.Entry) bool { return !hasEntry(x.open, e) }) {
		x.open, x.next = open, make(pause.Offsets)
		if err := x.findLogs(ctx); err != nil {
			return err
		}
	}
	for _, l := range x.logs {
		ranges, err := x.to.Ranges(ctx, end, slices.DeleteFunc([]string{l.topic, l.given}, isEmpty)...)
		if err == nil {
			err = readNew(ctx, x.r.New.Cluster, ranges, x.next, func(r changelog.Range, k changelog.Record) error {
				l.see(x.open, r, k)
				return nil
			})
		}
		if err != nil {
			return fmt.Errorf("look for erased keys: %w", err)
		}
		if err := x.judge(ctx, l); err != nil {
			return err
		}
	}
	return nil
}

func isEmpty(s string) bool { return s == "" }

// findLogs chooses the heir's changelogs: those of the erased stores, and those that the giver
// lacks. Such a store has no entry in the journal, and may have any of the keys.
func (x *erasedKeys) findLogs(ctx context.Context) error {
	var topics [2][]string
	for i, v := range (pair{x.from, x.to}) {
		inventory, err := v.Inventory(ctx)
		if err != nil {
			return err
		}
		for _, t := range slices.Concat(inventory.Topics, inventory.Shared) {
			if t.Kind == admin.Changelog {
				topics[i] = append(topics[i], t.Name)
			}
		}
	}
	x.logs = nil
	for _, topic := range topics[1] {
		l := &searchedLog{topic: topic, keys: make(map[string]*erasedKey)}
		for _, sub := range x.r.config.Graph.Subs {
			for _, d := range sub.Stores {
				if graph.LogTopic(x.to.Application, d) == topic {
					_, isTable := sub.Tables[d.Name]
					l.decl, l.followsTable = d, d.Derived && isTable
				}
			}
		}
		if given := x.from.Application + topic[len(x.to.Application):]; slices.Contains(topics[0], given) {
			l.given = given
		}
		if l.canErase() && slices.ContainsFunc(x.open, l.concerns) {
			x.logs = append(x.logs, l)
		}
	}
	return nil
}

// canErase reports whether `state erase --all-stores` takes a key out of the store. The rows of
// other stores have ids for keys, or follow a store that is searched too.
func (l *searchedLog) canErase() bool {
	d := l.decl
	return d == nil || d.Layout.Erasure.Refusal == "" && !l.followsTable && (!d.Layout.IsByID || l.given != "")
}

func (l *searchedLog) concerns(e correction.Entry) bool {
	return l.given == "" || l.decl != nil && l.decl.Name == e.Store
}

// see takes a record of either version's changelog.
func (l *searchedLog) see(open []correction.Entry, r changelog.Range, k changelog.Record) {
	owner, start := k.Key, int64(-1)
	if l.decl != nil {
		var err error
		owner, err = l.decl.Owner(k.Key)
		if err != nil { // the row belongs to no key
			return
		}
		if l.decl.Layout.Form.Tail() > 0 {
			_, start, _, _ = l.decl.Split(k.Key) // Owner has accepted it
		}
	}
	i := slices.IndexFunc(open, func(e correction.Entry) bool {
		return l.concerns(e) && (e.Window.IsZero() || start == e.Window.UnixMilli()) && erase.IsOf(e, owner)
	})
	if i < 0 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	key := l.keys[string(owner)]
	if key == nil {
		key = &erasedKey{open[i], make(map[string]bool), make(map[string]bool)}
		l.keys[string(owner)] = key
	}
	rows, name := key.given, fmt.Sprint(r.Partition, " ", string(k.Key))
	if r.Topic == l.topic {
		rows = key.taken
	}
	if k.Value == nil {
		delete(rows, name)
	} else {
		rows[name] = true
	}
}

// judge refuses a key with rows in the heir, unless they are from records after an erasure there.
func (x *erasedKeys) judge(ctx context.Context, l *searchedLog) error {
	for _, owner := range slices.Sorted(maps.Keys(l.keys)) {
		key := l.keys[owner]
		isRepeated := slices.ContainsFunc(x.taken, func(e correction.Entry) bool {
			// A shadow has copies of the giver's earlier erasures, and a retired version has given its own.
			isOwn := !hasEntry(x.given, e) || x.to.Role.Heir != ""
			// One from before the copy is in both states, and repeats no later one.
			return isOwn && x.r.isAfterCopy(e) && l.concerns(e) && erase.IsOf(e, []byte(owner))
		})
		// An heir that was behind has read older records after its erasure. Windows do not show that,
		// because expired ones stay in a changelog.
		wasTooEarly := l.given != "" && l.decl.Layout.Form.Tail() == 0 && len(key.given) == 0
		if len(key.taken) == 0 || isRepeated && !wasTooEarly {
			continue
		}
		name := fmt.Appendf(nil, "%q", owner)
		if l.decl != nil {
			name, _ = correction.KeysOf(ctx, x.to.Application, l.decl).JSON([]byte(owner)) // else it has the raw bytes
		}
		return refuse("key %s was erased from %s at %s, and %s still has it in %s; once that version has caught up, "+
			"erase the key with its binary: `state erase --all-stores KEY --application %[4]s --execute`", name,
			x.from.Application, key.Time.UTC().Format(time.RFC3339), x.to.Application, l.topic)
	}
	return nil
}

// pass gives the heir the erasures that were checked last, so that its restores, backfills and
// resets know them.
func (x *erasedKeys) pass(ctx context.Context) error {
	return correction.Append(ctx, x.to.Cluster, slices.DeleteFunc(slices.Clone(x.given), func(e correction.Entry) bool {
		return hasEntry(x.taken, e)
	}))
}
