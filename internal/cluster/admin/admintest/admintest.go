// Package admintest proves that a verb only reads.
package admintest

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var reads = []kmsg.Key{
	kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate, kmsg.GetTelemetrySubscriptions, kmsg.PushTelemetry,
	kmsg.Metadata, kmsg.DescribeCluster, kmsg.DescribeConfigs, kmsg.DescribeACLs, kmsg.DescribeLogDirs,
	kmsg.Fetch, kmsg.ListOffsets, kmsg.OffsetForLeaderEpoch,
	kmsg.FindCoordinator, kmsg.OffsetFetch, kmsg.ListGroups, kmsg.DescribeGroups, kmsg.ConsumerGroupDescribe,
	kmsg.DescribeProducers, kmsg.DescribeTransactions, kmsg.ListTransactions,
}

// IsRead reports whether requests of a kind change nothing.
func IsRead(key int16) bool { return slices.Contains(reads, kmsg.Key(key)) }

// ReadsOnly returns an option whose clients fail the test if they send a writing request.
func ReadsOnly(t testing.TB) kgo.Opt { return kgo.WithHooks(guard{t}) }

// ForbidWrites fails the test if the broker gets a writing request before stop is called.
func ForbidWrites(t testing.TB, broker *kfake.Cluster) (stop func()) {
	var isStopped atomic.Bool
	broker.Control(func(req kmsg.Request) (kmsg.Response, error, bool) {
		if !isStopped.Load() {
			guard{t}.check(req.Key())
		}
		return nil, nil, false
	})
	return func() { isStopped.Store(true) }
}

type guard struct{ t testing.TB }

func (g guard) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	g.check(key)
}

func (g guard) check(key int16) {
	if !IsRead(key) {
		g.t.Errorf("a request that writes was sent: %s", kmsg.NameForKey(key))
	}
}
