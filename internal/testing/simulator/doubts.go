package simulator

import (
	"fmt"
	"strings"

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
