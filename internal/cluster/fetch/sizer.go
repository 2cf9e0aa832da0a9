package fetch

import (
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// emptyResponse is more bytes than a response without partitions has, and fewer than one with a
// batch.
const emptyResponse = 64

// Sizer applies a [Limit] to the fetches of a client's own consumer. Give it to the client as a
// hook, and then call Resize. The zero value is ready, and safe for concurrent use.
//
// A client has one size for all brokers, so they share the Limit. A broker without a quota raises
// it only for as long as that broker has a backlog.
type Sizer struct {
	limit Limit

	mu        sync.Mutex
	client    *kgo.Client
	all, each int32          // as Resize has got them
	wasEmpty  map[int32]bool // by broker: its last response was a fetch without partitions
}

// Resize sets the size of a fetch, in all and for each partition, as far as a quota allows. It
// returns the size that partitions get now.
func (s *Sizer) Resize(client *kgo.Client, all, each int32) int32 {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.client, s.all, s.each = client, all, each
	return s.apply()
}

func (s *Sizer) apply() (each int32) {
	if s.client == nil {
		return 0
	}
	all := s.limit.allow(s.all)
	each = min(s.each, all) // some brokers refuse a larger one
	s.client.UpdateFetchMaxBytes(all, each)
	return each
}

// OnBrokerE2E implements kgo.HookBrokerE2E.
func (s *Sizer) OnBrokerE2E(broker kgo.BrokerMetadata, key int16, e kgo.BrokerE2E) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.wasEmpty == nil {
		s.wasEmpty = make(map[int32]bool)
	}
	isFetch := kmsg.Key(key) == kmsg.Fetch
	s.wasEmpty[broker.NodeID] = isFetch && e.BytesRead < emptyResponse
	if isFetch {
		s.limit.passed(e.BytesRead)
		s.apply()
	}
}

// OnBrokerThrottle implements kgo.HookBrokerThrottle. The client has just reported the response.
//
// The size must change here: a poll does not return for an empty response, and the client builds
// the next request before it waits out the pause.
func (s *Sizer) OnBrokerThrottle(broker kgo.BrokerMetadata, _ time.Duration, _ bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.client != nil && s.wasEmpty[broker.NodeID] {
		s.limit.throttled(s.limit.allow(s.all))
		s.apply()
	}
}
