//go:build scenarios

package backlogs

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/store"
)

// countLive adds a small input, and a task downstream of it.
func (j *job) countLive() {
	j.b.Stream(live).Repartition("live").GroupByKey().Count("live", store.FiniteKeys(1), store.InMemory())
}

// wantLongIntervals checks the commits of three seconds, in which partition 0 of a topic gets records.
func (j *job) wantLongIntervals(topic, when string, want bool) {
	j.T.Helper()
	commits, _ := j.during(func() {
		j.sendLive(topic, 3*time.Second)
	})
	if isLong := commits < 9; isLong != want {
		j.T.Errorf("%s: %d commits in 3 s; want long intervals: %v", when, commits, want)
	}
}

func (j *job) sendLive(topic string, d time.Duration) {
	for began := time.Now(); time.Since(began) < d; j.Wait(50 * ms) {
		j.sendAged(topic, 0, 1, 0)
	}
}

func (j *job) sendAged(topic string, partition int32, n int, age time.Duration) {
	j.SendN(n, func(int) *kgo.Record {
		return &kgo.Record{Topic: topic, Partition: partition, Key: []byte("k"), Value: []byte{1},
			Timestamp: time.Now().Add(-age)}
	})
}

func TestTaskThatHasCaughtUpIsNotLiveUntilTheBacklogEnds(t *testing.T) {
	run(t, replicated, 2, ms, func(j *job) {
		j.source().To(live)
		j.Start(j.b, j.config).Ready()
		j.sendAged("in", 0, 1500, 0)
		j.sendAged("in", 1, 8000, 0)
		j.await(5000)
		j.wantLongIntervals("in", "at the end of the backlog", true)
		j.Settled("app", "in")
		j.sendAged("in", 1, 8000, 0)
		j.Wait(time.Second)
		j.wantLongIntervals("in", "in the next backlog", false)
	})
}

func TestSmallInputIsNotLiveForAWhileAfterDowntime(t *testing.T) {
	run(t, replicated, 1, ms, func(j *job) {
		j.source().Peek(func(_, _ string) { <-time.After(19 * ms) }).MapValues(func(string) int64 { return 0 }).To(out)
		j.countLive()
		j.fill(20_000, 1)
		j.sendAged("live", 0, 3, time.Hour)
		j.start()
		j.Wait(2 * time.Second)
		j.wantLongIntervals("live", "after the start", true)
		j.Wait(4 * time.Minute)
		j.sendAged("live", 0, 1, time.Hour) // an old timestamp does not renew the time
		j.Wait(time.Minute)
		j.wantLongIntervals("live", "five minutes later", false)
	})
}
