package backfill

import (
	"cmp"
	"os"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/tools/amend"
)

// tails has the ends of the recomputation's sorted topics, as the brokers would: each record from
// the first that is not done. The application's own may be from the wrong function.
type tails struct {
	dir       string
	chunkSize int
	all       map[local.Partition]*tail
	row       []byte
}

// tail is that of one partition. A long delay can keep more records waiting than fit into memory.
type tail struct {
	files []chunkFile
	chunk []byte // for each record: offset (8) | length (4) | amend.AppendRow
}

type chunkFile struct {
	path string
	last int64 // the offset of its last record
}

func newTails(dir string, memory int64, partitions int) *tails {
	size := min(max(int(memory)/max(partitions, 1), 4<<10), 1<<20)
	return &tails{dir: dir, chunkSize: size, all: make(map[local.Partition]*tail)}
}

// add implements local.Hooks.Queued.
func (ts *tails) add(p local.Partition, r *engine.Record, next int64) error {
	t := ts.all[p]
	if t == nil {
		t = new(tail)
		ts.all[p] = t
	}
	if next >= r.Offset { // all earlier records are done
		t.chunk = t.chunk[:0]
	}
	for len(t.files) > 0 && t.files[0].last < next {
		os.Remove(t.files[0].path) // else it goes with the directory
		t.files = t.files[1:]
	}
	ts.row = amend.AppendRow(ts.row[:0], p.Number, *r)
	t.chunk = append(be.AppendUint32(be.AppendUint64(t.chunk, uint64(r.Offset)), uint32(len(ts.row))), ts.row...)
	if len(t.chunk) < ts.chunkSize {
		return nil
	}
	f, err := os.CreateTemp(ts.dir, "tail-")
	if err != nil {
		return err
	}
	_, err = f.Write(t.chunk)
	t.files, t.chunk = append(t.files, chunkFile{f.Name(), r.Offset}), t.chunk[:0]
	return cmp.Or(err, f.Close())
}

// read visits the records of a partition from an offset on.
func (ts *tails) read(p local.Partition, from int64, visit func(engine.Record) error) error {
	t := ts.all[p]
	if t == nil {
		return nil
	}
	for _, f := range t.files {
		chunk, err := os.ReadFile(f.path)
		if err == nil {
			err = readChunk(chunk, from, visit)
		}
		if err != nil {
			return err
		}
	}
	return readChunk(t.chunk, from, visit)
}

func readChunk(chunk []byte, from int64, visit func(engine.Record) error) (err error) {
	const head = 12
	for len(chunk) > 0 && err == nil {
		offset, end := int64(be.Uint64(chunk)), head+int(be.Uint32(chunk[8:]))
		if offset >= from {
			_, r := amend.DecodeRow(chunk[head:end])
			r.Offset = offset
			err = visit(r)
		}
		chunk = chunk[end:]
	}
	return err
}
