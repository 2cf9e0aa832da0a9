package bench

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/kolkstreams/kolk/internal/state/diskfree"
)

// What the kernel tells of processes. A process that is gone has used nothing.

const ticksPerSecond = 100 // USER_HZ, the same on every Linux architecture Go runs on

// machineSeconds returns the busy time of all processors.
func machineSeconds() float64 {
	b, _ := os.ReadFile("/proc/stat")
	line, _, _ := strings.Cut(string(b), "\n")
	var busy float64
	for i, f := range strings.Fields(line) {
		switch i {
		case 1, 2, 3, 6, 7: // user, nice, system, irq, softirq
			v, _ := strconv.ParseFloat(f, 64)
			busy += v
		}
	}
	return busy / ticksPerSecond
}

// cpuSeconds returns the user and system time of a process so far.
func cpuSeconds(pid int) float64 { return statSeconds(fmt.Sprintf("/proc/%d/stat", pid)) }

func statSeconds(path string) float64 {
	b, err := os.ReadFile(path)
	if err != nil {
		return 0
	}
	// the name before may hold anything; field 3 is first
	fields := strings.Fields(string(b[bytes.LastIndexByte(b, ')')+1:]))
	if len(fields) < 13 {
		return 0
	}
	user, _ := strconv.ParseFloat(fields[11], 64)
	system, _ := strconv.ParseFloat(fields[12], 64)
	return (user + system) / ticksPerSecond
}

// threadSeconds returns the time of the threads that are alive, by name without its number.
func threadSeconds(pid int) map[string]float64 {
	byName := map[string]float64{}
	tasks, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*", pid))
	for _, t := range tasks {
		name, _ := os.ReadFile(filepath.Join(t, "comm"))
		byName[strings.TrimRight(strings.TrimSpace(string(name)), "0123456789#-")] += statSeconds(filepath.Join(t, "stat"))
	}
	return byName
}

// Fields of memoryMB.
const (
	peakResident      = "VmHWM"
	anonymousResident = "RssAnon" // without mapped files
)

// memoryMB returns a field of a process's memory in MiB.
func memoryMB(pid int, field string) float64 {
	b, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	for line := range strings.Lines(string(b)) {
		if rest, ok := strings.CutPrefix(line, field+":"); ok {
			kb, _ := strconv.ParseFloat(strings.TrimSuffix(strings.TrimSpace(rest), " kB"), 64)
			return kb / 1024
		}
	}
	return 0
}

// DiskMB is the disk space that the files below dir take, in MiB. Sparse files take less than their
// size.
func DiskMB(dir string) float64 {
	size, _ := diskfree.Used(dir)
	return float64(size) / (1 << 20)
}
