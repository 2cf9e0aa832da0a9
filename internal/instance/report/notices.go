package report

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/keycheck"
	"github.com/kolkstreams/kolk/internal/notice"
)

// Notice sets the notice of a subject. A notice without a problem ends the one before.
func (s *Status) Notice(n notice.Notice) {
	s.locked(func() []func() { return s.setNotices([]notice.Notice{n}) })
}

// setNotices sets or ends notices, and returns their log lines. The caller holds the lock.
func (s *Status) setNotices(lists ...[]notice.Notice) (logs []func()) {
	for _, n := range slices.Concat(lists...) {
		old, had := s.notices[n.Subject]
		if s.notices[n.Subject] = n; n.Problem == "" {
			delete(s.notices, n.Subject)
		}
		delete(s.lastEvents, n.Subject)
		if n.Problem != "" && (n.Kind == notice.DataLoss || n.Kind == notice.NegativeCount) {
			s.lastEvents[n.Subject] = time.Now() // their senders report each event, but no end
		}
		isOver := n.Problem == "" || n.Kind != old.Kind
		if had && isOver {
			s.ended.add(old)
		}
		isNew := !had || old.IsSlight && !n.IsSlight
		switch {
		case n.Problem == "" && had:
			logs = append(logs, func() { s.log.Info("notice cleared", "subject", n.Subject, "was", old.Problem) })
		case n.Problem != "" && isNew:
			log := s.log.Warn
			if n.Kind.Severity() == notice.Info {
				log = s.log.Info
			}
			remedy := s.Reword(n.Remedy)
			logs = append(logs, func() { logNotice(log, n, n.Problem, remedy) })
		}
	}
	return logs
}

// logNotice logs the beginning of a notice.
func logNotice(log func(string, ...any), n notice.Notice, problem, remedy string) {
	log("notice", "kind", string(n.Kind), "subject", n.Subject, "problem", problem, "remedy", remedy)
}

// ends returns the ends of a task's notices that its next report no longer has.
func ends(last, next []notice.Notice) (out []notice.Notice) {
	for _, old := range last {
		if !slices.ContainsFunc(next, func(n notice.Notice) bool { return n.Subject == old.Subject }) {
			out = append(out, notice.End(old.Subject))
		}
	}
	return out
}

// keyLogs returns a log line for each fault of keys that is new. The lines leave the problem out,
// because it shows keys. The caller holds the lock.
func (s *Status) keyLogs(r Task) (logs []func()) {
	once := func(key, message string, args ...any) {
		if !s.isLogged[key] {
			s.isLogged[key], logs = true, append(logs, func() { s.log.Warn(message+"; see the notice in Health", args...) })
		}
	}
	for _, p := range keycheck.Wrong(r.PartitionChecks) {
		e := p.Example
		once(p.Topic, "keys are in wrong partitions", "topic", p.Topic,
			"partition", e.Partition, "offset", e.Offset, "wanted", e.Expected, "remedy", s.Reword(p.Remedy()))
	}
	for _, n := range keycheck.SpellingNotices(r.PartitionChecks) {
		once(n.Subject, "equal keys have different bytes", "subject", n.Subject, "remedy", n.Remedy)
	}
	return logs
}

// endEventNotices ends the notices of events that nobody has reported for notice.Life. The
// caller holds the lock.
func (s *Status) endEventNotices() {
	for subject, at := range s.lastEvents {
		if time.Since(at) >= notice.Life {
			s.ended.add(s.notices[subject])
			delete(s.notices, subject)
			delete(s.lastEvents, subject)
		}
	}
}

// wrongOf returns the notices that show wrong results of a task. The caller holds the lock.
func (s *Status) wrongOf(r Task) (all []notice.Notice) {
	for _, n := range s.notices {
		if !n.ShowsWrongResults() {
			continue
		}
		hasLost := func(l drops.Loss) bool { return l.Lost > 0 && l.Node.Name == n.Node }
		isOfOperator := n.Task == "" && slices.ContainsFunc(r.Losses, hasLost)
		hasName := func(st Store) bool { return st.Name == n.Store }
		isOfStore := n.Task == "" && n.Node == "" && slices.ContainsFunc(r.Stores, hasName)
		if n.Task == r.ID || isOfOperator || isOfStore {
			all = append(all, n)
		}
	}
	return all
}

// slowNotice is how long a restore, or a partition that holds a task back, may stand still before
// it gets a notice.
const slowNotice = time.Minute

// findNotices returns the notices that follow from the tasks and the global tables. Nobody sets or
// ends these, and they are not logged.
func (s *Snapshot) findNotices() (out []notice.Notice) {
	slow := make(map[string]notice.Notice)
	for _, t := range sorted(s.Tasks) {
		if t.HotKey.Problem != "" && (t.Skew == 0 || t.Skew > 1.5) {
			out = append(out, t.HotKey)
		}
		if t.LargeEntry.Problem != "" {
			out = append(out, t.LargeEntry)
		}
		for _, r := range t.Restores {
			if r.standsStill() {
				out = append(out, s.throttles.explain(notice.Notice{Kind: notice.StalledRestore, Task: t.ID, Store: r.Store,
					Subject: "task " + t.ID, Problem: "the restore of store " + r.Store + " stands still",
					Remedy: "check how quickly the changelog's leader answers, and for transactions of a dead instance"}))
			}
		}
		for _, st := range t.Stores {
			out = append(out, st.overBound("store "+st.Name+" of task "+t.ID, t.ID, ", or a TTL")...)
		}
		if p := t.Slowest; p != nil && p.Cause != AtEnd && time.Since(p.Since) >= slowNotice+p.Expected {
			n := p.notice()
			slow[n.Subject] = n
		}
	}
	for _, g := range s.Globals {
		subject := "global table " + g.Store.Name
		out = append(out, g.Store.overBound(subject, "", "")...)
		for _, r := range g.Copies {
			if r.standsStill() {
				out = append(out, s.throttles.explain(notice.Notice{Kind: notice.StalledRestore, Subject: subject, Store: r.Store,
					Problem: fmt.Sprintf("the copy of partition %d of topic %s stands still", r.Partition, r.Topic),
					Remedy:  "check whether the topic's leader answers, and for transactions that nobody ends"}))
			}
		}
	}
	return slices.Concat(out, sorted(slow), s.keyNotices())
}

// keyNotices returns the notices that follow from the keys that all tasks have sampled.
func (s *Snapshot) keyNotices() []notice.Notice { return keycheck.KeyNotices(s.PartitionChecks()) }

// PartitionChecks returns what all tasks have found in their samples of keys.
func (s *Snapshot) PartitionChecks() (checks []keycheck.PartitionCheck) {
	for _, t := range sorted(s.Tasks) {
		checks = append(checks, t.PartitionChecks...)
	}
	return checks
}

// overBound returns a notice if a store has many more entries than it was declared to have.
func (st Store) overBound(subject, task, alternative string) []notice.Notice {
	if st.Expected <= 0 || st.Entries <= 2*st.Expected {
		return nil
	}
	return []notice.Notice{{Kind: notice.OverBound, Subject: subject, Task: task, Store: st.Name,
		Problem: fmt.Sprintf("it has more than twice the %d entries that it was declared with", st.Expected),
		Remedy:  "check whether its keys grow with time; declare the right number" + alternative}}
}

func (p *Slow) notice() notice.Notice {
	still, behind := time.Since(p.Since).Round(time.Second), ""
	if p.Behind > 0 {
		behind = fmt.Sprintf(", and are %v behind", p.Behind.Round(time.Second))
	}
	n := notice.Notice{Kind: notice.SlowPartition, Subject: fmt.Sprintf("partition %d of topic %s", p.Partition, p.Topic)}
	if p.Cause == OpenWindow {
		n.Problem = fmt.Sprintf("it has had no later record for %v, so its task keeps a window open; "+
			"the results of Regroup wait for that window%s", still, behind)
		n.Remedy = "check the producers of the partition; if it may be quiet, send it a later record, " +
			"or set Config.CloseIdle, which lets the wall clock close the window; if all input has ended, use run --until-end"
		return n
	}
	n.Problem = fmt.Sprintf("its event time has not moved for %v; final results wait for it%s", still, behind)
	n.Remedy = "check whether the task that reads the partition runs, whether it is restoring or has much lag, " +
		"and whether the partition has a leader"
	return n
}

// sorted returns the values of a map in the order of their keys.
func sorted[V any](m map[string]V) (out []V) {
	for _, key := range slices.Sorted(maps.Keys(m)) {
		out = append(out, m[key])
	}
	return out
}
