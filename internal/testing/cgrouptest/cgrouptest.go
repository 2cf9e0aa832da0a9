// Package cgrouptest gives kolk the limits of a container. Nothing enforces them.
package cgrouptest

import (
	"cmp"
	"fmt"
	"math"
	"runtime"
	"runtime/debug"
	"testing"

	"github.com/kolkstreams/kolk/internal/instance/container"
)

// Enter gives this process the limits of a container until the test ends. Zero means no limit. The
// machine then has 16 CPUs, and Go has no memory limit, wherever the test runs.
func Enter(t testing.TB, memory int64, cpus int) {
	t.Setenv(container.LimitEnv, fmt.Sprint(memory))
	t.Setenv("GOMEMLIMIT", "")
	t.Setenv("GOMAXPROCS", "")
	goLimit := debug.SetMemoryLimit(math.MaxInt64)
	procs := runtime.GOMAXPROCS(cmp.Or(cpus, 16)) // as the runtime does for a quota
	t.Cleanup(func() {
		debug.SetMemoryLimit(goLimit)
		runtime.GOMAXPROCS(procs)
	})
}
