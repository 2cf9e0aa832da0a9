package cluster

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// contact is a hook of all clients. It notes whether any of them has had a response.
type contact struct{ hasResponse, isLost atomic.Bool }

// IsCutOff reports whether WatchBrokers has its notice up.
func (c *Cluster) IsCutOff() bool { return c.contact.isLost.Load() }

// OnBrokerRead implements kgo.HookBrokerRead.
func (c *contact) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, err error) {
	switch kmsg.Key(key) {
	case kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate: // the broker may still refuse the client
	default:
		if err == nil {
			c.hasResponse.Store(true)
		}
	}
}

// WatchBrokers keeps a notice up while no broker answers, until the context ends. The clients only
// try again, so an idle application would look healthy.
func (c *Cluster) WatchBrokers(ctx context.Context) {
	tick := time.NewTicker(lookEvery)
	defer tick.Stop()
	silent := 0 // ticks are counted, so that a pause of this process is no outage
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		var err error
		if !c.contact.hasResponse.Swap(false) { // perhaps no client has sent a request
			within, cancel := context.WithTimeout(ctx, lookEvery)
			err = c.Client.Ping(within)
			cancel()
		}
		if err == nil {
			if silent >= lookUps {
				c.Notice(notice.End("brokers"))
			}
			silent = 0
		} else if silent++; silent >= lookUps {
			c.Notice(notice.Notice{Kind: notice.Brokers, Subject: "brokers",
				Problem: fmt.Sprintf("no broker answers: %v", err),
				Remedy:  "check the brokers, the network to them, and the credentials for TLS and SASL; kolk keeps trying"})
		}
		c.contact.isLost.Store(silent >= lookUps)
	}
}
