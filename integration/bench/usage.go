package bench

import (
	"fmt"
	"os"
)

// CPUSeconds returns the user and system time of a process so far, without that of the living
// threads with the given names. The kernel keeps 15 characters of a name.
func CPUSeconds(pid int, without ...string) float64 {
	total, threads := cpuSeconds(pid), threadSeconds(pid)
	for _, name := range without {
		total -= threads[name]
	}
	return total
}

// PeakMB returns the most resident memory that a process has had, in MiB, with mapped files.
func PeakMB(pid int) float64 { return memoryMB(pid, peakResident) }

// ResetPeak lets PeakMB begin again, at the memory that the process has now.
func ResetPeak(pid int) error {
	if err := os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", pid), []byte("5"), 0); err != nil {
		return fmt.Errorf("reset the peak memory of a process, which needs Linux: %w", err)
	}
	return nil
}
