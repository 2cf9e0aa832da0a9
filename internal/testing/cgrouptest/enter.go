package cgrouptest

import (
	"math"
	"runtime"
	"runtime/debug"
	"testing"
)

// Enter gives this process the limits of a container until the test ends. Zero means no limit. The
// machine then has 16 CPUs, and Go has no memory limit, wherever the test runs.
func Enter(t testing.TB, memory int64, cpus int) {
	dir := t.TempDir()
	err := Write(dir, memory, cpus)
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv(Env, dir)
	t.Setenv("GOMEMLIMIT", "")
	t.Setenv("GOMAXPROCS", "")
	goLimit := debug.SetMemoryLimit(math.MaxInt64)
	procs := runtime.GOMAXPROCS(16)
	t.Cleanup(func() {
		debug.SetMemoryLimit(goLimit)
		runtime.GOMAXPROCS(procs)
	})
}
