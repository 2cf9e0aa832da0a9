package worker

import (
	"context"
	"sync/atomic"

	"github.com/kolkstreams/kolk/exactlyonce"
)

// KnowsPartitions reports whether the worker's client accepts records for the first n partitions of
// a topic. If not, the client refreshes its metadata. A client looks up a topic that it has never
// written before it writes the first record.
func (w *Worker) KnowsPartitions(ctx context.Context, topic string, n int32) bool {
	var ok atomic.Bool // the function may still run when do gives up
	w.do(ctx, func() {
		client := w.driver.Client()
		if leader, _, err := client.PartitionLeader(topic, 0); leader < 0 && err == nil {
			ok.Store(true)
		} else if leader, _, _ := client.PartitionLeader(topic, n-1); leader >= 0 {
			ok.Store(true)
		} else {
			client.ForceMetadataRefresh()
		}
	})
	return ok.Load()
}

// RebuildOperators commits, and makes the operators anew. A sink looks up the number of partitions
// of its topic when it is made.
func (w *Worker) RebuildOperators() {
	w.post(func() {
		w.moves.rebuilds++
		if w.state != processing || !w.commit() {
			return
		}
		w.Rollback()
		if w.handleOutcome(exactlyonce.Outcome{}, false) {
			w.fetcher.RewindAll(false)
		}
	})
}
