package worker

import (
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/internal/notice"
)

// notableDisorder is far more than live producers usually differ.
const notableDisorder = time.Minute

// outOfOrderNotices returns a notice for each input whose records came much too late for Ordered.
func (t *Task) outOfOrderNotices() (all []notice.Notice) {
	if len(t.sub.Stores) == 0 {
		return nil
	}
	for _, i := range t.inputs {
		behind := time.Duration(t.Inputs().MostOutOfOrder(i)) * time.Millisecond
		if behind < notableDisorder {
			continue
		}
		all = append(all, notice.Notice{Kind: notice.OutOfOrder, Task: t.id(),
			Subject: fmt.Sprintf("order of input %s/%d", t.topic(i), t.taskID.Partition),
			Problem: fmt.Sprintf("records have reached Kafka up to %v behind those already processed, "+
				"so their results may differ from a batch", behind.Truncate(time.Second)),
			Remedy: "pause the application while you import old records; for a slow producer, set Config.MaxIdle"})
	}
	return all
}
