package proxy

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"math/bits"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	sizeBytes    = 4   // of the length that precedes a message
	maxFrameBits = 27  // 128 MiB, which is more than a broker accepts by default
	maxInFlight  = 256 // frames in each direction of a connection
)

// frame is a request or a response, with its length.
type frame struct {
	bytes []byte
	due   time.Time
}

// freeFrames has at index i the frames with a capacity of 1<<i.
var freeFrames [maxFrameBits + 1]sync.Pool

func readFrame(r *bufio.Reader) (*frame, error) {
	prefix, err := r.Peek(sizeBytes)
	if err != nil {
		return nil, err
	}
	size := sizeBytes + uint64(binary.BigEndian.Uint32(prefix))
	if bits.Len64(size) > maxFrameBits {
		return nil, fmt.Errorf("a message of %d bytes is too large", size)
	}
	return readBytes(r, int(size))
}

func readBytes(r *bufio.Reader, size int) (*frame, error) {
	class := bits.Len(uint(size))
	f, ok := freeFrames[class].Get().(*frame)
	if !ok {
		f = &frame{bytes: make([]byte, 1<<class)}
	}
	f.bytes = f.bytes[:size]
	_, err := io.ReadFull(r, f.bytes)
	return f, err
}

func (f *frame) free() { freeFrames[bits.Len(uint(len(f.bytes)))].Put(f) }

// sleeper lets one goroutine wait.
type sleeper struct {
	sleep func(time.Duration)
	close func()
}

func newPlainSleeper() sleeper { return sleeper{time.Sleep, func() {}} }

// relay passes on each message at the time that schedule returns. When from ends, the messages in
// flight still arrive. Then it closes both connections.
func relay(from, to net.Conn, s sleeper, read func(*bufio.Reader) (*frame, error), schedule func([]byte) time.Time) {
	defer s.close()
	inFlight := make(chan *frame, maxInFlight)
	go func() {
		defer close(inFlight)
		r := bufio.NewReader(from)
		for {
			f, err := read(r)
			if err != nil {
				return
			}
			f.due = schedule(f.bytes)
			inFlight <- f
		}
	}()
	for f := range inFlight {
		s.sleep(time.Until(f.due))
		_, err := to.Write(f.bytes)
		f.free()
		if err != nil {
			break
		}
	}
	from.Close()
	to.Close()
	for range inFlight { // the reader may be blocked on a full channel
	}
}

// connection schedules the messages between one client and one broker.
type connection struct {
	proxy       *Proxy
	established time.Time // the end of the TCP handshake
	busyUntil   time.Time // when the broker gets the latest request
	metadata    sync.Map  // the version of each Metadata request in flight, by correlation id
}

// serve returns when either side, or the proxy, has closed.
func (p *Proxy) serve(client, broker net.Conn, newSleeper func() sleeper) {
	stop := context.AfterFunc(p.ctx, func() {
		client.Close()
		broker.Close()
	})
	defer stop()
	c := &connection{proxy: p, established: time.Now().Add(p.link.Load().RoundTrip)}
	var responses sync.WaitGroup
	responses.Go(func() { relay(broker, client, newSleeper(), readFrame, c.scheduleResponse) })
	relay(client, broker, newSleeper(), readFrame, c.scheduleRequest)
	responses.Wait()
}

func (c *connection) scheduleRequest(message []byte) time.Time {
	link := c.proxy.link.Load()
	arrival := later(time.Now(), c.established).Add(link.RoundTrip / 2)
	c.busyUntil = later(c.busyUntil, arrival)

	r := kbin.Reader{Src: message[sizeBytes:]}
	key, version, correlation := r.Int16(), r.Int16(), r.Int32()
	r.UnsafeNullableString() // the client id
	request := kmsg.RequestForKey(key)
	if request == nil || !r.Ok() {
		return c.busyUntil // the broker decides what to do with it
	}
	c.proxy.requests[key].Add(1)
	if kmsg.Key(key) == kmsg.Metadata {
		c.metadata.Store(correlation, version)
	}
	if decode(request, version, &r) {
		c.busyUntil = c.proxy.writes.finish(request, c.busyUntil, link.Write)
	}
	return c.busyUntil
}

func (c *connection) scheduleResponse(message []byte) time.Time {
	due := time.Now().Add(c.proxy.link.Load().RoundTrip / 2)
	r := kbin.Reader{Src: message[sizeBytes:]}
	version, isMetadata := c.metadata.LoadAndDelete(r.Int32())
	if !isMetadata {
		return due
	}
	response := kmsg.NewPtrMetadataResponse()
	if decode(response, version.(int16), &r) {
		c.proxy.writes.learnTopics(response)
	}
	return due
}

// body is a kmsg.Request or a kmsg.Response.
type body interface {
	SetVersion(int16)
	IsFlexible() bool
	ReadFrom([]byte) error
}

// decode reads the tags of a header and the body behind them. It does not copy record batches.
func decode(into body, version int16, r *kbin.Reader) bool {
	into.SetVersion(version)
	if into.IsFlexible() {
		kmsg.SkipTags(r)
	}
	return into.ReadFrom(r.Src) == nil
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
