//go:build scenarios

package balancing_test

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/window"
)

// holdEnds waits until a task asks for the end of its partition. From then on, no such request gets
// a response for some time. It returns the end of that time.
func (w *world) holdEnds(d time.Duration) (until time.Time) {
	asked := make(chan struct{})
	end := sync.OnceValue(func() time.Time {
		close(asked)
		return time.Now().Add(d)
	})
	w.Fake.ControlKey(kmsg.ListOffsets.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		w.Fake.KeepControl()
		if list := req.(*kmsg.ListOffsetsRequest); list.IsolationLevel == 1 && list.Topics[0].Topic == "jobs" {
			w.Fake.SleepControl(func() { <-time.After(time.Until(end())) })
		}
		return nil, nil, false
	})
	<-asked
	return end()
}

func TestOutageDuringAMoveIsNoIdleTime(t *testing.T) {
	for name, test := range map[string]struct {
		partitions []int32
		moveAfter  time.Duration
		outage     time.Duration
	}{
		"each worker would see a part of it":   {[]int32{0}, 3 * time.Second, 7 * time.Second},
		"the next worker has asked without it": {[]int32{0, 1}, 200 * ms, 7 * time.Second},
		"the next worker sees less than 5 s":   {[]int32{0}, 450 * ms, 5 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, 2, func(w *world) {
				var closed atomic.Int64
				c := w.config(2)
				c.CloseIdle = 6 * time.Second
				in := w.start(c, func(s stream) stream {
					s.GroupByKey().Windowed(window.Tumbling(time.Second)).Count("windows").Final().
						Peek(func(window.Key[string], int64) { closed.Add(1) })
					return s
				})
				w.send(0, test.partitions...)
				w.Wait(2 * time.Second)
				until := w.holdEnds(test.outage)
				w.Wait(test.moveAfter)
				in.tryMove(0)
				w.Wait(time.Until(until) + 3*time.Second)
				if n := closed.Load(); n > 0 {
					w.T.Errorf("%d windows have closed before producers had the time to come back", n)
				}
				in.move(0)
				w.Wait(10 * time.Second)
				if n := int(closed.Load()); n != len(test.partitions) {
					w.T.Errorf("%d windows have closed in the end, want %d", n, len(test.partitions))
				}
			})
		})
	}
}
