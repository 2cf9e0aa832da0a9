//go:build scenarios

package roundtrips

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
)

// Records arrive during the commit that fails. Every call checks that its key is counted once.
func TestCallsSurviveFailedCommits(t *testing.T) {
	isTransactional := func(r kmsg.Request) bool {
		p, ok := r.(*kmsg.ProduceRequest)
		return !ok || p.TransactionID != nil
	}
	for name, f := range map[string]struct {
		key kmsg.Key
		err *kerr.Error
	}{
		"abort":               {kmsg.TxnOffsetCommit, kerr.TransactionAbortable},
		"fenced":              {kmsg.Produce, kerr.InvalidProducerEpoch},
		"unknown outcome":     {kmsg.EndTxn, kerr.InvalidTxnState},
		"the leader gives up": {kmsg.Produce, kerr.ConcurrentTransactions},
	} {
		t.Run(name, func(t *testing.T) {
			apptest.Run(t, callTopics, func(w *apptest.World) {
				w.WrapConn = apptest.Link{RoundTrip: callTrip}.Wrap
				c := newCallee(w, w.Config("app"), 1)
				busyAt := time.Now().Add(200 * time.Millisecond)
				fault := w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{f.key}, Err: f.err, Count: 1,
					When: func(r kmsg.Request) bool { return isTransactional(r) && time.Now().After(busyAt) }})
				c.calls(60, 10*time.Millisecond)
				if fault.Hits() != 1 {
					w.T.Errorf("%d requests failed, want 1", fault.Hits())
				}
			})
		})
	}
}

// kfake's leaders never back off, so this counts the requests that spare real ones the back-off.
func TestWorkerAddsPartitionsOnlyWhereLeadersWouldBackOff(t *testing.T) {
	for _, want := range []struct {
		trip    time.Duration
		leaders int32
		adds    bool
	}{{2 * time.Millisecond, 1, true}, {callTrip, 1, false}, {callTrip, 2, true}} {
		t.Run(fmt.Sprintf("%v, %d leaders", want.trip, want.leaders), func(t *testing.T) {
			apptest.Run(t, callTopics, func(w *apptest.World) {
				var adds atomic.Int64
				w.WrapConn = apptest.Link{RoundTrip: want.trip, Sent: func(_ string, key kmsg.Key) {
					if key == kmsg.AddPartitionsToTxn {
						adds.Add(1)
					}
				}}.Wrap
				c := newCallee(w, w.Config("app"), 0)
				for p := range callTopics["calls"] {
					w.OK(w.Fake.MoveTopicPartition("app-counts-changelog", p, p%want.leaders))
				}
				c.calls(30, 10*time.Millisecond) // the client learns the leaders
				w.Wait(5 * time.Second)
				adds.Store(0)
				c.calls(30, 10*time.Millisecond)
				if (adds.Load() > 0) != want.adds {
					w.T.Errorf("%d AddPartitionsToTxn requests; want some: %v", adds.Load(), want.adds)
				}
			}, kfake.NumBrokers(2), kfake.Ports(9092, 9093))
		})
	}
}
