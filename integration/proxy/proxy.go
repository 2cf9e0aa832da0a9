// Package proxy delays and counts the requests between Kafka clients and brokers on loopback. The
// brokers must advertise it: see Config.Proxy in package kafka.
//
// # The model
//
// Each request and each response travels for half of Link.RoundTrip, and a new connection costs one
// round trip. Many requests can be in flight on a connection. Bandwidth is unlimited.
//
// Link.Write stands for replication, or for object storage. A request that writes a log is held for
// that long before the broker gets it, so readers see the write later too. As on a broker, the
// requests of one connection wait for each other. These requests cost one write:
//
//   - Produce, whatever its size and its number of partitions
//   - OffsetCommit, TxnOffsetCommit, EndTxn, SyncGroup, and InitProducerID with a transactional id
//   - changes of topics and configurations, and deletions of groups and offsets
//
// Adding partitions or a group to a transaction costs one further write. The first request that
// names them pays: AddPartitionsToTxn, AddOffsetsToTxn, Produce or TxnOffsetCommit. Later requests
// only wait until that write is done. So a client that adds partitions explicitly pays as much as
// one that leaves it to the broker. The additions to one transaction are written one at a time.
//
// Traffic between brokers does not pass the proxy. So transaction markers, and a leader's round trip
// to the transaction coordinator, are as fast as on loopback. A request that the broker refuses is
// charged like any other. While a broker is down, the proxy accepts connections and closes them, as
// a TCP load balancer does.
package proxy

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Proxy serves all brokers of a cluster. Its methods may be called from several goroutines.
type Proxy struct {
	link     atomic.Pointer[Link]
	requests [kmsg.MaxKey + 1]atomic.Int64
	writes   *writes

	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	running sync.WaitGroup
}

// New returns a proxy without brokers.
func New(link Link) *Proxy {
	p := &Proxy{writes: newWrites()}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	p.SetLink(link)
	return p
}

// SetLink changes the delays, also for open connections.
func (p *Proxy) SetLink(link Link) { p.link.Store(&link) }

// Requests returns how many requests of a kind have arrived.
func (p *Proxy) Requests(key kmsg.Key) int64 { return p.requests[key].Load() }

// Listen returns a new address on loopback that leads to a broker, which need not run yet.
func (p *Proxy) Listen(broker string) (string, error) {
	return p.listen(broker, func(client, broker net.Conn) { p.serve(client, broker, newPreciseSleeper) })
}

func (p *Proxy) listen(server string, serve func(client, server net.Conn)) (string, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", fmt.Errorf("start the proxy of %s: %w", server, err)
	}
	p.running.Go(func() {
		<-p.ctx.Done()
		listener.Close()
	})
	p.running.Go(func() {
		defer listener.Close() // after an error, clients should fail rather than hang
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			p.running.Go(func() { p.connect(client, server, serve) })
		}
	})
	return listener.Addr().String(), nil
}

func (p *Proxy) connect(client net.Conn, addr string, serve func(client, server net.Conn)) {
	server, err := new(net.Dialer).DialContext(p.ctx, "tcp", addr)
	if err != nil {
		client.Close()
		return
	}
	serve(client, server)
}

// Close closes all listeners and connections.
func (p *Proxy) Close() {
	p.cancel()
	p.running.Wait()
}
