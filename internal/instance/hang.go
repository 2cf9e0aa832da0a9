package instance

import (
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/notice"
)

// Heartbeats go on while a function of the application hangs, so the group would leave the tasks
// here for ever. But nobody can tell such a function from a slow one. So the instance does not end:
// it leaves the group, and joins again if the function returns. From then on it waits twice as
// long, so a slow function gets through in the end.

// hangLook is the time between two looks at the workers.
const hangLook = 20 * time.Second

// hang returns the longest time for which a worker has waited for a function, and an error that
// says where.
func (in *Instance) hang() (longest time.Duration, err error) {
	for _, w := range in.workers {
		if since, where := w.Hang(); since > longest {
			longest, err = since, fmt.Errorf("%s: a function has not returned for %v", where, since.Round(time.Second))
		}
	}
	return longest, err
}

// watchWorkers gives the tasks to other instances while a function hangs.
func (in *Instance) watchWorkers() {
	limit := report.HangsAfter
	for {
		select {
		case <-in.env.Context.Done():
		case <-time.After(hangLook):
		}
		if in.env.Context.Err() != nil {
			return
		}
		since, err := in.hang()
		n := notice.Notice{Kind: notice.Hang, Subject: "functions of the topology"}
		if since >= time.Minute {
			n.Problem = err.Error()
			n.Remedy = "restart the process, and give the function's calls a timeout and Context.Context; nothing is lost"
		}
		in.env.Observer.Notice(n)
		switch group := in.group.Load(); {
		case group == nil && since < report.HangsAfter:
			in.Fail(in.joinGroup())
		case group == nil:
			limit = max(limit, 2*since)
		case since >= limit && len(group.Assignment().Peers) > 1:
			limit = 2 * since
			in.cfg.Log.Error("leaving the group, so that other instances take the tasks", "error", err)
			in.leaveGroup()
			in.env.Observer.Joining("left the group: " + err.Error())
		}
	}
}
