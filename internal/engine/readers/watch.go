package readers

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/packed"
)

// storeWatch finds the records that meet what a later record, timer or expiry has done to their
// entry of a store, and counts them in drops.Node.Overtaken. It is a state.Watcher.
//
// An entry has the time of its last write. But nothing is left of a delete, of a timer that has
// fired, or of a record that found no entry. So the watch remembers the last uses of some keys. A
// key may lose its place to another, which can hide disorder but never feigns it.
type storeWatch struct {
	env            *Config
	writers, joins []*graph.Node // those that have deadlines
	recent         *[recentKeys]keyUse
}

// recentKeys makes a watch take 80 KiB.
const recentKeys = 2048

// keyUse has the latest event times at which things have happened to an entry, or state.Unwritten.
type keyUse struct {
	hash        uint64
	read, wrote int64
	replaced    int64 // a value that it had was overwritten or deleted
	expired     int64
}

// watchStores gives a watch to each store of a node with a deadline.
func (t *Set) watchStores() {
	t.watches = make(map[string]*storeWatch)
	for _, in := range t.env.Sub.Inputs {
		for _, d := range in.Deadlines {
			switch n := d.Node; {
			case d.Kind == graph.InTurn:
				for _, store := range n.Together {
					t.watch(store).writers = withNode(t.watch(store).writers, n)
				}
			case n.LooksUpRows:
				for _, store := range n.Lookups {
					t.watch(store).joins = withNode(t.watch(store).joins, n)
				}
			}
		}
	}
	for store, w := range t.watches {
		if s, ok := t.env.Stores.Named(store).(interface{ SetWatcher(state.Watcher) }); ok {
			s.SetWatcher(w)
		}
	}
}

// WatchKeys is for a node without a store whose records replace one another. It returns the
// function to call with the hash of each record's key, or nil if the node has no deadline.
func (t *Set) WatchKeys(n *graph.Node) func(hash uint64) {
	isOfNode := func(d graph.Deadline) bool { return d.Node == n }
	hasDeadline := func(in *graph.Input) bool { return slices.ContainsFunc(in.Deadlines, isOfNode) }
	if !slices.ContainsFunc(t.env.Sub.Inputs, hasDeadline) {
		return nil
	}
	w := t.watch("/" + n.Name) // no store has a slash in its name
	return func(hash uint64) {
		w.useByWriter(n, w.useOfHash(hash, state.Unwritten), t.env.Current.Rec().Time, state.Writes)
	}
}

func (t *Set) watch(store string) *storeWatch {
	if t.watches[store] == nil {
		t.watches[store] = &storeWatch{env: &t.env}
	}
	return t.watches[store]
}

func withNode(all []*graph.Node, n *graph.Node) []*graph.Node {
	if slices.Contains(all, n) {
		return all
	}
	return append(all, n)
}

// forget is called after a rollback. A record that comes again must not meet the aborted work of
// the records behind it.
func (w *storeWatch) forget() {
	if w.recent != nil {
		clear(w.recent[:])
	}
}

// useOf returns what is known of an entry. If that is nothing, it begins with the entry's time.
func (w *storeWatch) useOf(name []byte, at int64) *keyUse { return w.useOfHash(packed.Hash(name), at) }

func (w *storeWatch) useOfHash(hash uint64, at int64) *keyUse {
	if w.recent == nil {
		w.recent = new([recentKeys]keyUse)
	}
	u := &w.recent[hash%recentKeys]
	if u.hash != hash {
		*u = keyUse{hash: hash, read: state.Unwritten, wrote: at, replaced: state.Unwritten, expired: state.Unwritten}
		if at > w.env.Clocks.StreamTime() { // PutAt has chosen that time, and no record
			u.wrote = state.Unwritten
		}
	}
	return u
}

// IsSuspicious implements state.Watcher.
func (w *storeWatch) IsSuspicious() bool { return len(w.env.Queues.Misses()) > 0 }

// Expire implements state.Watcher.
func (w *storeWatch) Expire(name []byte, at int64) {
	u := w.useOf(name, state.Unwritten)
	u.expired = max(u.expired, at)
}

// Use implements state.Watcher.
func (w *storeWatch) Use(name []byte, at int64, how state.Access) {
	if w.env.Clocks.View().Timer().IsOnWall() { // its time says nothing about the order of events
		return
	}
	n, now := w.env.Current.Node(), w.env.Current.Rec().Time
	switch {
	case slices.Contains(w.writers, n):
		w.useByWriter(n, w.useOf(name, at), now, how)
	case slices.Contains(w.joins, n):
		w.useByJoin(n, w.useOf(name, at), now, at)
	}
	if how&state.Writes != 0 && len(w.joins) > 0 {
		w.writeRow(w.useOf(name, at), now, at)
	}
}

func (w *storeWatch) useByWriter(n *graph.Node, u *keyUse, now int64, how state.Access) {
	if n.Minds == graph.MindsExpiry {
		w.countIf(u.expired > now, n)
		return
	}
	writes := how&state.Writes != 0
	w.countIf(u.expired > now || u.wrote > now || writes && u.read > now, n)
	if writes {
		u.wrote = max(u.wrote, now)
	} else {
		u.read = max(u.read, now)
	}
}

func (w *storeWatch) useByJoin(n *graph.Node, u *keyUse, now, rowTime int64) {
	// JoinTableWithin waits for a row that is missing, and is meant to find one that comes later.
	waits := n.GetsUpdates
	w.countIf(u.replaced > now || u.expired > now || rowTime > now && !waits, n)
	if rowTime != state.Unwritten || !waits {
		u.read = max(u.read, now)
	}
}

func (w *storeWatch) writeRow(u *keyUse, now, rowTime int64) {
	for _, join := range w.joins {
		w.countIf(u.read >= now, join) // a row goes before the records of its own time
	}
	if rowTime != state.Unwritten {
		u.replaced = max(u.replaced, now)
	}
}

// countIf counts the present record, unless an operator has only released it.
func (w *storeWatch) countIf(isOvertaken bool, n *graph.Node) {
	if isOvertaken && w.env.Current.Rec().IsInput() && w.IsSuspicious() {
		*w.env.Drops.Node(n).Overtaken()++
	}
}
