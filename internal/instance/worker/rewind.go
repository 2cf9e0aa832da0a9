package worker

import (
	"fmt"
	"sync/atomic"

	"github.com/kolkstreams/kolk/internal/engine/upgrade"
	"github.com/kolkstreams/kolk/internal/notice"
)

// A group coordinator that has lost commits answers with older offsets. These have kolk's
// metadata, so only a process that remembers its later commit can tell.

type inputKey struct {
	topic     string
	id        [16]byte
	partition int32
}

// lastCommit is the next offset of an input, as this process has committed it.
type lastCommit struct {
	offered   int64         // in the commit that is under way; -1 if none
	confirmed *atomic.Int64 // outlives the task
}

// noteRewinds sets a notice for each input whose offset is below this process's last commit.
func (o *opener) noteRewinds() {
	o.lastCommits = make([]lastCommit, len(o.inputs))
	for n, i := range o.inputs {
		key := inputKey{o.topic(i), o.env.Cluster.Topics.ID(o.topic(i)), o.taskID.Partition}
		last, _ := o.env.lastCommits.LoadOrStore(key, new(atomic.Int64))
		o.lastCommits[n] = lastCommit{-1, last.(*atomic.Int64)}
		was, now := o.lastCommits[n].confirmed.Load(), o.committed[i].Next
		if max(now, 0) >= was {
			continue
		}
		found := "no offset"
		if now >= 0 {
			found = fmt.Sprint("offset ", now)
		}
		o.env.Observer.Notice(notice.Notice{Kind: notice.DataLoss, Task: o.id(),
			Subject: fmt.Sprintf("commit of %s/%d, offset %d", key.topic, key.partition, was),
			Problem: fmt.Sprintf("this instance had committed offset %d, but found %s when the task opened again: "+
				"unless the offsets were moved, deleted or expired, or the input has lost records, "+
				"the brokers have lost commits; records that are read again count twice", was, found),
			Remedy: "find the cause in the brokers' logs; " + lostCommitsRemedy})
	}
}

const lostCommitsRemedy = "after lost commits, restore a savepoint from before the loss, or " + upgrade.Reset

// endOffer is called after each commit and rollback.
func (t *Task) endOffer(isCommitted bool) {
	for n, c := range t.lastCommits {
		if t.lastCommits[n].offered = -1; isCommitted && c.offered >= 0 {
			c.confirmed.Store(c.offered)
		}
	}
}
