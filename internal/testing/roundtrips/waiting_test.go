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
// follows the wall clock.
func TestWindowThatWaitsOutTheDelayNeedsFewSurveys(t *testing.T) {
	const records, every = 6, 10 * time.Second
	apptest.Run(t, map[string]int32{"events": 2}, func(w *apptest.World) {
		var surveys atomic.Int64
		w.WrapConn = apptest.Link{Sent: func(_ string, key kmsg.Key) {
			if key == kmsg.OffsetFetch {
				surveys.Add(1)
			}
		}}.Wrap
		b := topology.NewStrict(30 * time.Second)
		b.Stream(events).Repartition("hop").GroupByKey().
			Windowed(window.Tumbling(time.Second).Grace(0)).Count("counts").Final()
		w.Start(b, w.Config("app")).Ready()
		for range records {
			w.SendAtOnce(&kgo.Record{Topic: "events", Key: []byte("k"), Value: []byte("v")})
			w.Wait(every)
		}
		if perSecond := surveys.Load() / int64(records*every/time.Second); perSecond > 10 {
			t.Errorf("%d surveys a second, want at most 10", perSecond)
		}
	})
}
