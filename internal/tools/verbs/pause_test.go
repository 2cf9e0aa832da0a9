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

		for at, says := range map[string]string{"events/0@5": "has passed offset 5", "event/0@50": "one of events, plans",
			"events/1@50": "from 0 to 0", "shop-by-customer-repartition/0@99": "one of events, plans"} {
			kolk.exits(verbs.Negative, "pause", "--at", at, "--execute").says(says)
		}
		for _, at := range []string{"", "events:0:50", "events/0@-1", "events/0@50,events/0@51"} {
			kolk.exits(verbs.Usage, "pause", "--at", at, "--execute").says("--at")
		}
		at := []string{"pause", "--at", " events/0@50, END", "--reason", "audit", "--wait", "9s", "--execute"}
		kolk.exits(verbs.CannotTell, at...).says("plans 0 40", "1 of 2 tasks", "shop resume --execute")
		input = append(input, produce(w, s.Events(20, 90))...)
		if w.Wait(time.Second); r.App.Health().Pauses[0].Stage != "paused" {
			t.Errorf("without the command: %+v", r.App.Health().Pauses)
		}
		kolk.ok(at...).says("shop is paused")
		totalsBecome(w, s, input[:shoptest.Customers+50])
		kolk.ok("resume", "--execute").says(`"audit"`)
		totalsBecome(w, s, input)
	})
}
