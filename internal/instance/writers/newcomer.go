package writers

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
)

// lookAgainAfter is the time between two looks of CheckNewcomer.
const lookAgainAfter = 2 * time.Second

var errRebalances = errors.New("does not tell its inputs, probably because it rebalances")

// CheckNewcomer refuses an application that has never run, if it would be the second writer of an
// output. own has its offsets. One that has run only gets a notice, since the other may be the
// mistake.
//
// A group keeps an instance that was killed, or a static member, until its session ends. So the
// check waits that long for the other application to disappear. It refuses only on evidence.
func CheckNewcomer(ctx context.Context, c *cluster.Cluster, own cluster.GroupOffsets, shared []string,
	session time.Duration) error {
	if slices.ContainsFunc(own, isOfTask) || len(newLookout(c, shared).outputs) == 0 {
		return nil
	}
	until := time.Now().Add(session)
	for isFirst := true; ; isFirst = false {
		isLast := !time.Now().Before(until)
		l := newLookout(c, shared)
		err := l.look(ctx, false)
		if l.refusal == nil && !errors.Is(err, errRebalances) || !l.wouldWrite(ctx) {
			return context.Cause(ctx)
		}
		if isLast {
			return l.refusal
		}
		if isFirst {
			c.Log.Info("another application may write the same output; waiting for its session to end", "for", session)
		}
		if !retry.Sleep(ctx, lookAgainAfter) {
			return context.Cause(ctx)
		}
	}
}

// isOfTask reports whether a task has committed an offset, and not a command or another tool.
func isOfTask(o cluster.Offset) bool {
	return o.Known && !o.Meta.IsSetByRestore() && !o.Meta.IsSetByReset()
}

// wouldWrite reports whether the application is known to write its real outputs once it runs. The
// new version of a dual run does not. A restore with --retire keeps it paused until the old name
// has given up the outputs.
func (l *lookout) wouldWrite(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, lookWithin)
	defer cancel()
	isRetired, isPaused, err := l.standing(ctx, l.c.Application)
	return err == nil && !isRetired && !isPaused
}

func newcomerRefusal(other, topics string) error {
	return &upgrade.Refusal{Subject: "second writer " + other,
		Cause: fmt.Sprintf("application %s runs, reads the same input and writes %s too, so results would come twice",
			other, topics),
		Step: "if this new name is meant to replace it, stop its instances first",
		Page: "docs/changing.md#a-second-writer"}
}
