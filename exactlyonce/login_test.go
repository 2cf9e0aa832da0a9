package exactlyonce

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"
)

// logins makes the broker of a bench accept every login, except during a refusal.
type logins struct {
	mu    sync.Mutex
	conns []net.Conn
	code  int16
	until time.Time
}

// openWithLogin returns a counter whose client logs in with SASL.
func openWithLogin(b *bench) (*counter, *logins) {
	l := new(logins)
	b.k.ControlKey(int16(kmsg.SASLHandshake), func(req kmsg.Request) (kmsg.Response, error, bool) {
		b.k.KeepControl()
		return req.ResponseKind(), nil, true
	})
	b.k.ControlKey(int16(kmsg.SASLAuthenticate), func(req kmsg.Request) (kmsg.Response, error, bool) {
		b.k.KeepControl()
		l.mu.Lock()
		defer l.mu.Unlock()
		resp := req.ResponseKind().(*kmsg.SASLAuthenticateResponse)
		if time.Now().Before(l.until) {
			resp.ErrorCode = l.code
		}
		return resp, nil, true
	})
	cfg := b.config()
	cfg.Client = append(cfg.Client, kgo.SASL(plain.Auth{User: "app", Pass: "secret"}.AsMechanism()),
		kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := b.dial(ctx, network, addr)
			if err == nil {
				l.mu.Lock()
				defer l.mu.Unlock()
				l.conns = append(l.conns, conn)
			}
			return conn, err
		}))
	c := newCounter(0)
	c.d = b.open(cfg, c)
	return c, l
}

// refuse closes the client's connections, and refuses new logins for a while.
func (l *logins) refuse(code *kerr.Error, d time.Duration) {
	synctest.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.code, l.until = code.Code, time.Now().Add(d)
	for _, conn := range l.conns {
		conn.Close()
	}
}

// The client fails its first records for a topic as soon as it may not ask for the metadata. The
// new client that follows is refused too.
func TestLoginThatIsRefusedForAMomentIsSurvived(t *testing.T) {
	for name, opts := range map[string][]kfake.Opt{"version 2": nil, "version 1": {oldVersions()}} {
		for _, code := range []*kerr.Error{
			kerr.SaslAuthenticationFailed, kerr.UnsupportedSaslMechanism, kerr.IllegalSaslState,
		} {
			t.Run(name+"/"+code.Message, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					b := newBenchOn(t, new(kfake.VirtualNetwork), opts...)
					c, l := openWithLogin(b)
					l.refuse(code, 2*time.Second)
					c.take(t.Context(), "a")
					want(t, c.d.Commit(t.Context()), Aborted)
					c.take(t.Context(), "a")
					want(t, c.d.Commit(t.Context()), Committed)
					if got := values(b.committed("out", 0)); !slices.Equal(got, []string{"a=1"}) {
						t.Errorf("committed %v", got)
					}
				})
			})
		}
	}
}

func TestLoginThatStaysRefusedIsFatalAfterTheTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBenchOn(t, new(kfake.VirtualNetwork))
		c, l := openWithLogin(b)
		l.refuse(kerr.SaslAuthenticationFailed, time.Hour)
		began := time.Now()
		c.take(t.Context(), "a")
		out := c.d.Commit(t.Context())
		want(t, out, Fatal)
		took := time.Since(began).Truncate(time.Second)
		if !errors.Is(out.Err, kerr.SaslAuthenticationFailed) || took != b.config().Timeout {
			t.Errorf("after %v: %v", took, out.Err)
		}
	})
}
