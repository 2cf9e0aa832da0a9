//go:build scenarios

package simulator

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// partition is a partition on the brokers.
type partition struct {
	topic  string
	id     [16]byte
	number int32
}

// readKeys are the requests that noLeader refuses.
var readKeys = []kmsg.Key{kmsg.Fetch, kmsg.ListOffsets}

// noLeader answers for a partition as a broker does that is not its leader.
func (p partition) noLeader(resp kmsg.Response) (isChanged bool) {
	code := kerr.NotLeaderForPartition.Code
	switch resp := resp.(type) {
	case *kmsg.FetchResponse:
		for _, t := range resp.Topics {
			for i := range t.Partitions {
				if q := &t.Partitions[i]; (t.Topic == p.topic || t.TopicID == p.id) && q.Partition == p.number {
					*q = kmsg.NewFetchResponseTopicPartition()
					q.Partition, q.ErrorCode, q.HighWatermark, isChanged = p.number, code, -1, true
				}
			}
		}
	case *kmsg.ListOffsetsResponse:
		for _, t := range resp.Topics {
			for i := range t.Partitions {
				if q := &t.Partitions[i]; t.Topic == p.topic && q.Partition == p.number {
					*q = kmsg.NewListOffsetsResponseTopicPartition()
					q.Partition, q.ErrorCode, isChanged = p.number, code, true
				}
			}
		}
	}
	return isChanged
}

// groupKeys are the requests that groupLoads and abortable refuse. All can be repeated.
var groupKeys = []kmsg.Key{kmsg.Heartbeat, kmsg.OffsetFetch, kmsg.TxnOffsetCommit}

// groupLoads answers as a coordinator does that has just started.
func groupLoads(resp kmsg.Response) bool { return refuse(resp, kerr.CoordinatorLoadInProgress) }

// abortable makes a worker abort its transaction.
func abortable(resp kmsg.Response) bool { return refuse(resp, kerr.TransactionAbortable) }

func refuse(resp kmsg.Response, err *kerr.Error) bool {
	switch resp := resp.(type) {
	case *kmsg.HeartbeatResponse:
		resp.ErrorCode = err.Code
	case *kmsg.OffsetFetchResponse:
		resp.ErrorCode, resp.Topics = err.Code, nil
		for i := range resp.Groups {
			resp.Groups[i].ErrorCode, resp.Groups[i].Topics = err.Code, nil
		}
	case *kmsg.TxnOffsetCommitResponse:
		for _, t := range resp.Topics {
			for i := range t.Partitions {
				t.Partitions[i].ErrorCode = err.Code
			}
		}
	}
	return true
}
