//go:build scenarios

package oldoffsets_test

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kolkstreams/kolk"
)

// deployCounts processes the value a, and then starts a build with a second store. It returns the
// offsets from before that deploy.
func (w *world) deployCounts() (old []kadm.OffsetResponse) {
	w.start()
	old = w.add("a")
	w.OK(w.app.Stop())
	w.job.counts = true
	w.start()
	return old
}

func (w *world) expectRefusal() {
	w.T.Helper()
	w.Wait(5 * time.Second)
	err := w.app.Stop()
	if !errors.Is(err, kolk.ErrMovedOffsets) {
		w.T.Errorf("got %v, want a refusal", err)
	}
}

func TestStartWaitsOutOffsetsFromBeforeADeploy(t *testing.T) {
	run(t, job{}, func(w *world) {
		old := w.deployCounts()
		right := w.add("b")
		w.OK(w.app.Stop())
		w.commit(old)
		w.start()
		w.add("c")
		w.Wait(time.Minute)
		w.expect("a ab", waits)
		if notices := w.app.App.Health().Notices; len(notices) != 1 {
			t.Errorf("one cause has the notices %v", notices)
		}
		w.commit(right)
		w.expect("a ab abc", "")
	})
}

func TestTakeoverWaitsOutOffsetsFromBeforeADeploy(t *testing.T) {
	run(t, job{}, func(w *world) {
		old := w.deployCounts()
		first := w.app.Ready()
		w.config = w.Config("app")
		w.start()
		right := w.add("b")
		first.Cable.Unplug()
		w.commit(old)
		w.add("c")
		w.expect("a ab", waits)
		w.commit(right)
		w.expect("a ab abc", "")
	})
}

func TestStoreThatMissedRecordsInARollbackIsStillRefused(t *testing.T) {
	run(t, job{}, func(w *world) {
		w.deployCounts()
		w.add("b")
		w.OK(w.app.Stop())
		w.job.counts = false
		w.start()
		w.add("c")
		w.OK(w.app.Stop())
		w.job.counts = true
		w.start()
		w.expectRefusal()
	})
}

// The offset of the former input has an old position of the changelog, which proves nothing.
func TestOffsetMovedByHandIsRefusedAfterAChangeOfInputs(t *testing.T) {
	run(t, job{}, func(w *world) {
		w.past()
		w.job.input = "other"
		w.start()
		w.add("c")
		w.OK(w.app.Stop())
		w.commit([]kadm.OffsetResponse{{Offset: kadm.Offset{Topic: "other", LeaderEpoch: -1}}})
		w.start()
		w.expectRefusal()
	})
}

func TestWaitForOffsetsEndsIfTheyAreMovedByHand(t *testing.T) {
	run(t, job{}, func(w *world) {
		old := w.deployCounts()
		w.add("b")
		w.OK(w.app.Stop())
		w.commit(old)
		w.start()
		w.expect("a ab", waits)
		w.commit([]kadm.OffsetResponse{{Offset: kadm.Offset{Topic: "in", LeaderEpoch: -1}}})
		w.expectRefusal()
	})
}

func TestWaitEndsIfTheRightOffsetsLackTheStoreToo(t *testing.T) {
	run(t, job{}, func(w *world) {
		old, right := w.past()
		w.job.counts = true
		w.start()
		w.Wait(15 * time.Second)
		w.OK(w.app.Stop())
		w.Send("app-counts-changelog", "k=1") // neither old nor right lists this store
		w.commit(old)
		w.start()
		w.expect("a ab", waits)
		w.commit(right)
		w.expectRefusal()
	})
}
