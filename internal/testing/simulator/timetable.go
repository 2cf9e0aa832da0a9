//go:build scenarios

package simulator

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/testing/catalog"
)

// How long it may take until all tasks run and keep up.
const (
	afterStart   = 10 * time.Second
	afterRefusal = 5 * time.Second // a client looks for the leader again
	afterFault   = lurks           // this also outlasts the session of a dead instance
)

// timetable notes when bursts and results are written, and when the application cannot keep up.
type timetable struct {
	mu        sync.Mutex
	written   []time.Time // by burst
	sent      map[position]time.Time
	disturbed []period // by their starts
	busy      []period // with the costs of records and calls; in order, and apart
}

type position struct {
	partition
	offset int64
}

type period struct{ from, to time.Time }

func positionOf(r *kgo.Record) position {
	return position{partition{topic: r.Topic, number: r.Partition}, r.Offset}
}

// OnProduceRecordUnbuffered implements kgo.HookProduceRecordUnbuffered.
func (t *timetable) OnProduceRecordUnbuffered(r *kgo.Record, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.sent == nil {
		t.sent = make(map[position]time.Time)
	}
	if err == nil {
		t.sent[positionOf(r)] = time.Now()
	}
}

func (t *timetable) sentAt(r *kgo.Record) time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.sent[positionOf(r)]
}

func (t *timetable) noteBurst() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.written = append(t.written, time.Now())
}

func (t *timetable) bursts() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.written)
}

// disturb notes a period with a fault.
func (t *timetable) disturb(from time.Time, d time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.disturbed = append(t.disturbed, period{from, from.Add(d)})
	slices.SortFunc(t.disturbed, func(a, b period) int { return a.from.Compare(b.from) })
}

// spend notes that a record or a call takes d from now on. Gaps of under a second count as work:
// a task with a backlog commits and fetches in them.
func (t *timetable) spend(d time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p, last := period{time.Now(), time.Now().Add(d)}, len(t.busy)-1
	switch {
	case last < 0 || p.from.Sub(t.busy[last].to) >= time.Second:
		t.busy = append(t.busy, p)
	case p.to.After(t.busy[last].to):
		t.busy[last].to = p.to
	}
}

// forcedCommits counts commits as work. With Settings.CommitAfter, each step of a clock may take a
// commit of its own, so a leap in event time keeps a task busy for seconds without any record.
type forcedCommits struct {
	times   *timetable
	latency time.Duration
}

// OnBrokerWrite implements kgo.HookBrokerWrite.
func (f forcedCommits) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if kmsg.Key(key) == kmsg.TxnOffsetCommit || kmsg.Key(key) == kmsg.OffsetCommit {
		f.times.spend(f.latency)
	}
}

// deadline returns when the application has first had a whole wait without a fault since a burst.
// The time in which it works does not count.
func (t *timetable) deadline(burst int, wait time.Duration) time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	from := t.written[burst]
	for _, p := range t.disturbed {
		if p.to.After(from) && p.from.Before(t.afterIdle(from, wait)) {
			from = p.to
		}
	}
	return t.afterIdle(from, wait)
}

func (t *timetable) afterIdle(from time.Time, wait time.Duration) time.Time {
	end := from.Add(wait)
	for _, p := range t.busy {
		if p.to.After(from) && p.from.Before(end) {
			end = end.Add(min(p.to.Sub(p.from), p.to.Sub(from)))
		}
	}
	return end
}

// noteStalledGroup counts it as a fault if the broker lets all instances wait for JoinGroup for
// longer than a session. kfake can miscount its members, and then responds only a minute after the
// last JoinGroup. A member that it had counted, and that has died meanwhile, costs a session more.
func (s *run) noteStalledGroup(group string) {
	var waits []time.Duration
	for _, in := range s.running(group) {
		waits = append(waits, s.net.joiningFor(in.name))
	}
	s.times.noteJoins(waits, cmp.Or(s.Settings.SessionTimeout, defaultSession))
}

// noteJoins takes how long each instance has waited for JoinGroup. Up to a session is no fault of
// the broker. To count that would excuse an application that causes needless rebalances.
func (t *timetable) noteJoins(waits []time.Duration, session time.Duration) {
	if len(waits) == 0 {
		return
	}
	if stall := slices.Min(waits); stall > session {
		t.disturb(time.Now().Add(-stall), stall+session+afterStart)
	}
}

// timing returns nil unless the times of results tell of the application. On a real broker they
// depend on the load of the machine, and after a reset all results come again.
func (s *run) timing() *catalog.Timing {
	if !s.IsVirtual || s.wasReset.Load() || s.times.bursts() < len(s.Case.Bursts) {
		return nil
	}
	perStage := cmp.Or(s.Settings.CommitEvery, 100*ms) + s.Case.LongestWait()
	if s.Settings.LongIntervals {
		perStage += 900 * ms
	}
	timing := &catalog.Timing{Deadline: func(burst int, held time.Duration, stages int) time.Time {
		return s.times.deadline(burst, held+time.Duration(stages)*perStage)
	}}
	for _, r := range s.outputs.records {
		timing.SentAt = append(timing.SentAt, s.times.sentAt(r))
	}
	return timing
}
