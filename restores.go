package kolk

import (
	"context"
	"time"

	"github.com/kolkstreams/kolk/internal/instance/report"
)

// progressOf returns the restores of a task's stores, or the copies of a global table's partitions.
func progressOf(task string, all []report.RestoreState) (out []RestoreProgress) {
	for _, st := range all {
		p := RestoreProgress{Task: task, Store: st.Store, Topic: st.Topic, Partition: st.Partition,
			Position: st.Position, End: st.End, Records: st.Records, Bytes: st.Bytes, Share: st.Share,
			RecordsPerSec: st.Rate, Left: st.Left, Done: st.Done}
		if !st.StalledSince.IsZero() {
			p.Stalled = time.Since(st.StalledSince)
		}
		out = append(out, p)
	}
	return out
}

// restoring calls OnRestore for each restore about once a second, until the caller calls done. A
// restore that is done is reported once.
func (h *guardedHooks) restoring(ctx context.Context, task string, all []report.Restore) (done func()) {
	hook := h.OnRestore
	if hook == nil {
		return func() {}
	}
	isDone := make([]bool, len(all))
	call := func() {
		defer h.catch("OnRestore")
		for i, p := range progressOf(task, report.States(all)) {
			if !isDone[i] {
				hook(p)
				isDone[i] = p.Done
			}
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		tick := time.NewTicker(time.Second)
		defer tick.Stop()
		for {
			call()
			select {
			case <-tick.C:
			case <-ctx.Done():
				call()
				return
			}
		}
	}()
	return func() { cancel(); <-ended }
}
