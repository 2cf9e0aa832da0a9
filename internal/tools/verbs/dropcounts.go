package verbs

import (
	"cmp"
	"fmt"
	"slices"
	"sync"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/processor"
)

// dropCounts counts the records that an instance drops.
type dropCounts struct {
	mu     sync.Mutex
	counts map[dropKind]int
}

type dropKind struct {
	node   string
	reason processor.Reason
}

// isSuperseded reports whether a drop is an outdated response in a foreign-key join. A newer one
// follows, so calling it dropped would only suggest a loss.
func isSuperseded(d kolk.Drop) bool { return d.Reason == processor.Stale }

// countDrops adds a hook to those of the service.
func countDrops(c *kolk.Config) *dropCounts {
	d := &dropCounts{counts: make(map[dropKind]int)}
	own := cmp.Or(c.Hooks, new(kolk.Hooks))
	c.Hooks = new(*own)
	c.Hooks.OnDrop = func(drop kolk.Drop) {
		if own.OnDrop != nil {
			own.OnDrop(drop)
		}
		if isSuperseded(drop) {
			return
		}
		d.mu.Lock()
		defer d.mu.Unlock()
		d.counts[dropKind{drop.Node, drop.Reason}]++
	}
	return d
}

// lines returns a sentence for each node and reason.
func (d *dropCounts) lines(aliases graph.Aliases) (lines []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for kind, n := range d.counts {
		lines = append(lines, fmt.Sprintf("Dropped by node %s as %s: %d in this process.",
			aliases.Label(kind.node), kind.reason, n))
	}
	slices.Sort(lines)
	return lines
}
