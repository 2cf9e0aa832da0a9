//go:build scenarios

package roundtrips

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// The record of one partition has ended a window. The other is idle, so the watermark of the window
// follows the wall clock, and each survey has a later one.
func TestWindowThatWaitsOutTheDelayNeedsFiveSurveysASecond(t *testing.T) {
	const delay = 10 * time.Second
	apptest.Run(t, map[string]int32{"events": 2}, func(w *apptest.World) {
		var surveys atomic.Int64
		w.WrapConn = apptest.Link{Sent: func(_ string, key kmsg.Key) {
			if key == kmsg.OffsetFetch {
				surveys.Add(1)
			}
		}}.Wrap
		b := topology.NewStrict(delay)
		b.Stream(events).Repartition("hop").GroupByKey().
			Windowed(window.Tumbling(time.Second).Grace(delay)).Count("counts").Final()
		w.Start(b, w.Config("app")).Ready()
		for range 2 {
			surveys.Store(0)
			w.SendAtOnce(&kgo.Record{Topic: "events", Key: []byte("k"), Value: []byte("v")})
			w.Wait(delay + 2*time.Second)
		}
		if n := surveys.Load(); n < 10 || n > 60 {
			t.Errorf("%d surveys during a wait of %v, want about 50", n, delay)
		}
	})
}
