package hotkeys

import (
	"bytes"
	"cmp"
	"slices"
	"time"
)

const (
	// large is the size in bytes above which an entry is noticed.
	large = 1024
	// largest is how many entries of a store are remembered.
	largest = 10
	// forgetAfter is how long an entry is remembered that is not written again.
	forgetAfter = 10 * time.Minute
)

// Store has the largest entries that were written to a store in the last ten minutes. The zero
// value is ready.
type Store struct {
	entries []entry
	least   int // size that an entry must exceed to be remembered
	now     time.Time
}

type entry struct {
	key  []byte
	size int
	at   time.Time
}

// Wrote takes an entry that was written, and reports whether it is one of the largest.
func (s *Store) Wrote(key, value []byte) bool {
	size := len(key) + len(value)
	if size <= max(large, s.least) {
		return false
	}
	s.remember(key, size)
	return true
}

func (s *Store) remember(key []byte, size int) {
	i := slices.IndexFunc(s.entries, func(e entry) bool { return bytes.Equal(e.key, key) })
	if i < 0 {
		i = len(s.entries)
		s.entries = append(s.entries, entry{key: bytes.Clone(key)})
	}
	s.entries[i].size, s.entries[i].at = size, s.now
	s.order()
}

// order sorts the entries and sets least.
func (s *Store) order() {
	slices.SortFunc(s.entries, func(a, b entry) int { return cmp.Compare(b.size, a.size) })
	s.least = 0
	if len(s.entries) >= largest {
		clear(s.entries[largest:])
		s.entries = s.entries[:largest]
		s.least = s.entries[largest-1].size
	}
}

// Tick forgets old entries. Call it several times a second.
func (s *Store) Tick(now time.Time) {
	if s.now.IsZero() { // entries that were written before the first Tick have no time yet
		for i := range s.entries {
			s.entries[i].at = now
		}
	}
	s.now = now
	if len(s.entries) > 0 {
		s.entries = slices.DeleteFunc(s.entries, func(e entry) bool { return now.Sub(e.at) > forgetAfter })
		s.order()
	}
}

// Entry is an entry of a store with its size.
type Entry struct {
	Key   string // in readable form
	Bytes int64  // of key and value, as in the changelog
}

// Top returns the largest entries, the largest first. text returns a key in readable form.
func (s *Store) Top(text func(key []byte) string) (out []Entry) {
	for _, e := range s.entries {
		out = append(out, Entry{text(e.key), int64(e.size)})
	}
	return out
}
