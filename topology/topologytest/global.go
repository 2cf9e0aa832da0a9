package topologytest

import (
	"context"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/global"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/store/memstore"
)

// globalTable is a global table. next has the next offset to read of each partition.
type globalTable struct {
	*global.Table
	next []int64
	// notified is next for the hooks. It outlasts restores and aborts, which read the topic again.
	notified map[int]int64
}

// openGlobals opens all global tables again, without rows. Tasks must be opened again afterwards.
func (d *Driver) openGlobals() {
	old := d.globals
	d.globals = nil
	for _, table := range d.graph.Globals {
		g, err := global.Open(context.Background(), table, state.Env{Backend: memstore.New()})
		if err != nil {
			d.fail("topologytest: global table %q: %v", table.Store.Name, err)
			return
		}
		notified := make(map[int]int64)
		if i := slices.IndexFunc(old, func(o *globalTable) bool { return o.Decl() == table }); i >= 0 {
			notified = old[i].notified
		}
		d.globals = append(d.globals, &globalTable{g, make([]int64, d.partitions(table.Topic)), notified})
	}
}

func (d *Driver) openGlobal(store string) *global.Table {
	for _, g := range d.globals {
		if g.Decl().Store.Name == store {
			return g.Table
		}
	}
	return nil
}

// rollbackGlobals empties the global tables and reads their topics again, up to the last commit.
func (d *Driver) rollbackGlobals() bool {
	d.t.Helper()
	for _, g := range d.globals {
		var gone []engine.Record
		for p, next := range g.next {
			for _, r := range d.log(g.Decl().Topic).from(int32(p), 0, next) {
				if why, err := g.Check(int32(p), &r); why == "" && err == nil {
					gone = append(gone, engine.Record{Key: r.Key})
				}
			}
		}
		if !d.check(g.Apply(gone)) {
			return false
		}
		clear(g.next)
	}
	return d.feedGlobals()
}

// feedGlobals reads the topics of the global tables. It takes the records that the test has sent
// and the tasks may read, and those that are committed.
func (d *Driver) feedGlobals() bool {
	d.t.Helper()
	for _, g := range d.globals {
		l := d.log(g.Decl().Topic)
		for p := range g.next {
			var batch []engine.Record
			for ; g.next[p] < l.end(int32(p)); g.next[p]++ {
				e := l.parts[p][g.next[p]]
				if e.sent && e.input >= d.shown || !e.sent && slices.Contains(d.pending, e) {
					break
				}
				if e.aborted {
					continue
				}
				row := e.Record
				why, err := g.Check(int32(p), &row)
				if !d.check(err) {
					return false
				}
				if why == "" {
					batch = append(batch, row)
				} else {
					d.drops = append(d.drops, Dropped{Raw: e.raw(), Task: "global", Node: g.Decl().Node.Name, Reason: reason(why)})
				}
			}
			if !d.check(g.Apply(batch)) || !d.check(g.notify(p, batch)) {
				return false
			}
		}
	}
	return true
}

// notify passes the new records of a partition to the table's hooks.
func (g *globalTable) notify(partition int, batch []engine.Record) error {
	for _, r := range batch {
		if r.Offset < g.notified[partition] {
			continue
		}
		g.notified[partition] = r.Offset + 1
		err := g.Notify(r.Key, r.Value)
		if err != nil {
			return err
		}
	}
	return nil
}
