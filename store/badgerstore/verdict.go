package badgerstore

import (
	"errors"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
)

// verdict remembers the first damage of an open store. The methods of nil remember nothing.
type verdict struct {
	dir  string
	once sync.Once
	err  atomic.Pointer[error]
}

func (v *verdict) get() error {
	if v == nil {
		return nil
	}
	if err := v.err.Load(); err != nil {
		return *err
	}
	return nil
}

// note returns the damage of the store if there is any, and else err. If err is the first damage,
// note removes the mark, so that the next Open empties the store also after a crash.
func (v *verdict) note(err error) error {
	if v != nil && err != nil && errors.Is(err, ErrCorrupt) {
		first := err
		v.once.Do(func() {
			_ = os.Remove(filepath.Join(v.dir, markName)) // if this fails, no compaction can write either
			v.err.Store(&first)
		})
	}
	if first := v.get(); first != nil {
		return first
	}
	return err
}

// Damage returns the ErrCorrupt that a read, a write or a compaction has met, or nil. From then on
// the store is of no use, and the next Open empties it. Any goroutine may call Damage.
func (s *Store) Damage() error { return s.cfg.verdict.get() }
