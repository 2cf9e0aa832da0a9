package scratch

import (
	"bytes"
	"encoding/binary"
	"errors"
	"path/filepath"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/extsort"
)

// loader sorts rows by place and key, and writes one run for each place.
type loader struct {
	to       *backend
	sorter   extsort.Sorter
	prefixes map[place][]byte // the index in places
	places   []place
}

func (b *backend) Load() (state.Loader, error) {
	if len(b.applied) > 0 {
		return nil, errors.New("load temporary state: it has rows already")
	}
	return &loader{to: b, sorter: extsort.Sorter{Dir: filepath.Join(b.dir, "load"), Memory: b.loadMemory},
		prefixes: make(map[place][]byte)}, nil
}

func (l *loader) Put(slot uint16, key, value []byte) error { return l.put(plain(slot), key, value) }
func (l *loader) Written() float64                         { return l.sorter.Progress() }
func (l *loader) Abort() error                             { return l.sorter.Discard() }

func (l *loader) PutSegment(s state.Segment, key, value []byte) error {
	return l.put(place{s, true}, key, value)
}

func (l *loader) put(p place, key, value []byte) error {
	if l.prefixes[p] == nil {
		l.prefixes[p] = binary.BigEndian.AppendUint32(nil, uint32(len(l.places)))
		l.places = append(l.places, p)
	}
	return l.sorter.Add(l.prefixes[p], key, value)
}

func (l *loader) Finish(data []byte) error {
	defer l.sorter.Discard()
	rows, err := l.sorter.Rows()
	if err != nil {
		return err
	}
	defer rows.Close()
	row, readErr := rows.Next()
	for _, p := range l.places {
		s, prefix := stack{}, l.prefixes[p]
		if s.runs, err = appendRun(nil, l.to.dir, func(write func(key, value []byte) bool) {
			for ; readErr == nil && row != nil && bytes.HasPrefix(row.Key(), prefix); row, readErr = rows.Next() {
				if key, value := row.Key()[len(prefix):], row.Value(); value != nil {
					if s.count(1, len(key)+len(value)); !write(key, value) {
						return
					}
				}
			}
		}); err != nil {
			return err
		}
		l.to.applied.set(p, s)
	}
	l.to.data = bytes.Clone(data)
	l.to.Switch()
	return readErr
}
