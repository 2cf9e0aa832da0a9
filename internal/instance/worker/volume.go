package worker

import (
	"math"
	"time"
)

const (
	// volumeMemory is the time in which volume forgets all but 1/e of what was produced.
	volumeMemory = 10 * time.Second
	// leastUnsent may always wait for the brokers.
	leastUnsent = 1 << 20
)

// volume measures how many bytes a worker produces, in steps of a chunk. The worker relies on the
// brokers only for a part of what they have just taken: a quota shows itself only after a burst,
// and what is unsent by then must still fit into the transaction's timeout.
type volume struct {
	open   int64 // in the open transaction
	recent float64
	at     time.Time // of recent
}

func (v *volume) add(bytes int) {
	v.recent, v.at = v.remembered()+float64(bytes), time.Now()
	v.open += int64(bytes)
}

func (v *volume) remembered() float64 {
	return v.recent * math.Exp(-float64(time.Since(v.at))/float64(volumeMemory))
}

func (v *volume) endTransaction() { v.open = 0 }

// mostUnsent returns how many bytes may wait for the brokers. While they keep up, it grows by half
// with each wait, and soon limits nothing.
func (v *volume) mostUnsent() int64 { return max(leastUnsent, int64(v.remembered()/3)) }

// mostThrottled returns the bytes of a transaction under a quota: about those of a second.
func (v *volume) mostThrottled() int64 {
	return max(leastUnsent/2, int64(v.remembered()/volumeMemory.Seconds()))
}

// keepPace waits for the brokers if more is unsent than volume allows. The worker calls it between
// two records. If the wait ends with a throttle, the transaction can then end without another
// request, which would have to wait for the end of the pause.
func (s *sink) keepPace() {
	unsent := s.driver.Client().BufferedProduceBytes()
	if unsent > leastUnsent && unsent > s.volume.mostUnsent() {
		s.flush()
	}
}
