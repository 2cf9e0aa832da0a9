package migrate

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/extsort"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

// load replaces the rows of a store by those of a JSON Lines file.
func (m *migration) load(f *savepoint.Fill, store *text.Store, path string) error {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return savepoint.Refuse("read the rows of store %s: %w; give a regular file, because it is read twice", f.Decl.Name,
			cmp.Or(err, errors.New(path+" is a pipe or a directory")))
	}
	was := *f
	f.Saved, f.Changes = nil, append(f.Changes, "from "+path)
	in, place, err := m.placer(f, store)
	if err != nil {
		return err
	}
	isCounted := false // the rows are read twice
	f.Rows = func(ctx context.Context, emit savepoint.Emit) error {
		file, err := os.Open(path)
		if err != nil {
			return err
		}
		defer file.Close()
		isEmpty, ignored := true, 0
		for line, err := range text.Lines(file) {
			var r engine.Record
			var ignoresBytes bool
			if isEmpty = false; err == nil {
				r, ignoresBytes, err = parse(line, store)
			}
			if ignoresBytes {
				ignored++
			}
			if err != nil {
				return savepoint.Refuse("%s: %w", path, err)
			}
			to, err := place(&r, -1)
			if err != nil {
				return savepoint.Refuse("%s: %w; %s", path, line.Wrap(err), placeRemedy)
			}
			for p := max(to, 0); err == nil && (p == to || to == everywhere && p < in.Partitions); p++ {
				err = cmp.Or(ctx.Err(), emit(p, &r))
			}
			if errors.Is(err, savepoint.ErrRefused) {
				return fmt.Errorf("%s: %w", path, line.Wrap(err))
			} else if err != nil {
				return err
			}
		}
		if ignored > 0 && !isCounted {
			m.Note(`Rows of %s that lose what only their "bytes" have, such as unknown fields: %d. Their "value" was `+
				"edited, or the export had other messages or another schema registry.", path, ignored)
		}
		isCounted = true
		if isEmpty {
			return m.checkEmpty(&was, path)
		}
		return nil
	}
	return nil
}

// checkEmpty refuses the empty file that a failed export leaves, unless the store had no rows.
func (m *migration) checkEmpty(f *savepoint.Fill, path string) error {
	if slices.Contains(m.AllowEmpty, f.Decl.Name) {
		return nil
	}
	if f.Saved != nil {
		if has, err := m.hasRows(f, f.Decl.IsAuxiliary); !has || err != nil {
			return err
		}
	}
	return savepoint.Refuse("%s has no rows, so store %s would be empty; if the export has failed, repeat it; "+
		"else give --allow-empty %[2]s", path, f.Decl.Name)
}

func parse(line text.Line, store *text.Store) (r engine.Record, ignoresBytes bool, err error) {
	var row text.Row
	if err := line.Unmarshal(&row); err != nil {
		return r, false, err
	}
	if r.Key, r.Value, r.Time, err = store.Record(row); err == nil {
		err = state.CheckRow(r.Key, r.Value)
	}
	if err == nil {
		ignoresBytes, err = store.IgnoresBytes(row)
	}
	if err == nil && r.Time == state.NoTime && store.Decl.TTL > 0 {
		err = errors.New(`the store has a TTL: give the row the "time" from which it counts`)
	}
	if err != nil {
		return r, false, line.Wrap(err)
	}
	if r.Time == state.NoTime { // the clock would make the results of older records look newer
		r.Time = max(0, store.Decl.Layout.Form.ExpiresBy(row.Start.UnixMilli(), row.End.UnixMilli()))
	}
	return r, ignoresBytes, nil
}

// Export calls visit for the rows of a store, in the form that a restore reads. It sorts in a
// temporary directory what does not fit into memory.
func Export(ctx context.Context, s *savepoint.Savepoint, store *text.Store, memory int64,
	visit func(text.Row) error) error {
	t, err := s.Readable(store.Decl)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "kolk-rows-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	sorter := &extsort.Sorter{Dir: dir, Memory: memory}
	defer sorter.Discard()
	const head = 4 + 8 // of a key: the partition, and the time of a version
	isVersioned, be := store.Decl.Layout.Form == state.ByVersion, binary.BigEndian
	var prefix [head]byte
	var value []byte // time | 1 and the value, unless it is null
	err = s.Rows(t)(ctx, func(p int32, r *engine.Record) error {
		if r.Key == nil || len(r.Key) > state.MaxKey { // only in a source topic; it has left no row
			return nil
		}
		if store.Decl.IsAuxiliary(r.Key) {
			return nil
		}
		if be.PutUint32(prefix[:], uint32(p)); isVersioned {
			be.PutUint64(prefix[4:], uint64(r.Time))
		}
		if value = be.AppendUint64(value[:0], uint64(r.Time)); r.Value != nil {
			value = append(append(value, 1), r.Value...)
		}
		return sorter.Add(prefix[:], r.Key, value)
	})
	if err != nil {
		return err
	}
	return sorter.Each(func(key, sorted []byte) error {
		value, _ := state.Cut(sorted, 9, 0)
		if value == nil && !isVersioned || ctx.Err() != nil {
			return ctx.Err()
		}
		row, err := store.Row(key[head:], value, int64(be.Uint64(sorted)))
		if err != nil && t.Role == savepoint.Changelog { // else it is a skipped record, and has raw bytes
			return fmt.Errorf("export row %s: %w", row.Key, err)
		}
		if store.Value.Loses(value, row.Value) {
			row.Bytes = bytes.Clone(value)
		}
		return visit(row)
	})
}
