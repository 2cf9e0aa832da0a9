//go:build scenarios

package backlogs

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/store"
)

// shortGap is more than the default interval and a commit take with replicated writes.
const shortGap = 200 * ms

func TestWorkerInABacklogHardlyWaits(t *testing.T) {
	run(t, replicated, 2, ms, func(j *job) {
		j.fill(16_000, 1)
		j.count()
		j.start()
		if share := j.busyShare(15 * time.Second); share < 0.85 {
			t.Errorf("the worker is busy for %.2f of its time", share)
		}
		j.await(16_000)
		j.Wait(shortGap) // the last results wait for no long interval
		total := int64(0)
		for _, n := range j.Counts("out") {
			total += n
		}
		if total != 16_000 {
			t.Errorf("the counts add up to %d", total)
		}
	})
}

func TestBacklogOnObjectStorage(t *testing.T) {
	run(t, objectStorage, 2, ms, func(j *job) {
		j.fill(15_000, 1)
		j.count()
		j.start()
		if share := j.busyShare(15 * time.Second); share < 0.6 {
			t.Errorf("the worker is busy for %.2f of its time", share)
		}
	})
}

func TestSettingsKeepTheIntervalShort(t *testing.T) {
	for name, set := range map[string]func(*job){
		"CommitEvery":        func(j *job) { j.config.CommitEvery = 100 * ms },
		"TransactionTimeout": func(j *job) { j.config.TransactionTimeout = 800 * ms },
	} {
		run(t, replicated, 1, ms, func(j *job) {
			set(j)
			j.fill(3000, 1)
			j.count()
			j.start()
			if gap := j.longestGap(3 * time.Second); gap > shortGap {
				t.Errorf("%s: no commit for %v", name, gap)
			}
		})
	}
}

func TestBurstsAreNoBacklog(t *testing.T) {
	run(t, replicated, 1, ms, func(j *job) {
		j.count()
		j.Start(j.b, j.config).Ready()
		for n := range int64(5) {
			j.Wait(time.Second)
			j.fill(350, 1)
			_, gap := j.during(func() { j.await(350 * (n + 1)) })
			if gap > shortGap {
				t.Errorf("burst %d: no commit for %v", n, gap)
			}
		}
	})
}

// startLong returns early in a long interval.
func (j *job) startLong() *apptest.Instance {
	j.fill(int(20*time.Second/j.cost), 1)
	app := j.start()
	j.awaitLongInterval()
	return app
}

func (j *job) awaitLongInterval() {
	if gap := j.longestGap(2 * time.Second); gap < 2*shortGap {
		j.T.Errorf("commits are at most %v apart in the backlog", gap)
	}
	for commits := 0; commits == 0; {
		commits, _ = j.during(func() { j.Wait(10 * ms) })
	}
}

func TestLiveTaskBesideABacklogKeepsItsLatency(t *testing.T) {
	run(t, replicated, 1, ms/5, func(j *job) {
		j.count()
		j.b.Stream(live).GroupByKey().Count("live", store.FiniteKeys(1), store.InMemory())
		j.startLong()
		for n := range int64(10) {
			j.Send("live", "k=v")
			j.Wait(2 * shortGap)
			offsets, err := j.Admin.FetchOffsets(j.T.Context(), "app")
			j.OK(err)
			if o, _ := offsets.Lookup("live", 0); o.At != n+1 {
				t.Errorf("live record %d is not committed", n)
			}
		}
	})
}

func TestWatchKeepsTheIntervalShort(t *testing.T) {
	run(t, replicated, 1, ms, func(j *job) {
		counts := j.count().Store()
		app := j.startLong()
		ctx, cancel := context.WithTimeout(j.T.Context(), 2*time.Second)
		defer cancel()
		changes := 0
		for _, err := range store.Watch(ctx, app.App.Store(counts), "7") {
			if err == nil {
				changes++
			}
		}
		if changes < 10 {
			t.Errorf("%d changes in 2 s", changes)
		}
	})
}

func TestHandOverEndsALongInterval(t *testing.T) {
	run(t, replicated, 1, ms, func(j *job) {
		j.count()
		app := j.startLong()
		j.Wait(150 * ms)
		before := j.processed.Load()
		j.OK(app.Stop())
		after, committed := j.processed.Load(), int64(len(j.Read("out")))
		if after > before+50 || committed != after {
			t.Errorf("%d records before the stop, %d after it, and %d results", before, after, committed)
		}
	})
}

func TestIntervalIsShortAfterAnAbort(t *testing.T) {
	run(t, replicated, 1, ms, func(j *job) {
		j.count()
		j.startLong()
		refused := make(chan struct{})
		j.Fake.ControlKey(int16(kmsg.TxnOffsetCommit), func(r kmsg.Request) (kmsg.Response, error, bool) {
			response := r.ResponseKind().(*kmsg.TxnOffsetCommitResponse)
			response.Topics = []kmsg.TxnOffsetCommitResponseTopic{{Topic: "in",
				Partitions: []kmsg.TxnOffsetCommitResponseTopicPartition{{ErrorCode: kerr.TransactionAbortable.Code}}}}
			close(refused)
			return response, nil, true
		})
		<-refused
		j.await(j.processed.Load() + 1)
		if gap := j.longestGap(time.Second); gap > shortGap {
			t.Errorf("no commit for %v after the abort", gap)
		}
		if gap := j.longestGap(2 * time.Second); gap < 2*shortGap {
			t.Errorf("later, commits are still at most %v apart", gap)
		}
	})
}

func TestLiveTransactionHasFewProduceRequests(t *testing.T) {
	var produces atomic.Int64
	link := replicated
	link.Sent = func(client string, key kmsg.Key) {
		if key == kmsg.Produce && strings.Contains(client, "worker") {
			produces.Add(1)
		}
	}
	run(t, link, 2, time.Microsecond, func(j *job) {
		j.count()
		j.Start(j.b, j.config).Ready()
		commits, _ := j.during(func() {
			for i := range 3000 {
				j.Client.Produce(j.T.Context(), &kgo.Record{Topic: "in", Key: []byte{byte(i)}, Value: []byte{1}}, nil)
				j.Wait(ms)
			}
		})
		t.Logf("%d requests in %d transactions", produces.Load(), commits)
		if commits < 15 || float64(produces.Load()) > 1.7*float64(commits) {
			t.Error("want at least 15 transactions, with at most 1.7 requests each")
		}
	})
}
