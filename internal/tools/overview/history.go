package overview

import (
	"math"
	"slices"
	"sync"
	"time"
)

// sample is one row of an instance's history. All instances sample at the same wall times.
type sample struct {
	Time       int64            `json:"time"`
	Rate       float64          `json:"rate,omitzero"`
	DropRate   float64          `json:"drop_rate,omitzero"`
	LossRate   float64          `json:"loss_rate,omitzero"`
	Lag        float64          `json:"lag,omitzero"`
	LagUnknown bool             `json:"lag_unknown,omitzero"`
	LagSeconds float64          `json:"lag_seconds,omitzero"`
	Checkpoint *float64         `json:"checkpoint_seconds,omitzero"`
	Commit     *float64         `json:"commit_seconds,omitzero"`
	Entries    map[string]int64 `json:"entries,omitempty"`
	Globals    map[string]int64 `json:"globals,omitempty"`
}

// historyOf combines the samples of instances. It leaves out the last two seconds, in which only
// some of them may have sampled.
func historyOf(instances map[string][]sample, now time.Time) History {
	const step = int64(sampleEvery / time.Second)
	last := now.Add(-2 * time.Second).Truncate(sampleEvery).Unix()
	first := last
	for _, samples := range instances {
		if len(samples) > 0 {
			first = max(min(first, samples[0].Time), last-int64(samplesKept-1)*step)
		}
	}
	column := func() []*float64 { return make([]*float64, (last-first)/step+1) }
	h := History{Rate: column(), DropRate: column(), Lag: column(), LagSeconds: column(), CheckpointSeconds: column(),
		CommitSeconds: column(), LossRate: column(), Entries: make(map[string][]*float64)}
	for at := first; at <= last; at += step {
		h.Times = append(h.Times, at)
	}
	entries := func(row int64, stores map[string]int64, by func(a, b float64) float64) {
		for name, n := range stores {
			if h.Entries[name] == nil {
				h.Entries[name] = column()
			}
			fold(&h.Entries[name][row], new(float64(n)), by)
		}
	}
	sum := func(a, b float64) float64 { return a + b }
	for _, samples := range instances {
		next := first // a clock that is set back repeats times
		for _, s := range samples {
			if s.Time < next || s.Time > last {
				continue
			}
			next = s.Time + step
			row := (s.Time - first) / step
			fold(&h.Rate[row], &s.Rate, sum)
			fold(&h.DropRate[row], &s.DropRate, sum)
			fold(&h.LossRate[row], &s.LossRate, sum)
			if !s.LagUnknown {
				fold(&h.Lag[row], &s.Lag, sum)
				fold(&h.LagSeconds[row], &s.LagSeconds, math.Max)
			}
			fold(&h.CheckpointSeconds[row], s.Checkpoint, math.Max)
			fold(&h.CommitSeconds[row], s.Commit, math.Max)
			entries(row, s.Entries, sum)
			entries(row, s.Globals, math.Max)
		}
	}
	return h
}

// peaks has the highest lags that a Status has shown in each period. Without them, the history
// would lack a lag that came and went between two samples, or that of a task that did not run.
type peaks struct {
	mu  sync.Mutex
	all []sample // the newest last
}

func (p *peaks) note(s *Status) {
	p.mu.Lock()
	defer p.mu.Unlock()
	at := s.At.Truncate(sampleEvery).Add(sampleEvery).Unix()
	if len(p.all) == 0 || p.all[len(p.all)-1].Time != at {
		p.all = keep(p.all, sample{Time: at})
	}
	peak := &p.all[len(p.all)-1]
	peak.Lag, peak.LagSeconds = max(peak.Lag, float64(s.Lag)), max(peak.LagSeconds, s.LagSeconds)
}

func (p *peaks) raise(h *History) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, peak := range p.all {
		if row := slices.Index(h.Times, peak.Time); row >= 0 && peak.Lag > 0 { // a lag of 0 may be unknown
			fold(&h.Lag[row], &peak.Lag, math.Max)
			fold(&h.LagSeconds[row], &peak.LagSeconds, math.Max)
		}
	}
}

func fold(cell **float64, v *float64, by func(a, b float64) float64) {
	switch {
	case *cell == nil:
		*cell = v
	case v != nil:
		*cell = new(by(**cell, *v))
	}
}
