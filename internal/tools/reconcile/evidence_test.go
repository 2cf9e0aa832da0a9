//go:build scenarios

package reconcile

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/tools/diff"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

func TestOrderIsNoExcuseWhereOrderedHolds(t *testing.T) {
	decided := []*kind{moreLosses, moreLossesInOne, pastGrace, mixedUpdates, changedBack}
	for _, c := range kindCases {
		if !slices.Contains(decided, c.kind) {
			continue
		}
		for hasDeviated, want := range map[bool]diff.Verdict{false: diff.Different, true: diff.CannotTell} {
			s := newScene(t, c.kind.in&-c.kind.in, ordered(c.declare))
			s.rival = s.before
			if hasDeviated {
				s.commit(func(m *meta.Meta) { m.Marks.Order.Disorder = meta.Some(1) })
			}
			if c.fact != nil {
				c.fact(s)
			}
			if v, names := s.derive().verdict(c.row); v != want {
				t.Errorf("%s, a task has deviated: %v: %v, with the doubts %q", c.kind.name, hasDeviated, v, names)
			}
		}
	}
}

// A member that expires changes the count, and need not delete its row.
func TestExpiryExplainsAnotherDistinctCount(t *testing.T) {
	s := newScene(t, allKeys, ordered(func(b *topology.Builder) {
		shuffled(b).GroupByKey().CountDistinct("r", store.TTL(time.Hour), strings.ToLower)
	}))
	outliveTTL(s)
	if v, names := s.derive().verdict(probe{}); v != diff.CannotTell {
		t.Errorf("%v, with the doubts %q", v, names)
	}
}
