//go:build scenarios

package oldoffsets_test

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// deploy runs a build with an input for one value, and returns the offsets that follow.
func (w *world) deploy(input, value string) []kadm.OffsetResponse {
	w.job = job{input: input}
	w.start()
	offsets := w.add(value)
	w.OK(w.app.Stop())
	return offsets
}

func (w *world) deleteTopic(name string) {
	_, err := w.Admin.DeleteTopic(w.T.Context(), name)
	w.OK(err)
}

func TestRollbackAfterTheNewInputWasDeletedIsNoAlarm(t *testing.T) {
	run(t, job{}, func(w *world) {
		old := w.deploy("in", "a")
		w.deploy("other", "b")
		w.deleteTopic("other")
		w.job = job{}
		w.start()
		w.add("c")
		w.expect("a ab abc", "")
		w.OK(w.app.Stop())

		w.commit(old) // the change that follows those of the deleted input still counts
		w.start()
		w.expect("a ab abc", waits)
	})
}

func TestOnlyChangesAfterReplacedInputsHaveAHeader(t *testing.T) {
	run(t, job{}, func(w *world) {
		w.deploy("in", "a")
		w.deploy("in", "b")
		w.deploy("other", "c")
		w.deleteTopic("in")
		w.deploy("other", "d")
		var headers []int
		for _, r := range w.Read("app-texts-changelog") {
			headers = append(headers, len(r.Headers))
		}
		if want := []int{0, 0, 1, 0}; !slices.Equal(headers, want) {
			t.Errorf("the changes have %v headers, want %v", headers, want)
		}
	})
}

// The task is idle after the rollback, and the changes of a backfill do not name their inputs.
func TestRollbackCommitsThePositions(t *testing.T) {
	run(t, job{}, func(w *world) {
		w.deploy("in", "a")
		w.deploy("other", "b")
		w.command(0, "backfill --execute --no-save texts")
		w.job = job{}
		w.start()
		w.Wait(15 * time.Second)
		w.OK(w.app.Stop())
		w.deleteTopic("other")
		w.start()
		w.add("c")
		w.expect("a ab b bc", "")
	})
}

func TestSlowStartAfterTheFormerInputWasDeletedIsNoAlarm(t *testing.T) {
	run(t, job{}, func(w *world) {
		w.deploy("in", "a")
		w.deleteTopic("in")
		var wasSlow atomic.Bool
		w.Fake.ControlKey(int16(kmsg.OffsetFetch), func(q kmsg.Request) (kmsg.Response, error, bool) {
			fetch := q.(*kmsg.OffsetFetchRequest)
			if fetch.RequireStable && fetch.Groups[0].Topics == nil {
				wasSlow.Store(true)
				w.Fake.SleepControl(func() { <-time.After(6 * time.Second) })
			}
			return nil, nil, false
		})
		w.job = job{input: "other", repartitions: true}
		w.start()
		w.Wait(30 * time.Second)
		w.add("b")
		w.expect("a ab", "")
		if !wasSlow.Load() {
			t.Error("no request was delayed")
		}
	})
}
