package statedir

import (
	"fmt"
	"slices"
	"sync"
	"time"
)

// Damage skips no record, whatever the error policy is. For a task, the worker aborts its
// transaction and restores the store, while other tasks continue. A global table is copied again,
// while all tasks of the instance wait. A damaged sort file makes its restore begin again.

// A store that is damaged so often within this time is not restored again: the disk is of no use.
const (
	mostDamage   = 5
	damageWithin = 10 * time.Minute
)

// damages has the recent times at which stores were found damaged, by path.
type damages struct {
	mu sync.Mutex
	at map[string][]time.Time
}

// Damaged counts a damage of the store in path. It returns an error if restores do not help.
func (d *Dir) Damaged(path, cause string) error {
	d.damages.mu.Lock()
	defer d.damages.mu.Unlock()
	if d.damages.at == nil {
		d.damages.at = make(map[string][]time.Time)
	}
	recent := slices.DeleteFunc(d.damages.at[path], func(at time.Time) bool { return time.Since(at) > damageWithin })
	if d.damages.at[path] = append(recent, time.Now()); len(recent)+1 < mostDamage {
		return nil
	}
	return fmt.Errorf("%w: %s was damaged %d times within %v, the last time: %s; "+
		"set Config.StateDir to another disk, and the state is read from the changelog",
		Err, path, mostDamage, damageWithin, cause)
}
