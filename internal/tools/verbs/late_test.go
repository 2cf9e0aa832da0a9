package verbs_test

import (
	"context"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
)

// through returns a binary whose connections are wrapped.
func (b binary) through(w *apptest.World, wrap func(net.Conn) net.Conn) binary {
	b.Config.Kafka = []kgo.Opt{kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		c, err := w.Net.DialContext(ctx, network, addr)
		return wrap(c), err
	})}
	return b
}

// lateConn keeps a produce request in the network, where it outlives its process.
type lateConn struct {
	net.Conn
	isKept atomic.Bool
	keep   func(deliver func())
}

func (c *lateConn) Write(request []byte) (int, error) {
	if kmsg.Key(request[5]) != kmsg.Produce {
		return c.Conn.Write(request)
	}
	kept := string(request)
	c.isKept.Store(true)
	c.keep(func() {
		defer c.Conn.Close()
		c.Conn.SetDeadline(time.Now().Add(time.Second))
		io.WriteString(c.Conn, kept)
		io.Copy(io.Discard, c.Conn)
	})
	return 0, net.ErrClosed
}

func (c *lateConn) Close() error {
	if c.isKept.Load() {
		return nil
	}
	return c.Conn.Close()
}

func TestPauseOrResumeThatLandsLateUndoesNothing(t *testing.T) {
	t.Parallel()
	for _, order := range []string{"resume pause", "resume resume pause", "pause resume", "pause pause resume"} {
		t.Run(order, func(t *testing.T) {
			inWritersWorld(t, func(w writersWorld) {
				shop, all := w.as("shop"), strings.Fields(order)
				staysPaused := all[0] == "resume"
				if shop.ok("pause", "--execute"); !staysPaused {
					shop.ok("resume", "--execute")
				}
				ctx, kill := context.WithCancel(w.T.Context())
				late := make(chan func(), 10)
				shop.through(w.World, func(c net.Conn) net.Conn {
					return &lateConn{Conn: c, keep: func(deliver func()) { late <- deliver; kill() }}
				}).call(ctx, all[0], "--execute")
				for _, verb := range all[1:] {
					shop.ok(verb, "--execute")
				}
				before := len(w.Read("shop-control-topic"))
				for len(late) > 0 {
					(<-late)()
				}
				w.step()
				records, isStored := w.Read("shop-control-topic"), false
				for _, r := range records { // what compaction leaves, and what release 598abfd follows
					if string(r.Key) == "pause/operator" {
						isStored = r.Value != nil
					}
				}
				if len(records) == before || isStored != staysPaused {
					t.Errorf("%d records have come late, and a pause is stored: %t", len(records)-before, isStored)
				}
				if staysPaused {
					w.sent(1)
					shop.ok("resume", "--execute").says("shop is resumed")
					w.Wait(3 * time.Second)
				}
				w.sent(1, 2)
			})
		})
	}
}

// heldAt runs a verb up to its first request of a kind. The result lets it go on to its end.
func (b binary) heldAt(w *apptest.World, key kmsg.Key, args ...string) func() outcome {
	reached, open, ended := make(chan struct{}, 1), make(chan struct{}), make(chan outcome)
	b = b.through(w, func(c net.Conn) net.Conn {
		return cutAt{c, func(k kmsg.Key) bool {
			if k == key {
				select {
				case reached <- struct{}{}:
				default:
				}
				<-open
			}
			return false
		}}
	})
	go func() { ended <- b.call(w.T.Context(), args...) }()
	<-reached
	return func() outcome {
		close(open)
		return <-ended
	}
}

func TestTwoPausesAtOnceBothHold(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		first := w.as("shop").heldAt(w.World, kmsg.Produce, "pause", "--execute")
		w.as("shop").ok("pause", "--execute")
		first().says("shop is paused")
		w.step()
		w.sent(1)
	})
}

func TestTwoStartsOfADualRunAtOnceGiveOne(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		shop, start := w.as("shop"), []string{"dualrun", "start", "v2", "--execute"}
		first := shop.heldAt(w.World, kmsg.JoinGroup, start...)
		w.step()
		second := shop.heldAt(w.World, kmsg.JoinGroup, start...) // with a later savepoint
		first().says("Start the new version")
		second().says("Another start", "Start the new version")
		w.run(dualrunName)
		w.step()
		shop.ok("dualrun", "compare", "v2", "--stream=out", "--execute")
	})
}
