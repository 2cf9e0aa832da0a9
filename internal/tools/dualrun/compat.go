package dualrun

import (
	"fmt"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/instance/pause"
)

// checkReleases refuses the acknowledgements of 0.3.0, which do not say what a task holds: findGaps
// would miss gaps. The check of the group misses an instance that a rebalance hides, or that has
// just left. This ends with the first release whose pause requests 0.3.0 does not acknowledge.
func checkReleases(app string, acks []pause.Ack) error {
	for _, ack := range acks {
		if ack.Outputs == nil { // later releases write the list even if it is empty
			return fmt.Errorf("an instance of %s runs %w", app, cluster.ErrOldMember)
		}
	}
	return nil
}
