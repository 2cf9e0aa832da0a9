//go:build scenarios

package simulator

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/tools/reconcile"
)

// doubted begins the note of a kind of doubt.
const doubted = "doubt "

// noteDoubts notes the reasons that a command has given for "cannot tell".
func (s *run) noteDoubts(c *call) {
	for _, name := range reconcile.KindsIn(c.text) {
		s.note(doubted + name)
	}
}

// doubts lists all kinds. One that no history raises needs a move, or is not needed itself.
func (c *Coverage) doubts() string {
	var b strings.Builder
	b.WriteString("histories with each kind of doubt:\n")
	for _, name := range reconcile.Kinds() {
		fmt.Fprintf(&b, "%6d %s\n", c.moves[doubted+name], name)
	}
	return b.String()
}

// lacksCopiedPast reports whether reconcile has missed the past of a topic that the topology writes
// and reads again. A dual run from a savepoint reads its own copy, which begins empty.
func (s *run) lacksCopiedPast(c *call) bool {
	if !graph.IsDual(c.application) || !slices.Contains(reconcile.KindsIn(c.text), "restored") {
		return false
	}
	top, err := s.build(c.application)
	return s.check(err) && len(graph.GraphOf(top).Between()) > 0
}
