package figures

import (
	"slices"
	"strconv"

	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/notice"
)

func (v *view) busyWorkers() {
	for worker, busy := range v.BusyTimes {
		v.set(busy.Seconds(), strconv.Itoa(worker))
	}
}

// busyTasks names a task by one of its inputs, because an edit of the topology may change its id.
func (v *view) busyTasks() {
	v.eachTask(func(t report.TaskStatus, p string) {
		if len(t.Inputs) == 0 {
			return
		}
		first := t.Inputs[0].Topic
		for _, in := range t.Inputs {
			first = min(first, in.Topic)
		}
		v.set(t.Busy.Seconds(), first, p)
	})
}

func (v *view) brokersUnreachable() {
	v.setIf(slices.ContainsFunc(v.Notices, func(n notice.Notice) bool { return n.Kind == notice.Brokers }))
}
