package buffer

import "github.com/kolkstreams/kolk/internal/state"

// Preload reads the backend's rows into memory.
func (s *ordered) Preload() { s.load() }

func (s *ordered) self() *ordered { return s }

// Adopt takes the rows from the closed store that had the backend before, if they equal those of
// the backend. It saves the scan of all rows at first use.
func (s *ordered) Adopt(former state.Live) {
	from := former.(interface{ self() *ordered }).self()
	if len(from.changed)+len(from.pending)+len(from.frozen) == 0 {
		own := s.base
		*s = *from
		s.base = own
		s.account()
	}
}
