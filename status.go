package kolk

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/keycheck"
	"github.com/kolkstreams/kolk/internal/instance/hotkeys"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/processor"
)

// status makes Health, hooks and log lines of the reports of the instance.
type status struct {
	hooks *Hooks
	log   *slog.Logger

	mu           sync.Mutex
	changed      chan struct{} // closed when the state or its reason changes
	health       Health        // the parts that have no field below
	isAssigned   bool          // the group has assigned tasks
	tasks        map[string]*taskStatus
	replicas     map[string]report.Replica
	globals      []*report.Global
	notices      map[string]Notice // by subject
	hasMisplaced map[string]bool   // topics whose misplaced keys were logged
	losses       *report.Losses
	readiness
}

var _ report.Observer = (*status)(nil)

type taskStatus struct {
	TaskHealth
	restores   restores
	recent     report.Task
	isPromoted bool // it opens without a restore
}

func newStatus(hooks *Hooks, log *slog.Logger) *status {
	return &status{
		hooks: hooks, log: log, changed: make(chan struct{}), health: Health{Since: time.Now()},
		tasks: make(map[string]*taskStatus), notices: make(map[string]Notice), hasMisplaced: make(map[string]bool),
		losses: report.NewLosses(), replicas: make(map[string]report.Replica),
	}
}

// set changes the state of the App.
func (s *status) set(to State, reason string) {
	s.change(func() (State, string) { return to, reason })
}

// change sets the state that next returns. next runs under the lock, so that an older result cannot
// replace a newer one.
func (s *status) change(next func() (to State, reason string)) {
	s.mu.Lock()
	to, reason := next()
	from := s.health.State
	if from == Failed || from == Stopped || (from == Stopping && to < Stopping) {
		s.mu.Unlock()
		return
	}
	if from != to {
		s.health.State, s.health.Since = to, time.Now()
	}
	s.health.Reason = reason
	s.wasReady = to == Running || to == Restoring && s.wasReady
	since := s.health.Since
	close(s.changed)
	s.changed = make(chan struct{})
	s.mu.Unlock()
	if from != to {
		s.log.Info("state changed", "from", from.String(), "to", to.String(), "reason", reason)
		s.hooks.state(from, to)
		if to == Restoring {
			go s.logRestores(since)
		}
	}
}

func (s *status) setURL(url string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.health.URL = url
}

func (s *status) fail(err error) {
	s.mu.Lock()
	s.health.Err = err
	s.mu.Unlock()
	s.set(Failed, err.Error())
}

// Joining implements report.Observer.
func (s *status) Joining(reason string) { s.set(Joining, reason) }

// Assigned implements report.Observer.
func (s *status) Assigned(isAssigned bool) {
	s.mu.Lock()
	s.isAssigned = isAssigned
	s.awaitsGroup, s.warm = s.awaitsGroup && !s.hasSettled, nil
	s.mu.Unlock()
	s.update()
}

// Worker implements report.Observer.
func (s *status) Worker(int, func() (time.Duration, bool)) {}

// Rebalanced implements report.Observer.
func (s *status) Rebalanced(cause string) { s.log.Info("the group has assigned tasks", "cause", cause) }

// update derives the state of the App from the states of its tasks.
func (s *status) update() { s.change(s.stateOfTasks) }

func (s *status) stateOfTasks() (to State, reason string) {
	restoring := 0
	for _, t := range s.tasks {
		if t.State == TaskRestoring {
			restoring++
		}
	}
	switch {
	case !s.isAssigned:
		return Joining, "waiting for the group to assign tasks"
	case restoring > 0:
		return Restoring, plural(restoring, "task is", "tasks are") + " being restored"
	case s.awaitsGroup:
		return Restoring, "waiting for the group to settle: replicas are warming up, or tasks are moving"
	default:
		return Running, plural(len(s.tasks), "task", "tasks") + " assigned"
	}
}

func plural(n int, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return strconv.Itoa(n) + " " + many
}

// TaskState implements report.Observer.
func (s *status) TaskState(id string, worker int, state report.TaskState) {
	to := TaskState(state)
	s.mu.Lock()
	t := s.tasks[id]
	from := TaskClosed
	var logs []func()
	if t != nil {
		from = t.State
	}
	switch {
	case to == TaskClosed:
		delete(s.tasks, id)
		if s.health.State < Stopping { // later the notices stay, for those who look after the end
			logs = s.setNotices(append(s.losses.Close(id), t.noticesEndedBy(nil)...))
		}
	case t == nil:
		s.tasks[id] = &taskStatus{TaskHealth: TaskHealth{Task: id, State: to, Worker: worker}, isPromoted: s.warm[id]}
	default:
		t.State = to
	}
	s.mu.Unlock()
	for _, log := range logs {
		log()
	}
	if from != to {
		s.log.Info("task state changed", "task", id, "from", from.String(), "to", to.String())
		s.hooks.task(id, from, to)
	}
	s.update()
}

// Task implements report.Observer.
func (s *status) Task(r report.Task) {
	s.mu.Lock()
	t := s.tasks[r.ID]
	if t == nil {
		s.mu.Unlock()
		return
	}
	ended := t.noticesEndedBy(r.Notices)
	t.TaskHealth, t.recent = healthOf(r, t.State, t.Worker), r
	var misplaced []keycheck.PartitionCheck
	for _, p := range r.PartitionChecks {
		if p.Misplaced > 0 && !s.hasMisplaced[p.Topic] {
			s.hasMisplaced[p.Topic] = true
			misplaced = append(misplaced, p)
		}
	}
	logs := s.setNotices(slices.Concat(s.losses.Add(r.ID, r.Losses), ended, r.Notices))
	for _, n := range keycheck.SpellingNotices(r.PartitionChecks) {
		if !s.hasMisplaced[n.Subject] {
			s.hasMisplaced[n.Subject] = true
			logs = append(logs, func() {
				s.log.Warn("equal keys have different bytes; see the notice in Health", "subject", n.Subject, "remedy", n.Remedy)
			})
		}
	}
	s.mu.Unlock()
	for _, p := range misplaced { // keys are never logged
		s.log.Warn("keys are in wrong partitions; see the notice in Health", "topic", p.Topic,
			"partition", p.Example.Partition, "offset", p.Example.Offset, "wanted", p.Example.Expected, "remedy", p.Remedy())
	}
	for _, log := range logs {
		log()
	}
}

// noticesEndedBy returns the ends of the task's notices that its next report no longer has.
func (t *taskStatus) noticesEndedBy(next []notice.Notice) (ends []notice.Notice) {
	if t == nil {
		return nil
	}
	for _, old := range t.recent.Notices {
		if !slices.ContainsFunc(next, func(n notice.Notice) bool { return n.Subject == old.Subject }) {
			ends = append(ends, notice.Notice{Subject: old.Subject})
		}
	}
	return ends
}

// healthOf returns a report of a task as a part of Health.
func healthOf(r report.Task, state TaskState, worker int) TaskHealth {
	h := TaskHealth{Task: r.ID, State: state, Worker: worker, Lag: r.Lag, StreamTime: r.StreamTime,
		ClosedIdle: r.ClosedIdle, Dropped: r.Dropped, Waiting: r.Waiting}
	if r.Slowest != nil {
		slow := SlowPartition(*r.Slowest)
		h.Slowest = &slow
	}
	for _, st := range r.Stores {
		h.Stores = append(h.Stores, StoreHealth(st))
	}
	for _, m := range r.Misses {
		h.Misses = append(h.Misses, Misses{Join: m.Node, Cause: processor.Reason(m.Cause), Records: m.Count})
	}
	for _, k := range r.HotKeys {
		h.HotKeys = append(h.HotKeys, HotKey(k))
	}
	for _, e := range r.LargeEntries {
		h.LargeEntries = append(h.LargeEntries, LargeEntry(e))
	}
	for _, p := range r.PartitionChecks {
		if e := p.Example; p.Misplaced > 0 {
			h.Misplaced = append(h.Misplaced, Misplaced{Topic: p.Topic, Sampled: p.Sampled, Elsewhere: p.Misplaced,
				Partition: e.Partition, Offset: e.Offset, Key: e.Key, Wanted: e.Expected})
		}
	}
	return h
}

// Count implements report.Observer.
func (s *status) Count(commits, records int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.health.Commits += commits
	s.health.Records += records
}

// Commit implements report.Observer.
func (s *status) Commit(worker int, took time.Duration, err error) { s.hooks.commit(worker, took, err) }

// Checkpoint implements report.Observer.
func (s *status) Checkpoint(task string, rows int, took time.Duration, err error) {
	s.hooks.checkpoint(task, rows, took, err)
}

// Notice implements report.Observer.
func (s *status) Notice(n notice.Notice) {
	s.mu.Lock()
	log := s.setNotice(Notice(n))
	s.mu.Unlock()
	log()
}

// setNotices sets several notices: see setNotice.
func (s *status) setNotices(all []notice.Notice) (logs []func()) {
	for _, n := range all {
		logs = append(logs, s.setNotice(Notice(n)))
	}
	return logs
}

// setNotice sets a notice. A notice without a problem ends the one of the same subject. The caller
// holds the lock, and calls log after it has released the lock.
func (s *status) setNotice(n Notice) (log func()) {
	old, had := s.notices[n.Subject]
	if n.Problem == "" {
		delete(s.notices, n.Subject)
	} else {
		s.notices[n.Subject] = n
	}
	return func() {
		switch {
		case n.Problem == "" && had:
			s.log.Info("notice cleared", "subject", n.Subject, "was", old.Problem)
		case n.Problem != "" && !had:
			s.log.Warn("notice", "subject", n.Subject, "problem", n.Problem, "remedy", n.Remedy)
		}
	}
}

// snapshot returns the health, and a channel that is closed when the state changes.
func (s *status) snapshot() (Health, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	h := s.health
	h.Ready = s.isReady()
	if _, ok := s.notices[notice.Brokers]; ok && h.State < Stopping {
		h.Reason = "no broker answers" // without the error: probes show the reason to everybody
	}
	slow, records := make(map[string]Notice), make(map[string]int64)
	for id, t := range s.tasks {
		records[id] = t.recent.Records
	}
	skew := hotkeys.Skew(records)
	for _, id := range slices.Sorted(maps.Keys(s.tasks)) {
		t := s.tasks[id]
		th := t.TaskHealth
		th.Skew = skew[id]
		if n := t.recent.HotKey; n.Problem != "" && (th.Skew == 0 || th.Skew > 1.5) {
			h.Notices = append(h.Notices, Notice(n))
		}
		if n := t.recent.LargeEntry; n.Problem != "" {
			h.Notices = append(h.Notices, Notice(n))
		}
		if n, ok := th.Slowest.notice(time.Now()); ok {
			slow[n.Subject] = n
		}
		th.Restores = t.restores.progress()
		for _, p := range th.Restores {
			if p.Stalled > 0 {
				h.add("task "+id, report.StalledRestore+" "+p.Store+" stands still",
					"check whether the changelog's leader answers, and for transactions of a dead instance")
			}
		}
		h.Tasks = append(h.Tasks, th)
		for _, st := range th.Stores {
			h.checkBound("store "+st.Name+" of task "+id, st, "declare the right number, or a TTL")
		}
	}
	h.RestoreLeft = s.summary().Left
	for _, g := range s.globals {
		gh := globalHealthOf(g.State())
		h.Globals = append(h.Globals, gh)
		h.checkBound("global table "+gh.Store.Name, gh.Store, "declare the right number")
		for _, p := range gh.Restores {
			if p.Stalled > 0 {
				h.add("global table "+gh.Store.Name,
					fmt.Sprintf(report.StalledCopy+" %d of topic %s stands still", p.Partition, p.Topic),
					"check whether the topic's leader answers, and for transactions that nobody ends")
			}
		}
	}
	for _, subject := range slices.Sorted(maps.Keys(slow)) {
		h.Notices = append(h.Notices, slow[subject])
	}
	h.Notices = append(h.Notices, s.misplaced()...)
	for _, subject := range slices.Sorted(maps.Keys(s.notices)) {
		h.Notices = append(h.Notices, s.notices[subject])
	}
	return h, s.changed
}

func (h *Health) add(subject, problem, remedy string) {
	h.Notices = append(h.Notices, Notice{Subject: subject, Problem: problem, Remedy: remedy})
}

// checkBound adds a notice if a store has many more entries than it was declared to have.
func (h *Health) checkBound(subject string, st StoreHealth, remedy string) {
	if st.Expected > 0 && st.Entries > 2*st.Expected {
		h.add(subject, fmt.Sprintf(report.OverBound+" %d entries that it was declared with", st.Expected),
			"check whether its keys grow with time; "+remedy)
	}
}

// misplaced returns the notices for topics with misplaced keys. The caller holds the lock.
func (s *status) misplaced() (out []Notice) {
	var checks []keycheck.PartitionCheck
	for _, id := range slices.Sorted(maps.Keys(s.tasks)) {
		checks = append(checks, s.tasks[id].recent.PartitionChecks...)
	}
	for _, n := range keycheck.KeyNotices(checks) {
		out = append(out, Notice{Subject: n.Subject, Problem: n.Problem, Remedy: n.Remedy})
	}
	return out
}

// slowNotice is how long a partition may hold a task back, without moving, before Health has a
// notice.
const slowNotice = time.Minute

// notice returns the notice for a partition that holds tasks back; ok is false if there is none.
func (p *SlowPartition) notice(now time.Time) (n Notice, ok bool) {
	if p == nil || now.Sub(p.Since) < slowNotice {
		return n, false
	}
	return Notice{
		Subject: fmt.Sprintf("partition %d of topic %s", p.Partition, p.Topic),
		Problem: fmt.Sprintf("its event time has not moved for %v; "+
			"final results behind repartition topics wait for it, and are %v behind",
			now.Sub(p.Since).Round(time.Second), p.Behind.Round(time.Second)),
		Remedy: "check whether the task that reads the partition runs, and whether it is restoring or has much lag",
	}, true
}

// Global implements report.Observer.
func (s *status) Global(table *graph.GlobalTable) *report.Global {
	g := report.NewGlobal(table, func(ctx context.Context, copies []report.Restore) (done func()) {
		return restores{"global", copies}.watch(ctx, s.hooks.OnRestore)
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	s.globals = append(s.globals, g)
	return g
}

func globalHealthOf(g report.GlobalState) GlobalHealth {
	return GlobalHealth{Store: StoreHealth(g.Store), Topic: g.Table.Topic,
		Restores: restores{"global", g.Copies}.progress(), Dropped: g.Dropped}
}
