// Package fetch sends the fetch requests that kolk makes past a client's consumer, and fits all
// fetches to the quotas of the brokers. It imports nothing of kolk, so that package changelog can
// use it too.
//
// A broker answers a fetch that would exceed a quota with a pause, and with no partitions at all
// (KIP-219). It measures over about ten seconds. So the same request fails again and again if it
// asks for more than is free in that time. A [Limit] makes the next requests smaller. The client
// itself waits out the pause, before it sends anything else on the connection.
package fetch

import (
	"cmp"
	"context"
	"errors"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// QuotaRemedy is what to do about ErrThrottled. A broker does not say which quota it has applied.
const QuotaRemedy = "raise the quota, probably consumer_byte_rate, or give the application one of its own"

// ErrThrottled means that the broker has sent a pause instead of the partition.
var ErrThrottled = errors.New("a quota of the broker, probably consumer_byte_rate, leaves no room for the fetch")

var errNoAnswer = errors.New("the broker did not answer for the partition")

// Request asks for the batches of one partition. The broker answers at once, even without records.
type Request struct {
	Topic     string
	TopicID   [16]byte
	Partition int32
	Offset    int64
	// MaxBytes limits the batches. The first one comes whole, however large it is.
	MaxBytes int32
	// ReadsCommitted ends the batches at the last stable offset, and lists aborted transactions.
	ReadsCommitted bool
}

// maxResponse is the MaxBytes of a request, as in Java's consumer. The protocol's default is 2 GiB,
// and MSK Serverless refuses a fetch of over 55 MB. The partition's limit must be reached first: at
// MaxBytes, kfake would leave out the aborted transactions.
const maxResponse = 50 << 20

// message returns a request that belongs to no fetch session.
func (r Request) message() *kmsg.FetchRequest {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = r.Partition, r.Offset, r.MaxBytes
	req := kmsg.NewPtrFetchRequest()
	req.MinBytes, req.MaxBytes, req.MaxWaitMillis = 1, maxResponse, 0
	if r.ReadsCommitted {
		req.IsolationLevel = 1
	}
	req.Topics = []kmsg.FetchRequestTopic{
		{Topic: r.Topic, TopicID: r.TopicID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	return req
}

// attempts is how often Send tries. The halvings in between reach leastBytes from 512 KiB.
const attempts = 8

// Send is Limit.Send for a caller that fetches seldom. It repeats a throttled request some times.
func Send(ctx context.Context, leader *kgo.Broker, r Request) (got *kmsg.FetchResponseTopicPartition, err error) {
	var limit Limit
	for range attempts {
		got, err = limit.Send(ctx, leader, r)
		if !errors.Is(err, ErrThrottled) {
			break
		}
	}
	return got, err
}

// leastBytes is the lowest Limit. Smaller fetches would mostly pay for their own headers.
const leastBytes = 4 << 10

// Limit is how many bytes the quota of one broker has lately let through in a fetch. The zero value
// is no limit. It is safe for concurrent use.
type Limit struct {
	mu    sync.Mutex
	bytes int64 // 0 until a fetch is throttled
}

// Send sends a request once, for no more bytes than the limit. It leaves the error code of the
// partition to the caller.
func (l *Limit) Send(ctx context.Context, leader *kgo.Broker, r Request) (*kmsg.FetchResponseTopicPartition, error) {
	r.MaxBytes = l.allow(r.MaxBytes)
	resp, err := r.message().RequestWith(ctx, leader)
	if err != nil {
		return nil, err
	}
	var got *kmsg.FetchResponseTopicPartition
	if len(resp.Topics) == 1 && len(resp.Topics[0].Partitions) == 1 {
		got = &resp.Topics[0].Partitions[0]
	}
	switch {
	case got != nil: // also with a pause, which other brokers than Apache Kafka may add to batches
		got.ErrorCode = cmp.Or(got.ErrorCode, resp.ErrorCode)
		l.passed(len(got.RecordBatches))
		return got, nil
	case resp.ErrorCode != 0:
		return nil, kerr.ErrorForCode(resp.ErrorCode)
	case resp.ThrottleMillis > 0:
		l.throttled(r.MaxBytes)
		return nil, ErrThrottled
	}
	return nil, errNoAnswer
}

func (l *Limit) allow(wanted int32) int32 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.bytes == 0 {
		return wanted
	}
	return int32(min(int64(wanted), l.bytes))
}

// throttled halves what the request has asked for, and not the limit. Otherwise the requests that
// were sent together would each halve it again.
func (l *Limit) throttled(asked int32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.bytes = max(int64(asked)/2, leastBytes)
}

// passed raises the limit to twice what has come, or one throttle would slow all later fetches. It
// goes by the response, because the nearly empty fetches of standbys prove nothing about the quota.
func (l *Limit) passed(bytes int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.bytes != 0 {
		l.bytes = max(l.bytes, 2*int64(bytes))
	}
}

// Limits has the Limit of each broker. The zero value is ready, and safe for concurrent use.
type Limits struct{ byBroker sync.Map }

// Of returns the Limit of a broker.
func (all *Limits) Of(broker int32) *Limit {
	l, _ := all.byBroker.LoadOrStore(broker, new(Limit))
	return l.(*Limit)
}
