package proxy

import (
	"bufio"
	"context"
	"net"
	"sync"
	"time"
)

// ListenPlain is Listen for a server of another protocol, such as a database. Its bytes only travel
// for half of Link.RoundTrip each way.
func (p *Proxy) ListenPlain(server string) (string, error) { return p.listen(server, p.servePlain) }

func (p *Proxy) servePlain(client, server net.Conn) {
	stop := context.AfterFunc(p.ctx, func() {
		client.Close()
		server.Close()
	})
	defer stop()
	arrival := func([]byte) time.Time { return time.Now().Add(p.link.Load().RoundTrip / 2) }
	var responses sync.WaitGroup
	responses.Go(func() { relay(server, client, newPreciseSleeper(), readAvailable, arrival) })
	relay(client, server, newPreciseSleeper(), readAvailable, arrival)
	responses.Wait()
}

func readAvailable(r *bufio.Reader) (*frame, error) {
	if _, err := r.Peek(1); err != nil {
		return nil, err
	}
	return readBytes(r, r.Buffered())
}
