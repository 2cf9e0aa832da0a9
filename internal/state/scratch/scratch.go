// Package scratch is a backend for state that ends with its process. A checkpoint has sorted rows,
// so it goes straight to a file. There is no log, memtable or background work, and an open backend
// takes almost no heap. Badger takes tens of megabytes for each task and each large segment.
package scratch

import (
	"bytes"
	"os"
	"slices"
	"sync"

	"github.com/kolkstreams/kolk/internal/state"
)

type backend struct {
	view       // as reads see it
	dir        string
	loadMemory int64
	data       []byte
	mu         sync.Mutex // guards applied
	applied    view
}

// New returns an empty backend in a new directory in parent. Close removes the directory.
func New(parent string, loadMemory int64) (state.SegmentedBackend, error) {
	dir, err := os.MkdirTemp(parent, "state")
	if err != nil {
		return nil, writeError(err)
	}
	return &backend{view: view{}, applied: view{}, dir: dir, loadMemory: loadMemory}, nil
}

func (b *backend) Data() []byte { return b.data }

func (b *backend) Apply(batches []state.Batch, data []byte) error {
	return b.ApplySegments(batches, nil, nil, data)
}

func (b *backend) ApplySegments(
	batches []state.Batch, segments []state.SegmentBatch, drop []state.Segment, data []byte,
) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if err := state.CheckBatches(batches, segments); err != nil {
		return err
	}
	for _, s := range drop {
		b.applied.set(place{s, true}, stack{})
	}
	for _, x := range batches {
		if err := b.add(plain(x.Slot), x.Rows); err != nil {
			return err
		}
	}
	for _, x := range segments {
		if err := b.add(place{x.Segment, true}, x.Rows); err != nil {
			return err
		}
	}
	b.data = bytes.Clone(data)
	return nil
}

// add merges rows with the newest runs of a place.
func (b *backend) add(p place, rows []state.Row) (err error) {
	s := b.applied[p]
	var old []byte
	for _, r := range rows {
		was, had := int(r.Was), r.Was >= 0
		if !r.Known {
			old, had, _ = s.get(r.Key, old[:0])
			was = len(r.Key) + len(old)
		}
		if had {
			s.count(-1, was)
		}
		if r.Value != nil {
			s.count(1, len(r.Key)+len(r.Value))
		}
	}
	kept := len(s.runs)
	for n := len(rows); kept > 0 && s.runs[kept-1].rows <= 2*n; kept-- {
		n += s.runs[kept-1].rows
	}
	merged := merge{step: 1, keepsDeletes: kept > 0}.rows(s.runs[kept:], rows)
	if s.runs, err = appendRun(slices.Clone(s.runs[:kept]), b.dir, merged); err == nil {
		b.applied.set(p, s)
	}
	return err
}

func (b *backend) Switch() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.Release()
	b.view = b.applied.clone()
}

func (b *backend) Close(bool) error {
	b.Release()
	b.applied.Release()
	return os.RemoveAll(b.dir)
}
