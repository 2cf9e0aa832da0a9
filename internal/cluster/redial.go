package cluster

import (
	"net"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const redialAfter = 20 * time.Millisecond

// redialPause is a hook that makes a producer wait after a failed connection.
//
// In franz-go 1.22.5, a client that needs a producer id connects again at once after an error that
// it does not know, such as that of a certificate or of a user's dialer.
type redialPause struct{ client atomic.Pointer[kgo.Client] }

func (p *redialPause) OnNewClient(client *kgo.Client) { p.client.Store(client) }

func (p *redialPause) OnBrokerConnect(_ kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	if client := p.client.Load(); err != nil && client != nil && client.BufferedProduceRecords() > 0 {
		select {
		case <-time.After(redialAfter):
		case <-client.Context().Done():
		}
	}
}
