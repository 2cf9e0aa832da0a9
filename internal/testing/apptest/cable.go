package apptest

import (
	"context"
	"errors"
	"net"
	"sync"
)

// Cable is the network of one instance.
type Cable struct {
	mu    sync.Mutex
	off   bool
	conns []net.Conn
}

var errUnplugged = errors.New("unplugged")

// Dialer opens a connection to a broker.
type Dialer = func(ctx context.Context, network, addr string) (net.Conn, error)

// dial is the Dialer of instances.
func (w *World) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := w.Net.DialContext(ctx, network, addr)
	if err == nil && w.WrapConn != nil {
		conn = w.WrapConn(conn)
	}
	return conn, err
}

func (c *Cable) through(dial Dialer) Dialer {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		c.mu.Lock()
		off := c.off
		c.mu.Unlock()
		if off {
			return nil, errUnplugged
		}
		conn, err := dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.off { // Unplug came during the dial, so nothing else would close this connection
			conn.Close()
			return nil, errUnplugged
		}
		c.conns = append(c.conns, conn)
		return conn, nil
	}
}

// Unplug breaks all connections and refuses new ones. To the brokers the instance is dead.
func (c *Cable) Unplug() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.off = true
	for _, conn := range c.conns {
		conn.Close()
	}
	c.conns = nil
}

// Plug lets the instance connect again.
func (c *Cable) Plug() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.off = false
}
