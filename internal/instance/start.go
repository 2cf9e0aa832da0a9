package instance

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/notice"
)

const (
	startLook = 5 * time.Second
	// coordinatorPatience is how long a new cluster may take to create the topic of a coordinator.
	coordinatorPatience = 15 * time.Second
	// stepPatience is how long a step has no notice if no cause is known.
	stepPatience = 45 * time.Second
)

// startingCluster returns the settings of a connection that waits out outages during the start.
func (cfg *Config) startingCluster(process string) cluster.Config {
	c := cfg.Cluster(process)
	c.IsStarting = true
	c.RestoreBytes = int(cfg.Fit.Restore())
	c.RestoreThrottled = cfg.Observer.RestoreThrottled
	return c
}

// step is a part of the start. Most repeat their requests for ever.
type step struct {
	doing string // empty if the step reports its own progress
	since time.Time
	// If cluster is set, the step needs the coordinator of the key.
	cluster *cluster.Cluster
	needs   cluster.Coordinators
	key     string
}

// startup keeps a notice up while a step before the first assignment takes long.
type startup struct {
	status *report.Status
	now    atomic.Pointer[step]
}

func watchStart(ctx context.Context, status *report.Status) *startup {
	s := &startup{status: status}
	s.begin(step{doing: "connecting to the brokers"})
	go s.watch(ctx)
	return s
}

func (s *startup) begin(next step) {
	next.since = time.Now()
	if s.now.Store(&next); next.doing != "" {
		s.status.Joining(next.doing)
	}
}

// watch runs until the group has assigned tasks, the instance stops, or ctx ends.
func (s *startup) watch(ctx context.Context) {
	const subject = "start"
	tick := time.NewTicker(startLook)
	defer tick.Stop()
	defer s.status.Notice(notice.End(subject))
	for {
		state := s.status.Snapshot()
		if state.WasAssigned || state.State >= report.Stopping {
			return
		}
		n := notice.Notice{Kind: notice.SlowStart, Subject: subject}
		isExplained := slices.ContainsFunc(state.Notices, func(n notice.Notice) bool {
			return n.Kind.Severity() == notice.Critical || n.Kind == notice.Group || n.Kind == notice.OldOffsets
		})
		if now := s.now.Load(); !isExplained {
			n.Problem, n.Remedy = now.problem(ctx)
		}
		s.status.Notice(n)
		select {
		case <-ctx.Done():
			return
		case <-state.Changed:
		case <-tick.C:
		}
	}
}

// problem returns nothing while the step is not late.
func (s *step) problem(ctx context.Context) (problem, remedy string) {
	waited := time.Since(s.since)
	if s.doing == "" || waited < coordinatorPatience {
		return "", ""
	}
	isMissing := false
	if s.cluster != nil {
		ctx, cancel := context.WithTimeout(ctx, startLook)
		defer cancel()
		problem, remedy, isMissing = s.cluster.Diagnose(ctx, s.needs, s.key)
	}
	if !isMissing && waited < stepPatience {
		return "", ""
	}
	if problem != "" {
		problem = ": " + problem
	}
	return fmt.Sprintf("the instance has been %s for %v%s", s.doing, waited.Round(time.Second), problem),
		cmp.Or(remedy, "the cause is not known: look at the log, and run `doctor`; kolk keeps trying")
}
