package worker

import (
	"cmp"
	"context"
	"errors"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
	"github.com/kolkstreams/kolk/internal/notice"
)

const (
	// evidenceWithin limits a read of changelogs that holds up other tasks than their own.
	evidenceWithin = 5 * time.Second
	// refusalWithin limits the look for old offsets before a refusal.
	refusalWithin = 30 * time.Second
	// askAgainAfter is the pause of a task or a start that has old offsets.
	askAgainAfter = 2 * time.Second
)

var errOffsetsChanged = errors.New("the committed offsets have changed while the task opened")

// offsetsAtStart is what the start of the instance has found in all changelogs.
type offsetsAtStart struct {
	committed cluster.GroupOffsets                    // that the start has compared with the topology
	inputs    cluster.GroupOffsets                    // the same, also under at-least-once
	ends      cluster.Listing                         // of the changelogs; any may be missing
	old       atomic.Pointer[cluster.OldOffsetsError] // until a task finds the offsets right
}

// LookForOldOffsets is called once, before any task opens. A failure does not end the start,
// because each task checks its own changelogs.
func (env *Env) LookForOldOffsets(ctx context.Context, committed cluster.GroupOffsets) {
	env.atStart.inputs = committed
	if env.Guarantee != exactlyonce.ExactlyOnce {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, evidenceWithin)
	defer cancel()
	env.atStart.committed = committed
	var listing sync.WaitGroup
	listing.Go(func() {
		env.atStart.ends = cluster.List(ctx, env.Cluster.Client, cluster.Written, env.Cluster.ChangelogTopics()...)
	})
	err := env.Cluster.FindOldOffsets(ctx)
	listing.Wait()
	old, _ := errors.AsType[*cluster.OldOffsetsError](err)
	env.atStart.old.Store(old)
	if err != nil {
		env.Log.Info("the offsets were not confirmed at the start; each task checks its own", "error", err)
	}
}

// RecheckRefusal is called when a comparison of state and topology has failed. If a changelog shows
// that the refusal comes from old offsets, it waits for other ones. It returns the last result of
// compare, which must read the offsets anew.
//
// Otherwise the refusal would advise AllowMovedOffsets, and with that, records would count twice.
func (env *Env) RecheckRefusal(ctx context.Context, who Owner, refusal error, compare func() error) error {
	if env.Guarantee != exactlyonce.ExactlyOnce || !upgrade.MayComeFromOldOffsets(refusal) {
		return refusal
	}
	within, cancel := context.WithTimeout(ctx, refusalWithin)
	defer cancel()
	err := env.Cluster.Retry(within, "check of the offsets", func() error { return env.Cluster.FindOldOffsets(within) })
	old, isOld := errors.AsType[*cluster.OldOffsetsError](err)
	if !isOld {
		if err != nil {
			env.Log.Warn("could not check whether the brokers answer with old offsets", "error", err)
		}
		return compare() // the offsets may have become right just before the check
	}
	defer env.Observer.Notice(notice.End(offsetsOf(who)))
	for env.waitForOffsets(ctx, who, old) {
		areRight := env.Cluster.CheckAgain(ctx, old) == nil // the right offsets may be refused too
		err := compare()
		if areRight || !upgrade.MayComeFromOldOffsets(err) {
			return err
		}
	}
	return ctx.Err()
}

func offsetsOf(who Owner) string { return "offsets of " + who.Name }

// waitForOffsets sets the notice of old offsets, and pauses. It returns false if ctx has ended.
func (env *Env) waitForOffsets(ctx context.Context, who Owner, old *cluster.OldOffsetsError) bool {
	waiter := "the task"
	if who.Task == "" {
		waiter = "the start"
	}
	env.Observer.Notice(notice.Notice{Kind: notice.OldOffsets, Task: who.Task, Subject: offsetsOf(who),
		Problem: waiter + " waits, because the brokers answer with old offsets: " + old.Evidence,
		Remedy:  "it resumes by itself when they are right; " + cluster.OldOffsetsRemedy})
	return retry.Sleep(ctx, askAgainAfter)
}

// confirmRefusal returns errOffsetsChanged in place of a refusal that came from old offsets.
func (o *opener) confirmRefusal(refusal error) error {
	err := o.env.RecheckRefusal(o.ctx, o.logs.Owner, refusal, func() error {
		offsets, err := o.stableOffsets()
		if err == nil {
			_, err = o.logs.Compare(offsets)
		}
		return err
	})
	return cmp.Or(err, errOffsetsChanged)
}

// confirmOffsets is called when the stores are filled, from whatever source. It waits while the
// offsets are old. It returns errOffsetsChanged if the brokers answer with other ones: stores and
// clocks were opened for the first answer, so the task must open again.
func (o *opener) confirmOffsets() error {
	if o.env.Guarantee != exactlyonce.ExactlyOnce {
		return nil
	}
	defer o.env.Observer.Notice(notice.End(offsetsOf(o.logs.Owner)))
	o.isConfirming.Store(true)
	defer o.isConfirming.Store(false)
	logs := o.restoredLogs()
	mayChange := len(logs) > 0 || o.startedOld
	for {
		old, err := o.findEvidence(o.checkRewinds, func() error { return o.checkLogs(logs) }, o.checkOthers)
		if err != nil {
			return err
		}
		mayChange = mayChange || old != nil
		if mayChange { // after the evidence, which may be from a commit during the restore
			if err := o.checkUnchanged(); err != nil {
				return err
			}
		}
		if old != nil && o.env.AllowMovedOffsets {
			// The process may run for months after the one start that the setting was meant for.
			old, err = o.findEvidence(o.checkRewinds, func() error { return o.checkNoCommitSinceStart(logs) })
			if err != nil {
				return err
			}
			o.acceptsOld = old == nil
		}
		if old == nil {
			return o.openPositions()
		}
		if !o.env.waitForOffsets(o.ctx, o.logs.Owner, old) {
			return o.ctx.Err()
		}
	}
}

// restoredLogs returns the changelogs that are not empty, as far as the stores have them.
func (o *opener) restoredLogs() (logs []changelog.Range) {
	for slot, d := range o.sub.Stores {
		log := o.logOf(d)
		log.End = o.replica.Position(slot)
		if d.Source == "" && log.End > 0 {
			log.End = o.logs.tails[slot].trim(log.End)
			logs = append(logs, log)
		}
	}
	return logs
}

// findEvidence returns nil if no check shows that the task's offsets are old.
func (o *opener) findEvidence(checks ...func() error) (old *cluster.OldOffsetsError, err error) {
	for _, check := range checks {
		for old == nil {
			err = o.wait("check of the offsets", func() error {
				err := check()
				if errors.As(err, &old) {
					return nil
				}
				return err
			})
			if !errors.Is(err, changelog.ErrStalled) {
				break
			}
			o.logs.reportWait(err)
		}
		if err != nil {
			return nil, err
		}
	}
	return old, nil
}

func (o *opener) checkUnchanged() error {
	if o.isOutdated() {
		return errOutdated
	}
	now, err := o.stableOffsets()
	if err != nil {
		return err
	}
	// The metadata counts too: timers and ordering change state while an offset stands still.
	if !reflect.DeepEqual(now.Task(o.sub, o.taskID.Partition), o.committed) {
		return errOffsetsChanged
	}
	return nil
}

func (o *opener) ownOffsets() (own []cluster.Offset) {
	for _, i := range o.inputs {
		own = append(own, cluster.Offset{Topic: o.topic(i), Partition: o.taskID.Partition, Committed: o.committed[i]})
	}
	return own
}

// checkLogs returns a cluster.OldOffsetsError if the stores are ahead of the offsets.
func (o *opener) checkLogs(logs []changelog.Range) error {
	c, own := o.env.Cluster, o.ownOffsets()
	hasOffset := slices.ContainsFunc(own, func(x cluster.Offset) bool { return x.Next >= 0 })
	if hasOffset || len(logs) == 0 {
		isAhead, err := c.IsAhead(o.ctx, own, logs...)
		if !isAhead {
			return err
		}
		// Without new positions, an idle task would look old once the offsets of other inputs expire.
		o.CommitFirst()
	}
	// The inputs of another version of the topology may account for the changes.
	others, err := c.Committed(o.ctx, false)
	if err != nil {
		return err
	}
	others = slices.DeleteFunc(others, func(x cluster.Offset) bool {
		return slices.ContainsFunc(own, func(y cluster.Offset) bool { return x.Topic == y.Topic })
	})
	for _, log := range logs {
		if hasOffset || c.IsListed(others, log) {
			continue
		}
		// A task commits offsets before its first change, so "no offset" is an old answer too.
		// But the start may have accepted state without offsets, as from a deleted input.
		if !c.IsListed(o.env.atStart.committed, log) {
			log = o.env.atStart.since(log)
		}
		if err := c.CheckNoCommit(o.ctx, log); err != nil {
			return err
		}
	}
	return c.CheckPositions(o.ctx, append(own, others...), logs...)
}

// since returns the part of a changelog that is known to be newer than the start.
func (s *offsetsAtStart) since(log changelog.Range) changelog.Range {
	end, err := s.ends.At(log.Topic, log.Partition)
	if err != nil {
		end = log.End
	}
	log.From = end
	return log
}

func (o *opener) checkNoCommitSinceStart(logs []changelog.Range) error {
	for _, log := range logs {
		if err := o.env.Cluster.CheckNoCommit(o.ctx, o.env.atStart.since(log)); err != nil {
			return err
		}
	}
	return nil
}

// checkOthers holds back a task that writes a repartition topic, while the old offsets last that
// the start has found. It may have no changelog, but what it sends again counts twice downstream.
func (o *opener) checkOthers() error {
	repartitions := slices.ContainsFunc(o.sub.Outputs, func(out *graph.Output) bool { return out.Repartition })
	old := o.env.atStart.old.Load()
	if !repartitions || old == nil {
		return nil
	}
	err := o.env.Cluster.CheckAgain(o.ctx, old)
	if err == nil {
		o.env.atStart.old.Store(nil)
	}
	return err
}

// acceptOldOffsets records what AllowMovedOffsets has overridden. Call it after startInputs.
func (o *opener) acceptOldOffsets() {
	if !o.acceptsOld {
		return
	}
	now := time.Now().UnixMilli()
	o.Accept(meta.GapMoved.Clock(), now)
	for _, i := range o.inputs {
		o.doubtInputAndContributions(i, now)
	}
}
