package engine

import (
	"fmt"
	"sync/atomic"
)

// doing is the record that a task works on, for other goroutines. Input and offset share one
// number, so that a record costs one atomic write. 0 means no record.
type doing struct{ record atomic.Int64 }

const inputBits = 12 // the metadata of an offset has no room for as many inputs

func (d *doing) set(r *Rec) {
	n := int64(0)
	if r.Input >= 0 {
		n = r.Offset<<inputBits | int64(r.Input+1)
	}
	if d.record.Load() != n {
		d.record.Store(n)
	}
}

// Doing names the record that the task works on. Any goroutine may call it.
func (t *Task) Doing() string {
	n := t.doing.record.Load()
	if n == 0 {
		return "in a timer"
	}
	return fmt.Sprintf("record %s/%d@%d", t.inputs[n&(1<<inputBits-1)-1], t.Partition, n>>inputBits)
}
