package bench

import (
	"fmt"
	"os"
	"sync"
	"time"
)

// CPUSeconds returns the user and system time of a process so far.
func CPUSeconds(pid int) float64 { return cpuSeconds(pid) }

// PeakMB returns the most resident memory that a process has had, in MiB, with mapped files.
func PeakMB(pid int) float64 { return memoryMB(pid, peakResident) }

// ResetPeak lets PeakMB begin again, at the memory that the process has now.
func ResetPeak(pid int) error {
	if err := os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", pid), []byte("5"), 0); err != nil {
		return fmt.Errorf("reset the peak memory of a process, which needs Linux: %w", err)
	}
	return nil
}

// WatchAnon samples the resident memory of a process without mapped files, for which the kernel
// keeps no peak. The function ends that, and returns the largest sample in MiB.
func WatchAnon(pid int) (peak func() float64) {
	result := make(chan float64)
	go func() {
		for most, tick := 0.0, time.Tick(10*time.Millisecond); ; {
			most = max(most, memoryMB(pid, anonymousResident))
			select {
			case result <- most:
				return
			case <-tick:
			}
		}
	}()
	return sync.OnceValue(func() float64 { return <-result })
}
