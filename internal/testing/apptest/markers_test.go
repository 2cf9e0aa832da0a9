//go:build scenarios

package apptest

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The broker shows the worker's first transaction as open in the output, until another one ends.
func TestWorkerWritesALostMarkerBeforeItGoesOn(t *testing.T) {
	t.Parallel()
	for _, commits := range []bool{true, false} {
		Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
			w.Start(counting(), w.Config("app")).Ready()
			var lost, next atomic.Pointer[kmsg.EndTxnRequest]
			w.Fake.Control(func(req kmsg.Request) (kmsg.Response, error, bool) {
				w.Fake.KeepControl()
				if end, ok := req.(*kmsg.EndTxnRequest); ok && !lost.CompareAndSwap(nil, end) {
					next.CompareAndSwap(nil, end)
				}
				resp, ok := req.ResponseKind().(*kmsg.DescribeProducersResponse)
				if !ok || lost.Load() == nil || next.Load() != nil {
					return nil, nil, false
				}
				open := []kmsg.DescribeProducersResponseTopicPartitionActiveProducer{
					{ProducerID: lost.Load().ProducerID, ProducerEpoch: int32(lost.Load().ProducerEpoch)}}
				resp.Topics = []kmsg.DescribeProducersResponseTopic{
					{Topic: "totals", Partitions: []kmsg.DescribeProducersResponseTopicPartition{{ActiveProducers: open}}}}
				return resp, nil, true
			})
			if !commits {
				w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.TxnOffsetCommit}, Err: kerr.TransactionAbortable})
			}
			w.Send("words", "a=1")
			if !w.Until(time.Minute, func() bool { return next.Load() != nil }) || next.Load().Commit != commits {
				t.Errorf("after the lost marker of %+v came %+v", lost.Load(), next.Load())
			}
			w.Send("words", "a=1")
			w.Settled("app", "words")
			w.Same("totals", w.Counts("totals"), map[string]int64{"a": 2})
		})
	}
}
