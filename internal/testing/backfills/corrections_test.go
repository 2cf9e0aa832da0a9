//go:build scenarios

package backfills

import (
	"iter"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/window"
)

// invoicing has one invoice, whose items are events with one key and time.
type invoicing struct {
	*world
	items []int64 // of the next build
}

func inInvoicing(t *testing.T, name string, items []int64, body func(w *invoicing)) {
	w := &invoicing{items: items}
	inWorld(t, name, func(b build) {
		items := w.items
		b.Stream(usage).GroupByKey().Windowed(hourly).Reduce("hours", sum).Final().
			Map(func(k window.Key[string], n int64) (string, int64) { return k.Key, n }).
			FlatMapValues(func(int64) iter.Seq[int64] { return slices.Values(items) }).
			To(output[string, int64](b, ".finals"))
	}, func(world *world) {
		w.world = world
		w.now = w.now.Truncate(time.Hour)
		w.deploy(false)
		w.sendAt("c1", 10, 300)
		body(w)
	})
}

// sends runs a backfill of a build with some items, and checks the values that the output gets.
func (w *invoicing) sends(items []int64, flags string, want ...string) {
	w.T.Helper()
	w.items = items
	w.deploy(false)
	before := len(w.Read("app.finals"))
	if flags == "--all" {
		w.repair("--send-past app.finals")
	} else {
		w.exits(0, "backfill hours --send-past app.finals --execute "+flags)
	}
	var got []string
	for _, r := range w.Read("app.finals")[before:] {
		got = append(got, string(r.Value))
	}
	if !slices.Equal(got, want) {
		w.T.Fatalf("with the items %v and %s, app.finals has got %q, want %q", items, flags, got, want)
	}
}

// sendsAndSaves is sends, and returns the flags that undo the backfill.
func (w *invoicing) sendsAndSaves(items []int64, want ...string) string {
	w.T.Helper()
	dir := w.T.TempDir()
	w.sends(items, "--save "+dir, want...)
	saved, _ := filepath.Glob(dir + "/*")
	return "--no-save --start " + saved[0]
}

func TestWrongCorrectionOfEventsWithOneKeyAndTimeIsTakenBack(t *testing.T) {
	right := []int64{1, 2}
	inInvoicing(t, "undo", right, func(w *invoicing) {
		undo := w.sendsAndSaves([]int64{7, 8}, "7", "8")
		w.sends(right, undo, "1", "2")
		w.sends(right, undo)
	})
	inInvoicing(t, "undo, with the value of another event", right, func(w *invoicing) {
		undo := w.sendsAndSaves([]int64{1, 1}, "1")
		w.sends(right, undo, "1", "2")
	})
	inInvoicing(t, "undo of a second correction", []int64{7}, func(w *invoicing) {
		w.sends([]int64{1}, "--no-save", "1")
		undo := w.sendsAndSaves([]int64{7}, "7")
		w.sends([]int64{1}, undo, "7", "1") // the 1 may be a second event, for all that the topic shows
		w.sends([]int64{1}, undo)
	})
	for _, flags := range []string{"--no-save", "--all"} {
		inInvoicing(t, "second fix "+flags, right, func(w *invoicing) {
			w.sends([]int64{7, 2}, flags, "7")
			w.sends(right, flags, "1", "2")
			w.sends(right, flags)
		})
	}
}

func TestRightEventsBeforeASurplusOneAreNotSentAgain(t *testing.T) {
	inInvoicing(t, "surplus", []int64{1, 2, 7}, func(w *invoicing) {
		w.sends([]int64{1, 2, 3}, "--no-save", "3")
		w.sends([]int64{1, 2, 3}, "--no-save")
	})
}
