// Package forecast estimates how long a task would take to restore into an empty directory. It asks
// no broker: the size of a log needs a permission on the whole cluster, and is after compression.
//
// The forecast leaves out the rebalance and the wait for other restores, and global tables have
// none. A real restore takes longer if the log cleaner lags, min.compaction.lag.ms keeps replaced
// records, or the newest segment compresses well. It is quicker just after a compaction, or if
// segment.ms ends segments early.
package forecast

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// What a restore takes for a record and for a byte, rounded from make bench and make scale.
	perRecord, perByte = time.Microsecond, 10 * time.Nanosecond
	// framing is about what a record takes in a log beside its key and value, in bytes.
	framing = 10
	// leastVersion is the size of a small version with its key and time, in bytes.
	leastVersion = 32
	// Kafka's defaults.
	segmentBytes, dirtyRatio = 1 << 30, 0.5
	// leastWork is the work from which on a restore shows a speed, and not the delay of its start.
	leastWork = time.Second
	// remembered is the number of restores whose median counts. One may have waited for a broker.
	remembered = 9
)

// Log describes the changelog partition of a store.
type Log struct {
	Offsets        int64 // from its start to its end
	Entries, Bytes int64 // of the store
	// HasVersions is set if Bytes includes older versions, which Entries does not count.
	HasVersions bool
	IsInMemory  bool
	// IsCompacted is set if brokers soon remove the records that later ones replace.
	IsCompacted bool
	// SegmentBytes and DirtyRatio are settings of the topic; 0 and -1 if they are not known.
	SegmentBytes int64
	DirtyRatio   float64
}

// Work returns the time to restore the log just before a compaction, at the built-in speed. Brokers
// leave the newest segment alone, and the others until DirtyRatio of them is new.
func (l Log) Work() time.Duration {
	if l.HasVersions { // each offset may be a version, as far as the bytes allow
		l.Entries = max(l.Entries, min(l.Offsets, l.Bytes/leastVersion))
	}
	records, size := float64(max(0, l.Offsets)), float64(l.Bytes)/float64(max(1, l.Entries))
	if l.DirtyRatio < 0 {
		l.DirtyRatio = dirtyRatio
	}
	if l.IsCompacted && l.DirtyRatio < 1 {
		newest := float64(cmp.Or(l.SegmentBytes, segmentBytes)) / (size + framing)
		records = min(records, newest+float64(l.Entries)/(1-l.DirtyRatio))
	}
	return work(records, records*size)
}

// Task sums the logs of a task.
type Task struct{ Work, guessed time.Duration }

// Add adds a log. Only bulk loads are measured, and an empty store shows no size of its records.
func (t *Task) Add(l Log) {
	w := l.Work()
	if t.Work += w; l.HasVersions || l.IsInMemory || l.Entries <= 0 {
		t.guessed += w
	}
}

// IsGuess reports whether over a tenth of the work is unlike all that a Speed has measured.
func (t *Task) IsGuess() bool { return t.guessed > t.Work/10 }

func work(records, bytes float64) time.Duration {
	return time.Duration(records*float64(perRecord) + bytes*float64(perByte))
}

// Speed learns from the restores of an instance. The zero value is ready for several goroutines.
type Speed struct {
	mu      sync.Mutex
	factors []float64 // time by work, the oldest first
	median  atomic.Pointer[float64]
}

// Restored takes a restore into an empty directory.
func (s *Speed) Restored(records, bytes int64, took time.Duration) {
	w := work(float64(records), float64(bytes))
	if w < leastWork || took <= 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.factors = append(s.factors[max(0, len(s.factors)+1-remembered):], float64(took)/float64(w))
	s.median.Store(&slices.Sorted(slices.Values(s.factors))[(len(s.factors)-1)/2])
}

// Time returns how long work takes here, and whether a restore has shown that.
func (s *Speed) Time(work time.Duration) (_ time.Duration, isMeasured bool) {
	if factor := s.median.Load(); factor != nil {
		return time.Duration(float64(work) * *factor), true
	}
	return work, false
}
