package worker

import (
	"context"
	"maps"
	"slices"

	"github.com/kolkstreams/kolk/exactlyonce"
)

// A transaction has only the changelogs that it needs, because each partition costs the brokers a
// marker. A changelog stays until its leader has confirmed the last one.

// busyAfter is how many commits in a row must write a changelog before the next one is expected to.
const busyAfter = 4

// Partitions implements exactlyonce.Participant. It returns partitions only if adding them ahead
// saves time: see "Round trips" in the package comment. Others join with their first record.
//
// Fencing needs no more: the group refuses the offsets of a former owner, the coordinator lets no
// partition join under an old epoch, and a new owner finds a transaction by its records or offsets.
func (w *Worker) Partitions() []exactlyonce.TopicPartitions {
	w.addsPartitions = true
	expected := w.expectedPartitions()
	savesTime := w.coordinator.isWorthPolling() || !haveOneLeader(w.driver.Client(), expected)
	if len(expected) == 0 || !savesTime {
		return nil
	}
	if len(w.callers.waiting) > 0 { // else the transaction stays open for further polls
		w.fetcher.Prefetch(w.ctx)
	}
	return expected
}

// expectedPartitions returns only the changelogs that have changes or are busy, because each
// partition costs the brokers a marker.
func (w *Worker) expectedPartitions() (out []exactlyonce.TopicPartitions) {
	byTopic, hasChangelogs := make(map[string][]int32), false
	for _, t := range w.tasks {
		for slot, d := range t.sub.Stores {
			hasChangelogs = hasChangelogs || d.Source == ""
			if d.Source == "" && (t.streaks[slot] >= busyAfter || t.Stores().All()[slot].Stats().Dirty > 0) {
				byTopic[t.logTopic(d)] = append(byTopic[t.logTopic(d)], t.taskID.Partition)
			}
		}
	}
	// Without a partition, the driver would not wait for the end of the last transaction.
	if r := w.sink.last; len(byTopic) == 0 && hasChangelogs { // r begins the transaction
		byTopic[r.Topic] = []int32{r.Partition}
	}
	for _, topic := range slices.Sorted(maps.Keys(byTopic)) {
		out = append(out, exactlyonce.TopicPartitions{Topic: topic, Partitions: byTopic[topic]})
	}
	return out
}

// confirmMarkers asks in the background which changelogs may lack the marker of an earlier commit.
func (w *Worker) confirmMarkers() {
	if !w.addsPartitions {
		return
	}
	expiry := w.driver.OpenSince().Add(w.env.TransactionTimeout)
	w.sink.markers.Confirm(w.sink.ctx, expiry, w.driver.Client(), w.changelogs, func() bool {
		w.sink.flush()
		return w.driver.Err() == nil
	})
}

// repeatMarkers is exactlyonce.Config.BeforeEnd. It makes the commit reach those changelogs.
func (w *Worker) repeatMarkers(ctx context.Context) {
	err := w.sink.markers.Repeat(ctx)
	if err != nil { // an abort would do harm if the request has arrived
		w.env.Log.Debug("cannot repeat markers; the next commit tries again", "worker", w.index, "error", err)
	}
}

// changelogs yields the changelog partitions of the tasks, also of those that have moved.
func (w *Worker) changelogs(yield func(topic string, partition int32) bool) {
	for log := range w.moves.formerLogs {
		if !yield(log.Topic, log.Partition) {
			return
		}
	}
	for _, t := range w.tasks {
		for _, d := range t.sub.Stores {
			if d.Source == "" && !yield(t.logTopic(d), t.taskID.Partition) {
				return
			}
		}
	}
}
