package cluster

import (
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// throttleHook is called when a broker asks a client to pause because of a quota.
type throttleHook func(broker int32, pause time.Duration)

// OnBrokerThrottle implements kgo.HookBrokerThrottle.
func (h throttleHook) OnBrokerThrottle(broker kgo.BrokerMetadata, pause time.Duration, _ bool) {
	h(broker.NodeID, pause)
}

// restoreOptions returns the options of the client of Changelogs.
func (c *Cluster) restoreOptions() []kgo.Opt {
	opts := c.Options("restore")
	if c.RestoreThrottled != nil {
		opts = append(opts, kgo.WithHooks(throttleHook(c.RestoreThrottled)))
	}
	return opts
}
