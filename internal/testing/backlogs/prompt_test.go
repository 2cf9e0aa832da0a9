//go:build scenarios

package backlogs

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/instance/host"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/rebalance"
	"github.com/kolkstreams/kolk/store"
)

// slowWrites makes long intervals last a second.
var slowWrites = apptest.Link{RoundTrip: 2 * ms, Write: 20 * ms}

// wantPromptCommit follows startLong. It starts an event once the interval has been extended.
func (j *job) wantPromptCommit(event func() error) {
	j.T.Helper()
	early, _ := j.during(func() { j.Wait(200 * ms) })
	done := make(chan error, 1)
	prompt, _ := j.during(func() {
		go func() { done <- event() }()
		j.Wait(400 * ms)
	})
	if early > 0 || prompt == 0 {
		j.T.Errorf("%d commits before the event and %d after it, want none and some", early, prompt)
	}
	j.OK(<-done)
}

// Without this, the other tests of this file would prove nothing.
func TestLongIntervalLastsWithoutAnEvent(t *testing.T) {
	run(t, slowWrites, 1, ms, func(j *job) {
		j.count()
		j.startLong()
		commits, _ := j.during(func() { j.Wait(800 * ms) })
		if commits > 0 {
			t.Errorf("%d commits", commits)
		}
	})
}

func TestCallerEndsALongInterval(t *testing.T) {
	run(t, slowWrites, 1, ms, func(j *job) {
		counts := j.count().Store()
		j.fill(4000, 1)
		app := j.start()
		// The record is in the middle of the backlog, so its task is not live.
		token, err := app.App.Send(j.T.Context(), in, "caller", "v")
		j.OK(err)
		j.fill(4000, 1)
		j.await(4001)
		if gap := time.Since(j.lastCommit()); gap < 100*ms || gap > 700*ms {
			t.Fatalf("the record is processed %v into an interval", gap)
		}
		began := time.Now()
		n, _, err := app.App.Store(counts).Get(store.After(j.T.Context(), token), "caller")
		j.OK(err)
		if took := time.Since(began); n != 1 || took > 200*ms {
			t.Errorf("read %d after %v", n, took)
		}
	})
}

func (j *job) lastCommit() time.Time {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.commits[len(j.commits)-1]
}

func TestPauseEndsALongInterval(t *testing.T) {
	run(t, slowWrites, 1, ms, func(j *job) {
		j.count()
		app := j.startLong()
		// The first pause creates a topic, which instances take up to 2 s to find.
		j.OK(app.App.Pause(j.T.Context(), "first"))
		j.OK(app.App.Resume(j.T.Context()))
		j.awaitLongInterval()
		j.wantPromptCommit(func() error { return app.App.Pause(j.T.Context(), "maintenance") })
	})
}

func TestMoveEndsALongInterval(t *testing.T) {
	run(t, slowWrites, 1, ms, func(j *job) {
		j.config.Workers = 2
		j.count()
		app := j.startLong()
		j.wantPromptCommit(func() error {
			host.Of(app.App).Instance().MoveTask(rebalance.TaskID{}, 1-app.App.Health().Tasks[0].Worker)
			return nil
		})
	})
}

func TestStopEndsALongInterval(t *testing.T) {
	run(t, slowWrites, 1, ms, func(j *job) {
		j.count()
		j.wantPromptCommit(j.startLong().Stop)
	})
}

func TestDirtyLimitEndsALongInterval(t *testing.T) {
	run(t, slowWrites, 1, ms, func(j *job) {
		j.config.Memory = 16 << 20 // 2 MiB for uncommitted changes
		var size atomic.Int64
		j.source().MapValues(func(string) string { return string(make([]byte, 1+size.Load())) }).GroupByKey().
			Reduce("last", store.FiniteKeys(keys), func(_, v string) string { return v }, store.InMemory())
		j.startLong()
		j.wantPromptCommit(func() error {
			size.Store(30 << 10)
			return nil
		})
	})
}
