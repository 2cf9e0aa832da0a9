package cluster

import "github.com/kolkstreams/kolk/internal/engine/meta"

// undecidedLock names the lock of Undecided. 0.4.0 prints it as the command to run again.
const undecidedLock = "reset --from"

// What people are told of an offset with Undecided.
const (
	UndecidedProblem = "`reset` has left open where to resume a topic that the application writes and reads, so its " +
		"records might count twice"
	UndecidedRemedy = "restore a savepoint, or run `reset` with --from; its plan names the topics and the choices"
)

// Undecided returns the offset metadata of an input for which a finished reset was not told where
// to resume. It is a lock, so nothing starts. But it stands for no state, so a restore may replace
// it: see HasState.
func Undecided() string {
	m := meta.Meta{PartitionTime: -1, SetBy: meta.Command{Reset: meta.Some(1)}}
	m.SetLock(undecidedLock)
	return m.Encode()
}

// IsUndecided reports whether metadata is that of Undecided.
func IsUndecided(m *meta.Meta) bool { return m.Lock() == undecidedLock }

// Undecided returns the topics that have an offset with Undecided.
func (all GroupOffsets) Undecided() []string {
	var found GroupOffsets
	for _, o := range all {
		if IsUndecided(&o.Meta) {
			found = append(found, o)
		}
	}
	return found.Topics()
}
