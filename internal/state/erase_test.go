package state_test

import (
	"errors"
	"testing"

	"github.com/kolkstreams/kolk/internal/state"
)

// manyRows has rows of another key, and calls passed for each that a scan visits.
type manyRows struct {
	state.Live
	state.Eraser
	passed func()
}

func (m manyRows) Scans() []state.Scan {
	return []state.Scan{func(_, _ []byte, visit func(state.Found) bool) {
		for i := 0; i < 1000 && visit(state.Found{Key: []byte("other")}); i++ {
			m.passed()
		}
	}}
}

func TestSearchForAKeyEndsWhenItIsToldTo(t *testing.T) {
	done, passed := make(chan struct{}), 0
	rows := manyRows{passed: func() {
		if passed++; passed == 3 {
			close(done)
		}
	}}
	d := &state.Decl{Layout: state.Layout{Form: state.ByKey}}
	err := d.RowsOf(rows, state.Selection{Key: []byte("k"), Start: -1, Done: done}, 0, func(state.Found) bool { return true })
	if !errors.Is(err, state.ErrUnfinished) || passed != 3 {
		t.Errorf("got %v after %d rows, want ErrUnfinished after 3", err, passed)
	}
}
