package kolk_test

import (
	"testing"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
)

// The scenarios of internal/testing need a build tag, and this one does not.
func TestKilledApplicationIsRestoredFromItsChangelog(t *testing.T) {
	apptest.Run(t, map[string]int32{"words": 2, "totals": 1}, func(w *apptest.World) {
		first := w.Start(kolk.Counting(), w.Config("app")).Ready()
		w.Send("words", "a=", "b=", "c=", "a=")
		w.Settled("app", "words")
		w.Send("words", "a=", "b=")
		first.Cable.Unplug()
		_ = first.Stop() // it cannot reach the brokers any more

		w.Send("words", "a=", "d=")
		w.Start(kolk.Counting(), w.Config("app")) // with an empty disk
		w.Settled("app", "words")
		w.Same("counts", w.Counts("totals"), map[string]int64{"a": 4, "b": 2, "c": 1, "d": 1})
		if n := len(w.Read("totals")); n != 8 {
			t.Errorf("%d results, want one for each of the 8 words", n)
		}
	})
}
