package recompute

import (
	"errors"

	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/scratch"
)

// WithoutRecords opens the tasks with empty state, calls use, and closes them. It reads neither a
// topic nor the savepoint, so a dry run can afford it to see what processors do in Init.
func (j *Job) WithoutRecords(use func(*Run) error) error {
	c := local.Config{Graph: j.Graph, Env: j.env(), Memory: j.Memory}
	c.Disk = func() (state.Backend, error) { return scratch.New(j.Dir, j.Memory/8) }
	replay, err := local.Open(c)
	if err != nil {
		return err
	}
	return errors.Join(use(&Run{Replay: replay, job: j}), replay.Close())
}
