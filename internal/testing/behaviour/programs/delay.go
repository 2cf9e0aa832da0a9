//go:build scenarios

package programs

import (
	"context"
	"math/rand/v2"
	"net"
	"slices"
	"time"
)

// dial opens a connection whose requests take a random time. Without that, a release would win each
// of its races in the same way in every run, and any other outcome would look like a break.
func (r *run) dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := r.network.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	longest := [...]time.Duration{100 * time.Microsecond, 10 * time.Millisecond, 2 * time.Millisecond}[r.attempt%3]
	if r.MeasuresDelays() {
		// Delays are compared with those of the slowest run of the release. One on a slower network
		// would excuse a worker that sleeps.
		longest = time.Millisecond
	}
	c := &slowConn{Conn: conn, longest: longest, requests: make(chan request, mostInFlight)}
	go c.deliver()
	return c, nil
}

// mostInFlight is more requests than a client sends on a connection without a response.
const mostInFlight = 1024

// slowConn delays requests on their way. Write must not wait: the client may hold a mutex until it
// returns, and virtual time stops while another goroutine waits for that.
type slowConn struct {
	net.Conn
	longest  time.Duration
	requests chan request
}

type request struct {
	bytes   []byte
	arrives time.Time
}

func (c *slowConn) Write(b []byte) (int, error) {
	c.requests <- request{slices.Clone(b), time.Now().Add(rand.N(c.longest))}
	return len(b), nil
}

// SetWriteDeadline does nothing, or the deadline of one request could end another.
func (c *slowConn) SetWriteDeadline(time.Time) error { return nil }

func (c *slowConn) deliver() {
	defer c.Close() // the client's next read fails
	for r := range c.requests {
		time.Sleep(time.Until(r.arrives))
		_, err := c.Conn.Write(r.bytes)
		if err != nil {
			return
		}
	}
}
