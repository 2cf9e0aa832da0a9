package worker

import (
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/exactlyonce"
)

const (
	// leaderBackoff is how long a partition's leader waits after the transaction coordinator has
	// refused it with CONCURRENT_TRANSACTIONS: the default of add.partitions.to.txn.retry.backoff.ms.
	leaderBackoff = 20 * time.Millisecond
	// distantAfter is how many slow responses in a row tell a distant coordinator from a brief stall.
	distantAfter = 3
)

// coordinatorPace has the timing of the worker's latest EndTxn requests.
type coordinatorPace struct {
	endedAt  time.Time
	slowEnds int // in a row
}

// ended notes that a transaction has just ended, and how long that took.
func (c *coordinatorPace) ended(took time.Duration) {
	c.endedAt = time.Now()
	if took < leaderBackoff/2 { // a back-off overshoots by half of its length on average
		c.slowEnds = 0
	} else {
		c.slowEnds++
	}
}

// isWorthPolling reports whether the coordinator may still be writing markers, and responds so fast
// that the worker's own retries beat the back-off of a leader.
func (c *coordinatorPace) isWorthPolling() bool {
	return c.slowEnds < distantAfter && time.Since(c.endedAt) < leaderBackoff
}

// haveOneLeader reports whether the client knows that one broker leads all the partitions.
func haveOneLeader(client *kgo.Client, all []exactlyonce.TopicPartitions) bool {
	only := int32(-1)
	for _, t := range all {
		for _, p := range t.Partitions {
			leader, _, _ := client.PartitionLeader(t.Topic, p)
			isAnother := only >= 0 && leader != only
			if leader < 0 || isAnother {
				return false
			}
			only = leader
		}
	}
	return true
}
