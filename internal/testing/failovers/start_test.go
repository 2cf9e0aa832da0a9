//go:build scenarios

package failovers_test

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// The outage begins at each request in turn, from the first answer of a broker until the join.
func TestStartWaitsOutAnOutage(t *testing.T) {
	var hasJoined atomic.Bool
	for answered := int32(2); !hasJoined.Load(); answered++ {
		run(t, func(w *world) {
			w.Send("names", "a=b")
			w.Wait(time.Second)
			var requests atomic.Int32
			var isOver atomic.Bool
			isDown := func() bool { return requests.Load() > answered && !isOver.Load() }
			w.Fake.Control(func(r kmsg.Request) (kmsg.Response, error, bool) {
				w.Fake.KeepControl()
				switch kmsg.Key(r.Key()) {
				case kmsg.ApiVersions, kmsg.GetTelemetrySubscriptions:
				case kmsg.JoinGroup:
					hasJoined.CompareAndSwap(false, !isOver.Load())
				default:
					requests.Add(1)
				}
				if isDown() {
					return nil, errRefused, true
				}
				return nil, nil, false
			})
			b := counting()
			b.GlobalTable("names", topology.NewTopic("names", serde.String(), serde.String()), store.FiniteKeys(10),
				store.InMemory())
			in := w.launch(b, w.config(), func(ctx context.Context, network, address string) (net.Conn, error) {
				if isDown() {
					return nil, errRefused
				}
				return w.Net.DialContext(ctx, network, address)
			})
			w.Wait(3 * time.Minute)
			notices := in.App.Health().Notices
			isOver.Store(true)
			ctx, cancel := context.WithTimeout(w.T.Context(), 2*time.Minute)
			defer cancel()
			err := in.App.WaitReady(ctx)
			if err != nil || len(notices) == 0 {
				t.Errorf("outage after %d requests: %v, with the notices %v", answered, err, notices)
			}
		})
	}
}

func TestStartWaitsForACoordinator(t *testing.T) {
	run(t, func(w *world) {
		fault := w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.OffsetFetch}, Err: kerr.CoordinatorNotAvailable, Count: -1})
		in := w.start(w.config())
		w.Wait(3 * time.Minute)
		if got := fmt.Sprint(in.App.Health().Notices); !strings.Contains(got, "the instance has been") {
			t.Errorf("notices: %s", got)
		}
		fault.Remove()
		w.OK(in.App.WaitReady(w.T.Context()))
	})
}

// After a kill, a broker answers InitProducerID only when it has aborted the open transaction.
func TestManyWorkersStartInASecond(t *testing.T) {
	run(t, func(w *world) {
		w.Fake.ControlKey(int16(kmsg.InitProducerID), func(kmsg.Request) (kmsg.Response, error, bool) {
			w.Fake.KeepControl()
			w.Fake.SleepControl(func() { <-time.After(100 * time.Millisecond) })
			return nil, nil, false
		})
		c := w.config()
		c.Workers = 16
		w.start(c)
		w.resumesInASecond()
	})
}
