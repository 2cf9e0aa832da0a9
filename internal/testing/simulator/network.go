//go:build scenarios

package simulator

import (
	"context"
	"io"
	"maps"
	"net"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
)

// network lies between the instances and the brokers. Faults happen here and not in a broker, so
// they are the same on every kind of broker.
type network struct {
	dial    apptest.Dialer
	latency time.Duration // of each response
	// keepAlive, unless it is nil, is called now and then while a member waits for its group.
	keepAlive func(group, member string)
	lastAsked sync.Map // the request, by member

	mu     sync.Mutex
	faults []*fault
	conns  map[*conn]bool
	gate   chan struct{}   // responses wait until it is closed; nil if they do not
	hits   map[string]bool // by the name of a fault: whether it has changed anything
	struck time.Time       // when a fault that waits for its request has last hit
}

func newNetwork(dial apptest.Dialer) *network {
	return &network{dial: dial, conns: make(map[*conn]bool), hits: make(map[string]bool)}
}

// fault is what happens to some connections or responses for a while.
type fault struct {
	name         string
	host, broker string     // empty means all
	keys         []kmsg.Key // nil means all
	until        time.Time
	times        int // how many responses it hits; 0 means all
	spares       int // how many responses pass before that

	isDown        bool   // connections break, and are refused
	dropsRequests bool   // they never reach the broker
	isLost        bool   // the broker does what was asked, and then the connection breaks
	then          func() // is called after a response was lost
	delay         time.Duration
	rewrite       func(kmsg.Response) (isChanged bool)
}

// errorTakes is the delay of a rewritten response. A client that asks again at once would stop
// virtual time.
const errorTakes = 100 * time.Millisecond

func (f *fault) reaches(c *conn) bool {
	return (f.host == "" || f.host == c.host) && (f.broker == "" || f.broker == c.broker) && time.Now().Before(f.until)
}

// add lets a fault last for d.
func (n *network) add(d time.Duration, f fault) {
	f.until = time.Now().Add(d)
	n.mu.Lock()
	n.faults = append(slices.DeleteFunc(n.faults, func(f *fault) bool { return time.Now().After(f.until) }), &f)
	var broken []*conn
	for c := range n.conns {
		if f.isDown && f.reaches(c) {
			broken = append(broken, c)
		}
	}
	n.mu.Unlock()
	n.note(&f, len(broken) > 0)
	for _, c := range broken {
		c.Close()
	}
}

func (n *network) note(f *fault, hasHit bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.hits[f.name] = n.hits[f.name] || hasHit
	if hasHit && f.times >= 0 { // it is negative if the fault hits all responses
		n.struck = time.Now()
	}
}

func (n *network) hasStruckSince(t time.Time) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.struck.After(t)
}

// heal ends all faults, and returns which have hit.
func (n *network) heal() (hits map[string]bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.faults = nil
	return maps.Clone(n.hits)
}

// hold keeps all responses back until release is called.
func (n *network) hold() (release func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	gate := make(chan struct{})
	n.gate = gate
	return func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.gate = nil
		close(gate)
	}
}

// dialer returns the Dialer of a process.
func (n *network) dialer(host string) apptest.Dialer {
	return func(ctx context.Context, kind, addr string) (net.Conn, error) {
		inner, err := n.dial(ctx, kind, addr)
		if err != nil {
			return nil, err
		}
		c := &conn{Conn: inner, net: n, host: host, broker: addr, closed: make(chan struct{})}
		n.mu.Lock()
		defer n.mu.Unlock()
		if slices.ContainsFunc(n.faults, func(f *fault) bool { return f.isDown && f.reaches(c) }) {
			inner.Close()
			return nil, &net.OpError{Op: "dial", Net: kind, Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
		}
		var out net.Conn
		c.in, out = net.Pipe()
		n.conns[c] = true
		go c.pump(out)
		return c, nil
	}
}

// conn is a connection of a client. Requests go straight to the broker. Responses come through
// pump and a pipe, so that the client's deadlines hold while one is delayed.
type conn struct {
	net.Conn
	in           net.Conn
	net          *network
	host, broker string
	closed       chan struct{}

	// The network's mutex guards these.
	asked    []request // not answered yet
	awaited  *request  // of an earlier connection, while awaitAnswer waits for it
	isClosed bool
}

type request struct {
	header
	sentAt time.Time
	// answered is nil unless the request waits for the other members of a group.
	answered chan struct{}
	// abandoned is nil if answered is. It is closed once no answer will come: see endWait.
	abandoned chan struct{}
}

func (c *conn) Read(b []byte) (int, error) {
	n, err := c.in.Read(b)
	return n, asNetwork(err)
}

// Write gets one whole request.
func (c *conn) Write(b []byte) (int, error) {
	q := request{header: headerOf(b)}
	if c.drops(q.key) {
		return len(b), nil
	}
	if q.key == kmsg.JoinGroup {
		c.awaitAnswer(b)
	}
	c.net.mu.Lock()
	isClosed := c.isClosed
	if !isClosed {
		q.sentAt = time.Now()
		if (q.key == kmsg.JoinGroup || q.key == kmsg.SyncGroup) && c.net.keepAlive != nil {
			q.answered, q.abandoned = make(chan struct{}), make(chan struct{})
			go c.net.attend(q, slices.Clone(b))
		}
		c.asked = append(c.asked, q)
	}
	c.net.mu.Unlock()
	if isClosed {
		return 0, net.ErrClosed
	}
	n, err := c.Conn.Write(b)
	return n, asNetwork(err)
}

// joiningFor returns how long a host has waited for the response to a JoinGroup, or 0.
func (n *network) joiningFor(host string) (longest time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	note := func(c *conn, q request) {
		if c.host == host && q.key == kmsg.JoinGroup {
			longest = max(longest, time.Since(q.sentAt))
		}
	}
	for c := range n.conns {
		for _, q := range c.asked {
			note(c, q)
		}
		// A stall can outlast the client's timeout. Its next JoinGroup is then not sent yet.
		if c.awaited != nil {
			note(c, *c.awaited)
		}
	}
	return longest
}

// drops reports whether a request is lost on its way to the broker.
func (c *conn) drops(key kmsg.Key) bool {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	for _, f := range c.net.faults {
		if f.dropsRequests && !c.isClosed && f.reaches(c) && slices.Contains(f.keys, key) {
			c.net.hits[f.name] = true
			return true
		}
	}
	return false
}

// attend keeps the member alive that has sent a request, until the request is answered. kfake never
// answers one if the member asks again, so only the last one counts.
func (n *network) attend(q request, frame []byte) {
	group, member := memberOf(frame)
	n.lastAsked.Store(member, q)
	for pause := ms; sleep(q.answered, pause); pause = 2 * time.Second { // its session may be about to end
		if last, _ := n.lastAsked.Load(member); last != q {
			return
		}
		n.keepAlive(group, member)
	}
}

// awaitAnswer delays a JoinGroup until kfake has answered what the member has asked on an earlier
// connection. kfake can miscount the members that have joined, and each JoinGroup restarts its
// rebalance timeout. So the group might never form.
func (c *conn) awaitAnswer(frame []byte) {
	_, member := memberOf(frame)
	if last, ok := c.net.lastAsked.Load(member); ok && member != "" {
		limit := time.NewTimer(2 * time.Minute) // a member that has left gets no answer
		defer limit.Stop()
		earlier := last.(request)
		c.setAwaited(&earlier)
		defer c.setAwaited(nil)
		select {
		case <-earlier.answered:
		case <-earlier.abandoned:
		case <-c.closed:
		case <-limit.C:
		}
		c.SetWriteDeadline(time.Time{})
	}
}

func (c *conn) setAwaited(q *request) {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	c.awaited = q
}

func memberOf(frame []byte) (group, member string) {
	switch body, _, _ := decodeRequest(frame); body := body.(type) {
	case *kmsg.JoinGroupRequest:
		return body.Group, body.MemberID
	case *kmsg.SyncGroupRequest:
		return body.Group, body.MemberID
	}
	return "", ""
}

// asNetwork turns the error of a pipe into that of a socket.
func asNetwork(err error) error {
	if err == io.ErrClosedPipe {
		return net.ErrClosed
	}
	return err
}

func (c *conn) SetReadDeadline(t time.Time) error { return c.in.SetReadDeadline(t) }

func (c *conn) SetDeadline(t time.Time) error {
	c.SetWriteDeadline(t)
	return c.SetReadDeadline(t)
}

// Close leaves the broker's side open while the group has not answered: kfake never ends the
// session of a member whose response it cannot send.
func (c *conn) Close() error {
	c.net.mu.Lock()
	wasClosed := c.isClosed
	c.isClosed = true
	delete(c.net.conns, c)
	isJoining := slices.ContainsFunc(c.asked, func(q request) bool { return q.answered != nil })
	c.net.mu.Unlock()
	if !wasClosed {
		close(c.closed)
		c.in.Close()
	}
	if !isJoining {
		c.Conn.Close()
	}
	return nil
}

// pump passes responses on until either side closes.
func (c *conn) pump(out net.Conn) {
	defer func() {
		c.Close()
		c.Conn.Close()
		for len(c.asked) > 0 { // nothing is added any more
			c.answered()
		}
	}()
	var frame []byte
	for {
		var err error
		if frame, err = readFrame(c.Conn, frame); err != nil {
			return
		}
		q, faults, gate := c.answered()
		delay := c.net.latency
		for _, f := range faults {
			if c.net.note(f, f.isLost || f.delay > 0); f.isLost {
				if f.then != nil {
					f.then()
				}
				return
			}
			delay += f.delay
			if f.rewrite == nil {
				continue
			}
			if resp, head, err := q.decodeResponse(frame); err == nil && f.rewrite(resp) {
				frame, delay = encode(head, resp), max(delay, errorTakes)
				c.net.note(f, true)
			}
		}
		if gate != nil {
			<-gate
		}
		if !sleep(c.closed, delay) {
			return
		}
		if _, err := out.Write(frame); err != nil {
			return
		}
	}
}

// answered returns the request to which a response has come, and what befalls the response.
func (c *conn) answered() (q request, faults []*fault, gate chan struct{}) {
	n := c.net
	n.mu.Lock()
	defer n.mu.Unlock()
	if q, c.asked = c.asked[0], c.asked[1:]; q.answered != nil {
		close(q.answered)
	}
	return q, n.befall(func(f *fault) bool {
		return !c.isClosed && f.reaches(c) && (f.keys == nil || slices.Contains(f.keys, q.key))
	}), n.gate
}

// befall returns the faults that hit a response, of those that concern it. The mutex must be held.
func (n *network) befall(concerns func(*fault) bool) (faults []*fault) {
	for _, f := range n.faults {
		if !concerns(f) {
			continue
		}
		if f.spares--; f.spares >= 0 {
			continue
		}
		faults = append(faults, f)
		if f.times--; f.times == 0 {
			f.until = time.Time{}
		}
	}
	return faults
}

// carry lets a command exchange a request and its answer with an instance. Only the command's own
// faults reach that. It reports whether the answer has come.
func (n *network) carry(host string, exchange func()) bool {
	own := func(is func(*fault) bool) []*fault {
		n.mu.Lock()
		defer n.mu.Unlock()
		return n.befall(func(f *fault) bool { return f.host == host && time.Now().Before(f.until) && is(f) })
	}
	if len(own(func(f *fault) bool { return f.isDown })) > 0 {
		return false
	}
	exchange()
	lost := own(func(f *fault) bool { return f.then != nil })
	for _, f := range lost {
		n.note(f, true)
		f.then()
	}
	return len(lost) == 0
}

// sleep waits for d, and reports whether done has stayed open.
func sleep(done <-chan struct{}, d time.Duration) bool {
	if d > 0 {
		timer := time.NewTimer(d)
		defer timer.Stop()
		select {
		case <-timer.C:
		case <-done:
		}
	}
	select {
	case <-done:
		return false
	default:
		return true
	}
}
