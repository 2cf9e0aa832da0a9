package worker

import (
	"time"

	"github.com/kolkstreams/kolk/exactlyonce"
)

const (
	// extensionBytes is how many uncommitted changes the extensions of an interval may always add.
	extensionBytes = 2 << 20
	// workPerWait is how many times as long as a commit waits for the brokers a worker processes
	// before it commits to save memory.
	workPerWait = 20
)

// extensionCost weighs the memory that a longer interval takes against the waits that it saves.
//
// The limit of an interval cannot do that. It follows the time of a commit, and a commit of twice
// as many new rows takes nearly twice as long, so the limit would grow although that saves nothing.
// Updates of the same rows add no memory, and keep their long intervals.
type extensionCost struct {
	dirtyBefore int64         // bytes of changes when the interval was first extended
	leastWait   time.Duration // of the recent commits
}

// begin is called at the first extension of an interval.
func (e *extensionCost) begin(dirty int64) { e.dirtyBefore = dirty }

// committed notes how long a commit has waited for the brokers. Long waits count little, because a
// large transaction or a busy process also causes them.
func (e *extensionCost) committed(out exactlyonce.Outcome) {
	wait := out.Begin + out.Flush + out.Offsets + out.End
	if e.leastWait == 0 || wait < e.leastWait {
		e.leastWait = wait
	} else {
		e.leastWait += (wait - e.leastWait) / 16
	}
}

// isTooHigh reports whether an extended interval should end now.
func (e *extensionCost) isTooHigh(dirty int64, elapsed time.Duration) bool {
	return dirty-e.dirtyBefore > extensionBytes && elapsed >= workPerWait*e.leastWait
}
