package container

import (
	"fmt"
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"sync/atomic"

	"github.com/kolkstreams/kolk/internal/notice"
)

const (
	defaultMemory = 512 << 20
	leastMemory   = 16 << 20
	workerShare   = 32 << 20 // of the limit, for each worker of the default

	// Estimates of what a process needs at least, beside Config.Memory.
	processNeed = 32 << 20 // the runtime, and the clients that are no worker's
	diskNeed    = 32 << 20 // compactions and restores
	workerNeed  = 8 << 20  // buffers of its client
	taskNeed    = 64 << 10
	backendNeed = 600 << 10 // a database with the smallest memtable
)

// ownLimit is what LimitGo has set. Unlike a limit of the program, it must not raise the budget.
var ownLimit atomic.Int64

// LimitGo sets Go's memory limit to four fifths of the container's, unless the program or its
// environment has chosen one. Only the owner of the process may call it.
func LimitGo() {
	limit, _ := memoryLimit() // an instance logs the error
	if limit > 0 && os.Getenv("GOMEMLIMIT") == "" && debug.SetMemoryLimit(-1) == math.MaxInt64 {
		ownLimit.Store(limit / 5 * 4)
		debug.SetMemoryLimit(ownLimit.Load())
	}
}

// Fit divides the limits of a container. The zero value has none.
//
// The limits are read once, at the start, and only ever lower a default. With 1 GiB, the stores get
// 256 MiB, unsent records 64 MiB, the fetches of workers 8 MiB, and those of restores 16 MiB.
// Without a limit, each worker has 64 MiB of unsent records, and fetches 8 MiB from each broker. A
// batch that is larger than its buffer is still accepted. kgo.FetchMaxBytes in Config.Kafka
// replaces the share for the fetches of workers, but a small Config.Memory still lowers them.
type Fit struct {
	Memory int64 // the container's limit in bytes; 0 for none
	Err    error // why the limit may be missing

	memory  int64 // that the program has chosen; 0 if it has not
	workers int   // the same
	procs   int64 // the most workers of the default

	isFromGoLimit bool // memory is half of Go's memory limit
}

// New returns the Fit of this process for the Memory and Workers of a Config, which may be zero.
func New(memory int64, workers int) Fit {
	f := Fit{memory: memory, workers: workers, procs: int64(runtime.GOMAXPROCS(0))}
	f.Memory, f.Err = memoryLimit()
	if limit := debug.SetMemoryLimit(-1); memory == 0 && limit < math.MaxInt64 && limit != ownLimit.Load() {
		f.memory, f.isFromGoLimit = limit/2, true
	}
	if workers == 0 && os.Getenv("GOMAXPROCS") != "" {
		f.workers = int(f.procs)
	}
	return f
}

// Stores returns Config.Memory. With filters, buffers, compactions and their garbage, a process
// without a memory limit of Go takes up to three times as much.
func (f Fit) Stores() int64 {
	switch {
	case f.memory != 0:
		return f.memory
	case f.Memory == 0:
		return defaultMemory
	}
	return min(defaultMemory, f.storesShare())
}

// storesShare returns how much of the container's limit the stores can safely take.
func (f Fit) storesShare() int64 {
	return max(leastMemory, min(f.Memory/4, (f.Memory-processNeed-diskNeed)/3))
}

// Workers returns Config.Workers.
func (f Fit) Workers() int {
	if f.workers != 0 {
		return f.workers
	}
	n := f.procs
	if f.memory == 0 && f.Memory > 0 { // a small pod without a quota may see all cores of a large node
		n = min(n, f.Memory/workerShare)
	}
	return int(max(1, n))
}

// Unsent returns how many bytes of a worker's records may wait for the brokers; 0 for no limit.
func (f Fit) Unsent() int64 { return f.share(16*f.Workers(), 1<<20, 1<<30) }

// Fetch returns how many bytes a worker may fetch at once; 0 for no limit. Decompressed and
// parsed, small records take ten times as much.
func (f Fit) Fetch() int64 { return f.share(128*f.Workers(), 128<<10, 1<<30) }

// Restore returns how many bytes all restores together may fetch at once. Larger fetches save round
// trips, but small records take many times their size once they are parsed.
func (f Fit) Restore() int64 {
	const least, most = 8 << 20, 32 << 20
	n := f.Stores() / 16
	if f.Memory > 0 {
		n = min(n, f.Memory/64) // a large Config.Memory leaves less of the container
	}
	return min(max(n, least), most)
}

// Command returns the memory of a verb, for which Config.Memory limits the whole process.
func (f Fit) Command() int64 {
	if f.memory != 0 || f.Memory == 0 {
		return f.Stores()
	}
	return min(max(f.Memory/2, 128<<20), f.Memory/4*3, defaultMemory)
}

func (f Fit) share(parts int, least, most int64) int64 {
	if f.Memory == 0 {
		return 0
	}
	return min(max(f.Memory/int64(parts), least), most)
}

// Load is what an instance holds. Standbys and global tables count as tasks.
type Load struct{ Tasks, Stateful, OnDisk int }

// need estimates the memory of the process once the stores have filled their budget.
func (f Fit) need(l Load) int64 {
	n := processNeed + int64(min(f.Workers(), l.Tasks))*workerNeed + int64(l.Tasks)*taskNeed
	if l.Stateful > 0 {
		n += f.Stores()
	}
	if l.OnDisk > 0 { // filters, and the memtables that exceed their share
		n += diskNeed + f.Stores()/8*3 + max(0, int64(l.OnDisk)*backendNeed-f.Stores()/4)
	}
	return n
}

// Notice returns the notice of a limit that is too small, or its end.
func (f Fit) Notice(l Load) notice.Notice {
	const subject, step = "memory of the container", 16 << 20
	if f.Memory == 0 || f.need(l) <= f.Memory {
		return notice.End(subject)
	}
	enough := f
	for enough.need(l) > enough.Memory { // the defaults grow with the limit
		enough.Memory = (enough.need(l) + step - 1) / step * step
	}
	remedy := fmt.Sprintf("raise the limit to %d MiB or more, or spread the tasks over more instances", enough.Memory>>20)
	if f.memory != 0 {
		remedy += "; without Config.Memory and GOMEMLIMIT, kolk fits its stores to the limit"
	}
	return notice.Notice{Kind: notice.MemoryLimit, Subject: subject, Remedy: remedy,
		Problem: fmt.Sprintf("its limit is %d MiB, but the instance needs an estimated %d MiB, so the kernel may kill it "+
			"(tasks, standbys and global tables: %d; workers: %d; Config.Memory: %d MiB)",
			f.Memory>>20, enough.Memory>>20, l.Tasks, f.Workers(), f.Stores()>>20)}
}
