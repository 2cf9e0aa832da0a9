//go:build scenarios

package verbs_test

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/shoptest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
)

func TestPauseAndResumeWithoutATopology(t *testing.T) {
	t.Parallel()
	var s shoptest.Shop
	apptest.Run(t, s.Topics(1), func(w *apptest.World) {
		r, kolk := w.Start(s.Builder(), w.Config("shop")).Ready(), binaryOf(w, "shop", nil)
		kolk.ok("pause").says("Nothing was changed")
		kolk.ok("resume", "--execute").says("not paused")
		kolk.exits(verbs.CannotTell, "pause", "--application", "shpo", "--execute").
			says("check its name", "shop --application shpo resume --execute")
		kolk.ok("--application", "shpo", "resume", "--execute")
		input := produce(w, s.Plans(), s.Events(0, 20))
		totalsBecome(w, s, input)

		kolk.ok("pause", "--reason", "audit", "--execute").says("shop is paused")
		more := produce(w, s.Events(20, 90))
		w.Wait(time.Second)
		if pauses := r.App.Health().Pauses; pauses[0].Stage != "paused" {
			t.Errorf("after the command: %+v", pauses)
		}
		totalsBecome(w, s, input)
		input = append(input, more...)
		kolk.ok("resume", "--execute").says(`"audit"`)
		totalsBecome(w, s, input)
	})
}
