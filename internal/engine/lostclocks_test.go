package engine_test

import (
	"testing"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// The store has a record of time 50, but a watermark held the task at 20. The windows in between
// were not sent, so they must neither count as sent nor expire.
func TestRebuiltClocksStopAtTheCommittedWatermark(t *testing.T) {
	held := meta.Meta{PartitionTime: 5, Clocks: map[string]int64{":stream": 20}}
	w := newWorld(t, 2, func(w *world) {
		w.build = func(_ *world, t *engine.Context) error {
			t.TakeTimeFrom("rows", t.Time("rows", ":time"), 2)
			return nil
		}
		w.env.Watermarks, w.env.Committed = true, []meta.Committed{{Next: 9}, {Next: 1, Known: true, Meta: held}}
	})
	task, err := engine.Open(w.Sub, 3, w.env)
	if err != nil {
		t.Fatal(err)
	}
	expiry, sent := *w.store.env.Keep.Clock, (*engine.Context)(task).Clock("rows")
	if err := task.Restore(0, []byte("a"), []byte("1"), 50); err != nil {
		t.Fatal(err)
	}
	task.Start(0, 9, 9, meta.Meta{PartitionTime: -1})
	task.Start(1, 1, 1, held)
	got := [...]int64{expiry, *(*engine.Context)(task).Clock("rows:time"), *sent,
		*(*engine.Context)(task).Clock("rows:received"), task.HeldBack()}
	if want := [...]int64{20, 20, 18, 50, 30}; got != want {
		t.Errorf("expiry, stream time, sent, received, held back: got %v, want %v", got, want)
	}
}
