package rows

import "github.com/kolkstreams/kolk/internal/state"

// SetWatcher sets the watcher of the store.
func (m *Memory) SetWatcher(w state.Watcher) { m.watcher = w }

// Note tells the watcher, if there is one, that an entry is used. at and ok are results of
// Table.Last.
func (m *Memory) Note(name []byte, at int64, ok bool, how state.Access) {
	if m.watcher != nil {
		m.note(name, at, ok, how)
	}
}

func (m *Memory) note(name []byte, at int64, ok bool, how state.Access) {
	hasExpired := ok && m.gone(at)
	if hasExpired {
		m.watcher.Expire(name, m.ages.expiry(at))
	}
	if hasExpired || !ok {
		at = state.Unwritten
	}
	m.watcher.Use(name, at, how)
}

// NoteBlind is Note for a write that does not read the entry. Call it before the write.
func (t *Table) NoteBlind(name []byte) {
	if t.watcher == nil {
		return
	}
	at, ok := int64(0), false
	if t.watcher.IsSuspicious() {
		_, _, at, ok = t.Last(name)
	}
	t.note(name, at, ok, state.Writes)
}

// SetWatcher sets the watcher of the store. Its front calls Note of Versioned.Memory.
func (s *Versioned) SetWatcher(w state.Watcher) { s.Memory().SetWatcher(w) }
