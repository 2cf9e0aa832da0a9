package worker

import (
	"fmt"
	"sync/atomic"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
	"github.com/kolkstreams/kolk/internal/notice"
)

// A group coordinator that has lost commits answers with older offsets. These have kolk's
// metadata, so without a changelog only a process that remembers its later commit can tell.

type inputKey struct {
	topic     string
	id        [16]byte
	partition int32
}

// lastCommit is the next offset of an input, as this process has committed it.
type lastCommit struct {
	offered   int64            // in the commit that is under way; -1 if none
	confirmed *confirmedCommit // outlives the task
}

type confirmedCommit struct {
	next        atomic.Int64
	leaderEpoch atomic.Int32
}

// recallCommits finds what earlier tasks of this process have committed for the inputs.
func (o *opener) recallCommits() {
	o.lastCommits = make([]lastCommit, len(o.inputs))
	for n, i := range o.inputs {
		key := inputKey{o.topic(i), o.env.Cluster.Topics.ID(o.topic(i)), o.taskID.Partition}
		last, _ := o.env.lastCommits.LoadOrStore(key, new(confirmedCommit))
		o.lastCommits[n] = lastCommit{-1, last.(*confirmedCommit)}
	}
}

// checkRewinds returns a cluster.OldOffsetsError if an offset is below this process's last commit,
// and nothing else explains that.
func (o *opener) checkRewinds() error {
	for n, i := range o.inputs {
		last, now := o.lastCommits[n].confirmed, &o.committed[i]
		was := last.next.Load()
		wasSet := now.Moved() || now.Meta.IsSetByReset() || now.Meta.IsSetByRestore()
		mayHaveExpired := now.Next < 0 && o.sub.Inputs[i].IsMatch() // while the topic did not match
		isNewer := now.LeaderEpoch > last.leaderEpoch.Load()        // a new leader has lost records
		if max(now.Next, 0) >= was || wasSet || mayHaveExpired || isNewer {
			continue
		}
		end, err := o.env.Cluster.EndOf(o.ctx, o.topic(i), o.taskID.Partition)
		if err != nil {
			return err
		}
		if end >= was { // else the input has lost records
			return &cluster.OldOffsetsError{Evidence: fmt.Sprintf("for %s/%d, this instance had committed offset %d, "+
				"but found %s", o.topic(i), o.taskID.Partition, was, offsetText(now.Next))}
		}
	}
	return nil
}

func offsetText(next int64) string {
	if next < 0 {
		return "no offset"
	}
	return fmt.Sprint("offset ", next)
}

// noteRewinds sets a notice for each input that resumes below this process's last commit.
func (o *opener) noteRewinds() {
	for n, i := range o.inputs {
		was, now := o.lastCommits[n].confirmed.next.Load(), o.committed[i].Next
		if max(now, 0) >= was {
			continue
		}
		o.lastCommits[n].confirmed.next.Store(now) // else later commits of other owners would look old
		o.env.Observer.Notice(notice.Notice{Kind: notice.DataLoss, Task: o.id(),
			Subject: fmt.Sprintf("commit of %s/%d, offset %d", o.topic(i), o.taskID.Partition, was),
			Problem: fmt.Sprintf("this instance had committed offset %d, but found %s when the task opened again: "+
				"unless the offsets were moved, deleted or expired, or the input has lost records, "+
				"the brokers have lost commits; records that are read again count twice", was, offsetText(now)),
			Remedy: "find the cause in the brokers' logs; " + lostCommitsRemedy})
	}
}

const lostCommitsRemedy = "after lost commits, restore a savepoint from before the loss, or " + upgrade.Reset

// isOffered reports whether the commit that is under way has the offsets of the task.
func (t *Task) isOffered() bool { return len(t.lastCommits) > 0 && t.lastCommits[0].offered >= 0 }

// endOffer is called after each commit and rollback.
func (t *Task) endOffer(isCommitted bool) {
	for n, c := range t.lastCommits {
		if t.lastCommits[n].offered = -1; isCommitted && c.offered >= 0 {
			c.confirmed.next.Store(c.offered)
			c.confirmed.leaderEpoch.Store(t.epochs[t.inputs[n]])
		}
	}
}
