//go:build scenarios

package balancing_test

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/instance/host"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
)

func TestWaitForAFullProducerIsNoBusyTime(t *testing.T) {
	limits := map[string]kgo.Opt{"records": kgo.MaxBufferedRecords(10), "bytes": kgo.MaxBufferedBytes(100)}
	for name, limit := range limits {
		t.Run(name, func(t *testing.T) {
			run(t, 1, func(w *world) {
				w.WrapConn = apptest.Link{Write: 20 * ms}.Wrap
				c := w.config(1)
				c.Kafka = append(c.Kafka, limit)
				inside := host.Of(w.start(c).App).Instance()
				w.send(ms, make([]int32, 100)...)
				w.Wait(5 * time.Second)
				w.wantExactCounts()
				if busy := inside.TaskAt(inside.Graph().Sub(0), 0).Busy(); busy != 100*ms {
					w.T.Errorf("busy for %v, want 100ms", busy)
				}
			})
		})
	}
}
