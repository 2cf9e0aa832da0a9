package verbs

import (
	"runtime/debug"
	"runtime/metrics"
	"time"
)

// limitMemory makes the garbage collector keep the process within memory, if the process is the
// verb's own. GOMEMLIMIT still applies.
func (e *Env) limitMemory(memory int64) (undo func()) {
	if !e.Signals {
		return func() {}
	}
	given, stop := debug.SetMemoryLimit(-1), make(chan struct{})
	go func() {
		live, tick := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}, time.Tick(50*time.Millisecond)
		for last := given; ; {
			metrics.Read(live)
			if limit := min(given, softLimit(memory, int64(live[0].Value.Uint64()))); limit != last {
				last = limit
				debug.SetMemoryLimit(limit)
			}
			select {
			case <-tick:
			case <-stop:
				return
			}
		}
	}()
	return func() {
		stop <- struct{}{}
		debug.SetMemoryLimit(given)
	}
}

// softLimit leaves room for what is allocated during a collection. It gives way to a live heap that
// does not fit, because the collector would otherwise run all the time.
func softLimit(memory, live int64) int64 {
	const leastMemory, runtimesOwn = 128 << 20, 16 << 20
	return max(max(memory, leastMemory)/8*7, live+live/4+runtimesOwn)
}
