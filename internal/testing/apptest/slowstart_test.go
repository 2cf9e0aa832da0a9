//go:build scenarios

package apptest

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestStartThatWaitsSaysForWhatWithinAMinute(t *testing.T) {
	t.Parallel()
	lacksCoordinator := func(kind int8) func(kmsg.Request) kmsg.Response {
		return func(r kmsg.Request) kmsg.Response {
			req, ok := r.(*kmsg.FindCoordinatorRequest)
			if !ok || req.CoordinatorType != kind {
				return nil
			}
			resp := req.ResponseKind().(*kmsg.FindCoordinatorResponse)
			for _, key := range req.CoordinatorKeys {
				resp.Coordinators = append(resp.Coordinators,
					kmsg.FindCoordinatorResponseCoordinator{Key: key, NodeID: -1, ErrorCode: kerr.CoordinatorNotAvailable.Code})
			}
			return resp
		}
	}
	for name, c := range map[string]struct {
		setting string // is 3
		refuse  func(kmsg.Request) kmsg.Response
		says    []string
	}{
		"transaction log": {"transaction.state.log.replication.factor", lacksCoordinator(1),
			[]string{"COORDINATOR_NOT_AVAILABLE", "transaction.state.log.replication.factor is 3, and 1 broker is up",
				"set transaction.state.log.replication.factor=1"}},
		"transaction log exists": {"transaction.state.log.replication.factor", lacksCoordinator(1),
			[]string{"__transaction_state exists, so perhaps"}},
		"offsets topic": {"offsets.topic.replication.factor", lacksCoordinator(0),
			[]string{"COORDINATOR_NOT_AVAILABLE", "offsets.topic.replication.factor is 3, and 1 broker is up"}},
		"unknown cause": {"num.partitions", lacksCoordinator(1),
			[]string{"COORDINATOR_NOT_AVAILABLE", "perhaps", "transaction.state.log.replication.factor"}},
		"producer id": {"transaction.state.log.min.isr", func(r kmsg.Request) kmsg.Response {
			if resp, ok := r.ResponseKind().(*kmsg.InitProducerIDResponse); ok {
				resp.ErrorCode = kerr.CoordinatorNotAvailable.Code
				return resp
			}
			return nil
		}, []string{"opening the producer of worker 0", "transaction.state.log.min.isr is 3", "min.insync.replicas"}},
		"group": {"num.partitions", func(r kmsg.Request) kmsg.Response {
			if resp, ok := r.ResponseKind().(*kmsg.JoinGroupResponse); ok {
				resp.ErrorCode = kerr.CoordinatorLoadInProgress.Code
				return resp
			}
			return nil
		}, []string{"waiting for the group"}},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
				if name == "transaction log exists" {
					w.Create("__transaction_state", 1)
				}
				var isOver atomic.Bool
				w.Fake.Control(func(req kmsg.Request) (kmsg.Response, error, bool) {
					w.Fake.KeepControl()
					resp := c.refuse(req)
					return resp, nil, resp != nil && !isOver.Load()
				})
				r := w.Start(counting(), w.Config("app"))
				w.Wait(55 * time.Second)
				for _, want := range c.says {
					if got := fmt.Sprint(r.App.Health().Notices); !strings.Contains(got, want) {
						t.Errorf("the notices lack %q: %s", want, got)
					}
				}
				isOver.Store(true)
				r.Ready()
				if w.Wait(time.Second); r.App.Health().Degraded() {
					t.Errorf("after the start: %v", r.App.Health().Notices)
				}
			}, kfake.BrokerConfigs(map[string]string{c.setting: "3"}))
		})
	}
}
