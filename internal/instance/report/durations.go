package report

import (
	"slices"
	"time"

	"github.com/kolkstreams/kolk/metrics"
)

// bounds are the upper bounds of the buckets for durations, in seconds. Commits take some
// milliseconds, and a checkpoint of a large store takes seconds.
var bounds = []float64{0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60}

// Outcomes counts commits or checkpoints by result and duration.
type Outcomes struct{ Succeeded, Failed Durations }

// Durations counts events by duration.
type Durations struct {
	sum    float64    // ns; the latencies of old records would overflow a Duration
	counts [14]uint64 // one more than bounds
}

func (o *Outcomes) add(took time.Duration, err error) {
	if err != nil {
		o.Failed.add(took)
	} else {
		o.Succeeded.add(took)
	}
}

func (d *Durations) add(took time.Duration) {
	bucket, _ := slices.BinarySearch(bounds, took.Seconds())
	d.counts[bucket]++
	d.sum += float64(took)
}

// Distribution returns the counts as a metric has them.
func (d Durations) Distribution() metrics.Distribution {
	out := metrics.Distribution{Sum: d.sum / 1e9, Bounds: bounds, Counts: d.counts[:]}
	for _, n := range d.counts {
		out.Count += n
	}
	return out
}

// Latency is called after a commit, with the age of its oldest record.
func (s *Status) Latency(age time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.now.Latencies.add(age)
}
