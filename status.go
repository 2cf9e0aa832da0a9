package kolk

import (
	"maps"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/keycheck"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/processor"
)

// snapshot returns the status of the instance, with the parts that the instance does not report.
func (a *App) snapshot() report.Snapshot {
	s := a.status.Snapshot()
	s.WantedStandbys = a.config.Standbys
	if id := a.queries.NoAddress(); id != "" {
		s.Notices = append(s.Notices, notice.Notice{Kind: notice.NoAddress, Subject: "instance " + id,
			Problem: "queries of its state fail, because the group does not know its address",
			Remedy:  "set HTTP.URL of each instance, or name a host in HTTP.Listen"})
	}
	in := instanceOf(a)
	if in == nil {
		return s
	}
	order := in.Pauses()
	s.Pauses, s.IsPaused = order.Pauses, order.Stage >= pause.Draining
	s.MissingStandbys, s.PlannedMoves = in.MissingStandbys(), in.PlannedMoves()
	if s.State == report.Running && in.IsTrial() {
		s.Reason += "; another version writes the real outputs"
	}
	if order.Role.Heir != "" {
		s.IsReady = false
		if s.State == report.Running {
			s.Reason += "; this one is retired"
		}
	}
	if s.State == report.Running && s.IsPaused {
		s.Reason += "; the application is paused" // probes show this to everybody, so without its reason
	}
	return s
}

func healthOf(s report.Snapshot) Health {
	h := Health{State: State(s.State), Since: s.Since, Reason: s.Reason, Err: s.Err, URL: s.URL, Ready: s.IsReady,
		RestoreLeft: s.RestoreLeft, Commits: s.Commits, Records: s.Records, MissingStandbys: s.MissingStandbys}
	for _, n := range s.Notices {
		h.Notices = append(h.Notices, Notice{n.Subject, n.Problem, n.Remedy})
	}
	for _, n := range slices.Concat(s.Notices, s.Infos) {
		h.AllNotices = append(h.AllNotices, NoticeHealth{Kind: string(n.Kind), Severity: n.Severity(),
			Subject: n.Subject, Problem: n.Problem, Remedy: n.Remedy, WrongResults: n.MeansWrongResults()})
	}
	for _, id := range slices.Sorted(maps.Keys(s.Tasks)) {
		h.Tasks = append(h.Tasks, taskHealthOf(s.Tasks[id]))
	}
	for _, g := range s.Globals {
		h.Globals = append(h.Globals, GlobalHealth{Store: StoreHealth(g.Store), Topic: g.Table.Topic,
			Restores: progressOf(report.GlobalTask, g.Copies), Dropped: g.Dropped})
	}
	for _, id := range slices.Sorted(maps.Keys(s.Replicas)) {
		r := s.Replicas[id]
		h.Standbys = append(h.Standbys,
			StandbyHealth{Task: r.Task, WarmUp: r.IsWarmUp, State: StandbyState(r.State), Lag: r.Lag, Age: r.Age()})
	}
	for _, c := range s.Copies {
		h.Copies = append(h.Copies, CopyProgress(c))
	}
	for _, m := range s.PlannedMoves {
		h.PlannedMoves = append(h.PlannedMoves, PlannedMove(m))
	}
	for _, p := range s.Pauses {
		h.Pauses = append(h.Pauses, PauseHealth{p.Holder, p.Reason, p.Since, p.Stage.String()})
	}
	return h
}

func taskHealthOf(r report.TaskStatus) TaskHealth {
	h := TaskHealth{Task: r.ID, State: TaskState(r.State), Worker: r.Worker, Lag: r.Lag, StreamTime: r.StreamTime,
		ClosedIdle: r.ClosedIdle, Dropped: r.Dropped, Waiting: r.Waiting, Skew: r.Skew,
		Restores: progressOf(r.ID, r.Restores), DiskBytes: r.DiskBytes,
		RestoreForecast: r.Forecast, RestoreSpeedMeasured: r.IsSpeedMeasured}
	if p := r.Slowest; p != nil {
		h.Slowest = &SlowPartition{p.Topic, p.Partition, p.Since, p.Behind}
	}
	for _, c := range r.Held {
		h.Held = append(h.Held, HeldClock(c))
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
	for _, k := range r.LargeKeys {
		h.LargeKeys = append(h.LargeKeys, LargeKey(k))
	}
	for _, p := range keycheck.Wrong(r.PartitionChecks) {
		e := p.Example
		h.Misplaced = append(h.Misplaced, Misplaced{Topic: p.Topic, Sampled: p.Sampled, Elsewhere: p.Misplaced,
			Partition: e.Partition, Offset: e.Offset, Key: e.Key, Wanted: e.Expected})
	}
	return h
}
