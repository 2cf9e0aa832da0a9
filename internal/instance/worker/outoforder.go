package worker

import (
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/internal/notice"
)

// notableDisorder is far more than live producers usually differ.
const notableDisorder = time.Minute

// outOfOrderNotices returns a notice for each input whose records came too late for Ordered.
func (t *Task) outOfOrderNotices() (all []notice.Notice) {
	for _, i := range t.inputs {
		needed := time.Duration(t.Inputs().NeededMaxIdle(i)) * time.Millisecond
		if needed == 0 {
			continue
		}
		n := notice.Notice{Kind: notice.OutOfOrder, Task: t.id(), Subject: "order of input " + t.partitionName(i)}
		n.Remedy = fmt.Sprintf("set Config.MaxIdle to at least %v, which would have covered these records",
			needed.Truncate(time.Second)+time.Second)
		behind := time.Duration(t.Inputs().MostOutOfOrder(i)) * time.Millisecond
		switch {
		case behind >= notableDisorder && len(t.sub.Stores) > 0:
			n.Problem = fmt.Sprintf("records have reached Kafka up to %v behind those already processed, "+
				"so their results may differ from a batch", behind.Truncate(time.Second))
			n.Remedy = "pause the application while you import old records; for a slow producer, " + n.Remedy
		case t.Env().Plan.FeedsOrder(t.sub.Inputs[i]):
			n.Problem = "records have reached Kafka after their turn, so their results may differ from a batch"
			n.IsSlight = true
		default:
			continue
		}
		all = append(all, n)
	}
	return all
}
