package pace

import (
	"time"

	"github.com/kolkstreams/kolk/exactlyonce"
)

const (
	// extensionBytes is how many uncommitted changes the extensions of an interval may always add.
	extensionBytes = 2 << 20
	// mostlyNew is the share of its early bytes for each record that an interval still adds later,
	// if few of its records update a row again.
	mostlyNew = 0.8
	// workPerWait is how many times as long as a commit waits for the brokers a worker processes
	// before it commits to save memory.
	workPerWait = 20
)

// workDone is what an interval has done so far.
type workDone struct {
	elapsed time.Duration
	records int
	dirty   int64 // bytes
}

// extension says when a longer interval is not worth its memory. A longer interval saves waits for
// the brokers, and changelog records of rows that change again. With near brokers and ever new
// rows, it saves neither. Its limit still grows then, because a commit takes longer with each row.
type extension struct {
	before     workDone      // at the first extension of the interval
	brokerWait time.Duration // of a commit; smoothed
}

func (e *extension) begin(now workDone) { e.before = now }

// committed notes how long a commit has waited for the brokers. A single long wait counts little,
// because a busy process also causes it.
func (e *extension) committed(out exactlyonce.Outcome) {
	wait := out.Begin + out.Flush + out.Offsets + out.End
	if e.brokerWait == 0 || wait < e.brokerWait {
		e.brokerWait = wait
	} else {
		e.brokerWait += (wait - e.brokerWait) / 16
	}
}

// shouldEnd reports whether an extended interval should be committed now.
func (e *extension) shouldEnd(now workDone) bool {
	added, records := now.dirty-e.before.dirty, now.records-e.before.records
	if added <= extensionBytes || now.elapsed < workPerWait*e.brokerWait {
		return false
	}
	earlyBytesEach := float64(e.before.dirty) / float64(max(1, e.before.records))
	return float64(added) >= mostlyNew*earlyBytesEach*float64(records)
}
