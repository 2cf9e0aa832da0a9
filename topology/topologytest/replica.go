package topologytest

import (
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/replica"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/store/memstore"
)

// host gives the replica of a task its changelogs and disk.
type host struct {
	d *Driver
	t *task
}

func (h host) Bounds(slot int) (replica.Bounds, error) {
	l, _ := h.d.changelog(h.t.Replica.Sub.Stores[slot], h.t.Replica.Partition)
	return replica.Bounds{End: l.end(h.t.Replica.Partition)}, nil
}

// Read compacts a changelog that is read from its beginning.
func (h host) Read(slot int, r replica.Range, take func([]engine.Record) error) (int64, error) {
	decl := h.t.Sub.Stores[slot]
	l, _ := h.d.changelog(decl, h.t.Partition)
	recs := l.from(h.t.Partition, max(0, r.From), r.End)
	if r.From <= 0 && compacts(decl) {
		recs = compacted(recs)
	}
	return r.End, take(recs)
}

func (h host) Open(func(string) error) (state.Backend, error) { return h.t.disk.Open(), nil }

func (h host) Discard(string, bool) error {
	h.t.disk = memstore.NewDisk()
	return nil
}
