//go:build scenarios

package apptest

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk/topology"
)

func TestLoweredLimitIsRaisedWhileRecordsAreLive(t *testing.T) {
	t.Parallel()
	for _, x := range []struct {
		build                     func() *topology.Builder
		topic, key, lowered, want string
	}{
		{keepingPrices, "app-prices-changelog", "min.compaction.lag.ms", "0", "90000000"},
		{keepingPrices, "app-prices-changelog", "min.compaction.lag.ms", "36000000", "36000000"}, // enough
		{countingHours, "app-hours-changelog", "retention.ms", "1800000", "-1"},
	} {
		t.Run(x.key+"="+x.lowered, func(t *testing.T) {
			Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
				c := w.Config("app")
				c.InternalTopics.Config = nil
				w.Start(x.build(), c).Ready()
				w.produce("words", []byte("a"), []byte("1"), time.Now().Add(10*time.Minute).UnixMilli())
				w.Settled("app", "words")
				w.set(x.topic, x.key, x.lowered)
				w.Wait(6 * time.Minute)
				if got := w.setting(x.topic, x.key); got != x.want {
					w.T.Errorf("the limit is %s, want %s", got, x.want)
				}
			})
		})
	}
}

func TestLimitThatDeletesNothingNeedsNoPermission(t *testing.T) {
	t.Parallel()
	for name, changes := range map[string][][2]string{
		"only compacted": {{"cleanup.policy", "compact"}, {"retention.ms", "1800000"}},
		"raised again":   {{"retention.ms", "10800000"}, {"retention.ms", "93600000"}},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
				c, at := w.Config("app"), time.Now().UnixMilli()
				c.InternalTopics.Config = nil
				r := w.Start(countingHours(), c).Ready()
				w.produce("words", []byte("a"), []byte("1"), at)
				for _, x := range changes {
					w.set("app-hours-changelog", x[0], x[1])
					w.Wait(6 * time.Minute)
				}
				w.denyAlterConfigs()
				w.Wait(time.Hour)
				w.produce("words", []byte("a"), []byte("2"), at)
				w.Settled("app", "words")
				w.OK(r.Stop())
				if got := w.setting("app-hours-changelog", "retention.ms"); got != changes[1][1] {
					w.T.Errorf("the limit is %s, want %s", got, changes[1][1])
				}
			})
		})
	}
}
