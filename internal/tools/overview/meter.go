package overview

import (
	"cmp"
	"maps"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/processor"
)

const (
	sampleEvery = 5 * time.Second
	remembered  = 10 * time.Minute
	samplesKept = int(remembered / sampleEvery)
	perMinute   = int(time.Minute / sampleEvery)
)

// meter makes rates and a history of the counts that the workers report anyway.
type meter struct {
	mu      sync.Mutex
	last    report.Snapshot // at the last sample
	at      time.Time
	periods []period // between the samples, the newest last
	trends  map[string][]level
	samples []sample
}

// period is what was done between two moments.
type period struct {
	seconds  float64
	records  map[string]int64 // by task
	nodes    map[string]nodeWork
	failures map[string]int64 // by node; the only field that is kept for older periods
}

type nodeWork struct {
	records, dropped, lost, failed int64
	busy                           time.Duration
}

// level is a task at a sample.
type level struct {
	at              time.Time
	lag, lagSeconds float64
	entries         []int64 // by store
	usage
}

func newMeter() *meter {
	return &meter{at: time.Now(), periods: []period{{}}, trends: make(map[string][]level)}
}

// increase returns the growth of a counter, which begins anew when its task opens again.
func increase[T ~int64](from, to T) T {
	if to < from {
		return to
	}
	return to - from
}

func recordsOf(t report.TaskStatus) (n int64) {
	for _, in := range t.Inputs {
		n += in.Records
	}
	return n
}

func workOf(n engine.NodeStats) nodeWork {
	w := nodeWork{records: n.Records, busy: n.Busy, failed: n.Dropped[string(processor.Skipped)]}
	for reason, count := range n.Dropped {
		w.dropped += count
		if report.IsLoss(reason) {
			w.lost += count
		}
	}
	return w
}

func lagSeconds(t report.TaskStatus) (most float64) {
	for _, in := range t.Inputs {
		most = max(most, in.Age(time.Now()).Seconds())
	}
	return most
}

// since returns what was done since the last sample.
func (m *meter) since(w report.Snapshot) period {
	p := period{time.Since(m.at).Seconds(), map[string]int64{}, map[string]nodeWork{}, map[string]int64{}}
	before := make(map[*graph.Node]nodeWork)
	for id, t := range w.Tasks {
		p.records[id] = increase(recordsOf(m.last.Tasks[id]), recordsOf(t))
		clear(before)
		for _, n := range m.last.Tasks[id].Nodes {
			before[n.Node] = workOf(n)
		}
		for _, n := range t.Nodes {
			from, to, sum := before[n.Node], workOf(n), p.nodes[n.Node.Name]
			sum.records += increase(from.records, to.records)
			sum.dropped += increase(from.dropped, to.dropped)
			sum.lost += increase(from.lost, to.lost)
			sum.busy += max(0, to.busy-from.busy) // an estimate, which may also shrink
			p.nodes[n.Node.Name] = sum
			if failed := increase(from.failed, to.failed); failed > 0 {
				p.failures[n.Node.Name] += failed
			}
		}
	}
	addSinkWork(p.nodes, m.last.Sinks, w.Sinks)
	return p
}

// sample ends a period. It calls snapshot under the lock: older counts would look like a new start.
func (m *meter) sample(snapshot func() report.Snapshot) {
	m.mu.Lock()
	defer m.mu.Unlock()
	w, now := snapshot(), time.Now()
	p := m.since(w)
	s := sample{Time: now.Round(sampleEvery).Unix(), Entries: map[string]int64{}, Globals: map[string]int64{},
		Commit: mean(m.last.CommitTimes, w.CommitTimes), Checkpoint: mean(m.last.CheckpointTimes, w.CheckpointTimes)}
	s.LagUnknown = slices.ContainsFunc(w.Notices, func(n notice.Notice) bool { return n.Kind == notice.Brokers })
	maps.DeleteFunc(m.trends, func(id string, _ []level) bool { return !w.Tasks[id].HasReport })
	for id, t := range w.Tasks {
		if !t.HasReport {
			continue
		}
		l := level{at: now, lag: float64(t.Lag), lagSeconds: lagSeconds(t), usage: usageOf(w, t)}
		for _, st := range t.Stores {
			l.entries = append(l.entries, st.Entries)
			s.Entries[st.Name] += st.Entries
		}
		m.trends[id] = keep(m.trends[id], l)
		s.Rate += perSecond(p.records[id], p.seconds)
		s.Lag, s.LagSeconds = s.Lag+l.lag, max(s.LagSeconds, l.lagSeconds)
	}
	for _, n := range p.nodes {
		s.DropRate += perSecond(n.dropped, p.seconds)
		s.LossRate += perSecond(n.lost, p.seconds)
	}
	for _, g := range w.Globals {
		if !slices.ContainsFunc(g.Copies, func(r report.RestoreState) bool { return !r.Done }) {
			s.Globals[g.Store.Name] = g.Store.Entries
		}
	}
	older := &m.periods[len(m.periods)-1]
	*older = period{failures: older.failures}
	m.last, m.at, m.periods, m.samples = w, now, keep(m.periods, p), keep(m.samples, s)
}

func keep[T any](all []T, v T) []T { return append(all[max(0, len(all)+1-samplesKept):], v) }

func perSecond(n int64, seconds float64) float64 { return float64(n) / max(1, seconds) }

// mean returns the mean duration of what has succeeded between two moments; nil if nothing has.
func mean(before, after report.Outcomes) *float64 {
	from, to := before.Succeeded.Distribution(), after.Succeeded.Distribution()
	if to.Count == from.Count {
		return nil
	}
	return new((to.Sum - from.Sum) / float64(to.Count-from.Count))
}

func (m *meter) history() []sample {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.samples)
}

// complete adds to a report what Health does not have.
func (m *meter) complete(r *instanceReport, snapshot func() report.Snapshot) {
	m.mu.Lock()
	defer m.mu.Unlock()
	w := snapshot()
	previous, current := m.periods[len(m.periods)-1], m.since(w)
	seconds := previous.seconds + current.seconds
	r.Instance.Detail, r.Nodes = "full", make(map[string]NodeStats)
	r.Notices, r.Infos, r.WasAssigned = w.Notices, w.Infos, w.WasAssigned
	r.Instance.Workers, r.Instance.CPUs = len(w.Workers), runtime.GOMAXPROCS(0)
	for i := range r.Tasks {
		t := &r.Tasks[i]
		t.Rate, t.LagSeconds = perSecond(previous.records[t.ID]+current.records[t.ID], seconds), lagSeconds(w.Tasks[t.ID])
		for _, in := range w.Tasks[t.ID].Inputs {
			t.Inputs = append(t.Inputs, Input{Topic: in.Topic, Lag: in.Lag})
		}
		for _, n := range w.Tasks[t.ID].Nodes {
			addNode(r.Nodes, n.Node.Name, NodeStats{Records: n.Records, Dropped: n.Dropped, DeadLetters: n.DeadLetters,
				Alias: n.Node.Alias, Watermark: printable(n.Clock)})
		}
		t.Pending = PendingOf(w.Tasks[t.ID].Pending)
		trend := m.trends[t.ID]
		t.Load, t.Awaited = loadOf(trend), awaitedIn(trend)
		for slot := 0; len(trend) > 0 && slot < len(t.Stores); slot++ {
			t.Stores[slot].Growth = perSecond(t.Stores[slot].Entries-trend[0].entries[slot], time.Since(trend[0].at).Seconds())
		}
		// A task with a full queue does not fetch, so only its event time shows that it falls behind.
		t.LagGrowth = growth(trend, func(l level) float64 { return l.lag }, max(100, 5*t.Rate))
		if t.Lag > 0 && t.LagGrowth+growth(trend, func(l level) float64 { return l.lagSeconds }, 5) > 0 {
			r.Slipping = append(r.Slipping, t.ID)
		}
	}
	addSinks(r.Nodes, w.Sinks)
	for _, p := range append(slices.Clip(m.periods), current) {
		for name, n := range p.nodes {
			addNode(r.Nodes, name, NodeStats{Rate: perSecond(n.records, seconds), DropRate: perSecond(n.dropped, seconds),
				Busy: n.busy.Seconds() / max(1, seconds)})
		}
		for name, n := range p.failures {
			addNode(r.Nodes, name, NodeStats{RecentFailures: n})
		}
	}
	r.GlobalDrops = make(map[string]map[string]int64)
	for _, g := range w.Globals {
		if len(g.Dropped) > 0 {
			r.GlobalDrops[g.Table.Node.Name] = g.Dropped
		}
	}
	for i, g := range r.Globals {
		for _, measured := range w.Globals {
			if measured.Store.Name == g.Name {
				r.Globals[i].Lag, r.Globals[i].LagUnknown = measured.Lag, !measured.HasLag
			}
		}
		if first := slices.IndexFunc(m.samples, func(s sample) bool { return s.Globals[g.Name] > 0 }); first >= 0 {
			s := m.samples[first]
			r.Globals[i].Growth = perSecond(g.Entries-s.Globals[g.Name], float64(time.Now().Unix()-s.Time))
		}
	}
}

// growth returns how fast a value has grown in the last minute. It returns 0 unless the value has
// grown in each third of it, and by more than noise.
func growth(trend []level, value func(level) float64, noise float64) float64 {
	if len(trend) <= perMinute {
		return 0
	}
	trend = trend[len(trend)-1-perMinute:]
	for i := 1; i <= perMinute; i++ {
		if value(trend[i]) == 0 || i%(perMinute/3) == 0 && value(trend[i]) <= value(trend[i-perMinute/3]) {
			return 0
		}
	}
	if grown := value(trend[perMinute]) - value(trend[0]); grown > noise {
		return grown / time.Minute.Seconds()
	}
	return 0
}

func addNode(nodes map[string]NodeStats, name string, n NodeStats) {
	sum := nodes[name]
	sum.Records += n.Records
	sum.Rate += n.Rate
	sum.Busy += n.Busy
	sum.DropRate += n.DropRate
	sum.DeadLetters += n.DeadLetters
	sum.RecentFailures += n.RecentFailures
	sum.Lag += n.Lag
	sum.Retries += n.Retries
	sum.Partitions, sum.Measured = max(sum.Partitions, n.Partitions), sum.Measured+n.Measured
	sum.LagUnknown = sum.Measured != sum.Partitions
	sum.Alias = cmp.Or(sum.Alias, n.Alias)
	if sum.Watermark.IsZero() || !n.Watermark.IsZero() && n.Watermark.Before(sum.Watermark) {
		sum.Watermark = n.Watermark
	}
	if sum.Dropped == nil {
		sum.Dropped = make(map[string]int64)
	}
	for reason, count := range n.Dropped {
		if sum.Dropped[reason] += count; report.IsLoss(reason) {
			sum.Lost += count
		}
	}
	nodes[name] = sum
}
