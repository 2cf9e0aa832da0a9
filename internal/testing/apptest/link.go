package apptest

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Link puts the brokers at a distance: set World.WrapConn to its Wrap. Requests are pipelined, and
// bandwidth is unlimited. Like a real broker, it serves one request of a connection at a time.
// Connecting takes no time.
type Link struct {
	RoundTrip time.Duration
	// Write is added to each request that writes a log. It imitates replication.
	Write time.Duration
	// Serve is added to every request.
	Serve time.Duration
	// Quota, if it is set, limits the bytes that all clients of the link produce.
	Quota *Quota
	// FetchQuota, if it is set, limits the bytes that they fetch.
	FetchQuota *Quota
	// More is added to the requests of some kinds.
	More map[kmsg.Key]time.Duration
	// Sent, if it is set, is called when a client sends a request. Calls are concurrent.
	Sent func(clientID string, key kmsg.Key)
}

// packet is a request or a response in flight.
type packet struct {
	frame   []byte
	arrives time.Time
}

// maxInFlight is more than any client sends on a connection without waiting for a response.
const maxInFlight = 1024

// Wrap returns the client's end of a delayed connection to a broker. When either end closes,
// whatever is in flight is lost.
func (l Link) Wrap(broker net.Conn) net.Conn {
	client, near := net.Pipe()
	open, hangUp := context.WithCancel(context.Background())
	context.AfterFunc(open, func() {
		near.Close()
		broker.Close()
	})
	requests, responses := make(chan packet, maxInFlight), make(chan packet, maxInFlight)
	go func() {
		defer hangUp()
		defer close(requests)
		l.accept(near, requests)
	}()
	go func() {
		defer hangUp()
		defer close(responses)
		l.serve(open, broker, requests, responses)
	}()
	go func() {
		for p := range responses {
			if waitUntil(open, p.arrives) {
				near.Write(p.frame) // accept notices a closed connection
			}
		}
	}()
	return client
}

func (l Link) accept(client net.Conn, requests chan<- packet) {
	for {
		frame, err := nextFrame(client)
		if err != nil {
			return
		}
		if l.Sent != nil {
			l.Sent(requestHeader(frame))
		}
		requests <- packet{frame, time.Now().Add(l.RoundTrip / 2)}
	}
}

func (l Link) serve(open context.Context, broker net.Conn, requests <-chan packet, responses chan<- packet) {
	for p := range requests {
		_, key := requestHeader(p.frame)
		if !waitUntil(open, p.arrives) || !waitUntil(open, time.Now().Add(l.serviceTime(key))) {
			return
		}
		_, err := broker.Write(p.frame)
		if err != nil {
			return
		}
		frame, err := nextFrame(broker)
		if err != nil {
			return
		}
		var muted time.Duration
		if l.Quota != nil && key == kmsg.Produce {
			muted = l.Quota.throttle(p.frame, frame)
		}
		if l.FetchQuota != nil && key == kmsg.Fetch {
			frame, muted = l.FetchQuota.throttleFetch(p.frame, frame)
		}
		responses <- packet{frame, time.Now().Add(l.RoundTrip / 2)}
		if muted > 0 && !waitUntil(open, time.Now().Add(muted)) {
			return
		}
	}
}

func (l Link) serviceTime(key kmsg.Key) time.Duration {
	switch key {
	case kmsg.Produce, kmsg.InitProducerID, kmsg.AddPartitionsToTxn, kmsg.AddOffsetsToTxn,
		kmsg.TxnOffsetCommit, kmsg.OffsetCommit, kmsg.EndTxn:
		return l.Serve + l.More[key] + l.Write
	}
	return l.Serve + l.More[key]
}

// waitUntil reports whether the connection is still open at a time.
func waitUntil(open context.Context, at time.Time) bool {
	select {
	case <-time.After(time.Until(at)):
		return true
	case <-open.Done():
		return false
	}
}

// nextFrame reads a request or a response, including its size.
func nextFrame(r io.Reader) ([]byte, error) {
	frame := make([]byte, 4)
	_, err := io.ReadFull(r, frame)
	if err != nil {
		return nil, err
	}
	frame = append(frame, make([]byte, binary.BigEndian.Uint32(frame))...)
	_, err = io.ReadFull(r, frame[4:])
	return frame, err
}

// requestHeader decodes the start of a request: size, key, version, correlation ID and client ID.
func requestHeader(frame []byte) (clientID string, key kmsg.Key) {
	length := max(0, int16(binary.BigEndian.Uint16(frame[12:])))
	return string(frame[14:][:length]), kmsg.Key(binary.BigEndian.Uint16(frame[4:]))
}
