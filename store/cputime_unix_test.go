//go:build unix

package store_test

import (
	"syscall"
	"testing"
)

// processorTime returns the processor time that the process has used, in ns. Wall-clock time means
// little on a busy machine.
func processorTime(b *testing.B) int64 {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return u.Utime.Nano() + u.Stime.Nano()
}
