// Package container finds the memory limit of the process's cgroup, and fits an instance into it.
// GOMAXPROCS follows the CPU quota by itself.
package container

import (
	"errors"
	"os"
	"strconv"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// LimitEnv names a variable that stands for the memory limit in tests and benchmarks. It does not
// begin with KOLK_, because it is no setting.
const LimitEnv = "KOLKTEST_MEMORY_LIMIT"

// memoryLimit returns the lowest limit of the cgroup and its parents in bytes, or zero for none.
func memoryLimit() (int64, error) {
	if text := os.Getenv(LimitEnv); text != "" {
		return strconv.ParseInt(text, 10, 64)
	}
	limit, err := memlimit.FromCgroup()
	if errors.Is(err, memlimit.ErrNoLimit) || errors.Is(err, memlimit.ErrNoCgroup) ||
		errors.Is(err, memlimit.ErrCgroupsNotSupported) {
		return 0, nil
	}
	return int64(limit), err
}
