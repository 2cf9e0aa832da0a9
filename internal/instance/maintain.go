package instance

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster/retention"
	"github.com/kolkstreams/kolk/internal/notice"
)

// maintain cleans up topics and the disk until the instance ends.
func (in *Instance) maintain() {
	tick := time.NewTicker(retention.Interval)
	defer tick.Stop()
	cleaned := time.Now()
	var grown map[string]int32
	for {
		in.env.ReportAside()
		select {
		case <-in.env.Context.Done():
			return
		case <-tick.C:
		}
		in.env.Retention.Clean(in.env.Context)
		if time.Since(cleaned) >= time.Hour {
			cleaned = time.Now()
			in.removeUnused()
		}
		grown = in.useNewPartitions(grown)
	}
}

// removeUnused removes the folders of tasks that have moved away, and of global tables that no
// longer exist.
func (in *Instance) removeUnused() {
	env := in.env
	used := make(map[string]bool)
	for _, g := range env.Graph.Globals {
		used[env.Dir.Global(g.Store.Full())] = true
	}
	in.tasks.mu.Lock() // so that no task is given a folder that is being retired
	for _, r := range in.tasks.replicas {
		if r.IsLeased() {
			used[env.TaskDir(r.Sub, r.Partition)] = true
		}
	}
	retired := env.Dir.Retire(used, env.Log)
	in.tasks.mu.Unlock()
	for _, dir := range retired {
		if err := env.RemoveUnused(dir); err != nil {
			env.Log.Warn("cannot remove a folder that nothing uses", "dir", dir, "error", err)
		}
	}
}

// A topic that kolk writes may get more partitions at any time. Sinks use the new partitions as
// other producers do, but all instances begin within a minute or two, and for each key from one
// commit on. If every instance went on with the old number until its restart, keys would change
// back and forth between two partitions while tasks move.

// useNewPartitions looks for new partitions of the topics that kolk writes, and returns what it
// found. New partitions are used when they are found for the second time. By then every broker
// knows them, and so do the clients of the workers, which refuse records for partitions that they
// do not know.
func (in *Instance) useNewPartitions(found map[string]int32) map[string]int32 {
	env := in.env
	ctx, cancel := context.WithTimeout(env.Context, retention.Interval)
	defer cancel()
	more, err := env.Cluster.Topics.Grown(ctx)
	if err != nil {
		env.Log.Debug("looking up the partitions of output topics failed; trying again", "error", err)
		return found
	}
	isUsed := false
	for _, topic := range slices.Sorted(maps.Keys(more)) {
		n, isKnown := more[topic], found[topic] == more[topic]
		for _, w := range in.workers {
			isKnown = w.KnowsPartitions(ctx, topic, n) && isKnown
		}
		if !isKnown {
			continue
		}
		isUsed = true
		env.Observer.Notice(notice.Notice{Kind: notice.GrownOutput, Subject: "output " + topic,
			Problem: fmt.Sprintf("it has got more partitions, %d instead of %d: new records of a key may lie in another "+
				"partition than its old ones", n, env.Cluster.Topics.Count(topic)),
			Remedy: "whoever keeps the last record of each key must take the newest over all partitions; if that cannot be, " +
				"write to a new topic"})
		env.Cluster.Topics.SetCount(topic, n)
	}
	if isUsed {
		for _, w := range in.workers {
			w.RebuildOperators()
		}
	}
	return more
}
