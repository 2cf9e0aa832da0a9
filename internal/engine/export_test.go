//go:build scenarios

package engine

import (
	"reflect"
	"unsafe"
)

// fieldOf returns an unexported field of a task's clocks. The tests of the invariant checks plant
// faults in them, which no method of package clocks allows.
func fieldOf(t *Task, path ...string) reflect.Value {
	v := reflect.ValueOf(&t.clocks).Elem()
	for _, name := range path {
		v = v.FieldByName(name)
	}
	return reflect.NewAt(v.Type(), unsafe.Pointer(v.UnsafeAddr())).Elem()
}

// TimerCount returns the number of timers that a task keeps.
func TimerCount(t *Task) int { return fieldOf(t, "agenda", "timers").Len() }

// SetClocksBack plants a fault: the clocks of all operators go back.
func SetClocksBack(t *Task) {
	for _, c := range fieldOf(t, "agenda", "times").Seq2() {
		*(*int64)(c.Elem().FieldByName("now").UnsafePointer())--
	}
}

// ForgetStaleLimits plants a fault: the task does not learn that a watermark has moved.
func ForgetStaleLimits(t *Task) { fieldOf(t, "limits", "staleness", "isStale").SetBool(false) }

// ForgetToLookAhead plants a fault: Process misses keyed timers that are due, and Wait does not.
func ForgetToLookAhead(t *Task) {
	fieldOf(t, "limits", "looksAhead").SetBool(false)
	newest := fieldOf(t, "agenda", "newest")
	newest.SetInt(newest.Int() + 1000)
}

// KeepClocksInRollback plants a fault: the next Rollback does not take clocks back.
func KeepClocksInRollback(t *Task) { t.carried.CommitNumbers() }
