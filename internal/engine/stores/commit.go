package stores

import (
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/state"
)

// Flush calls write for every dirty entry of the stores of one round: see graph.Sub.Rounds. Rounds
// count from 0, and more reports whether there is another one. The bytes stay valid until Committed
// or Rollback.
func (s *Set) Flush(round int, write func(d *state.Decl, key, value []byte, at int64) error) (more bool, err error) {
	sub := s.config.Sub
	for slot, store := range s.live {
		d, own := sub.Stores[slot], 0
		if sub.Rounds != nil {
			own = sub.Rounds[slot]
		}
		if own != round {
			more = more || own > round
			continue
		}
		err := store.Flush(func(key, value []byte, at int64) error {
			s.hasUncommitted = true
			return write(d, key, value, at)
		})
		if err != nil {
			return false, &current.RecordError{Stage: "produce", Task: s.task, Node: d.Name,
				Topic: graph.LogTopic(s.config.App, d), Partition: s.config.Partition, Offset: -1, Err: err}
		}
	}
	return more, nil
}

// VersionHeader is the name of the header of changelog records that has the version of the value's
// layout.
const VersionHeader = "v"

// LogHeaders returns the headers of a changelog record.
func LogHeaders(d *state.Decl, value []byte) []input.Header {
	if d.Format == 0 || value == nil {
		return nil
	}
	return []input.Header{{Key: VersionHeader, Value: []byte{d.Format}}}
}

// HasUncommitted reports whether Flush has handed out an entry since the last commit or rollback.
func (s *Set) HasUncommitted() bool { return s.hasUncommitted }

// Committed makes the entries of the last Flush committed.
func (s *Set) Committed() {
	for _, e := range s.expiry {
		e.commitBookmark() // first, because the store now forgets what has expired
		e.live.Committed()
		e.keep.Retention = 0 // what a shorter retention has made due is committed now
	}
	s.hasUncommitted = false
}

// Rollback drops all entries that are not committed.
func (s *Set) Rollback() {
	for _, store := range s.live {
		store.Rollback()
	}
	s.hasUncommitted = false
}

// UnwrittenBytes returns how many bytes of memory the stores use for three kinds of entries. The
// next commit must write the dirty ones, and the next checkpoint the pending ones. The held ones
// cannot be evicted before this checkpoint has ended.
func (s *Set) UnwrittenBytes() (dirty, pending, held int64) {
	for _, store := range s.live {
		st := store.Stats()
		dirty, pending, held = dirty+st.Dirty, pending+st.Pending, held+st.Held
	}
	return dirty, pending, held
}
