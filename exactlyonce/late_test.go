package exactlyonce

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The coordinator handles an EndTxn that the driver has given up: before the new client has its
// epoch, or while the next transaction is open.
func TestEndTxnArrivesAfterItWasGivenUp(t *testing.T) {
	for name, test := range map[string]struct {
		initAt time.Duration // when InitProducerID is answered at the earliest
		want   Kind
	}{"first": {endLimit + 5*time.Second, Committed}, "last": {0, Aborted}} {
		for version, opts := range map[string][]kfake.Opt{"version 2": nil, "version 1": {oldVersions()}} {
			t.Run(name+", "+version, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					ctx := t.Context()
					b := newBenchOn(t, new(kfake.VirtualNetwork), append(opts, kfake.SleepOutOfOrder())...)
					c, cfg := newCounter(0), b.config()
					cfg.Timeout = 5 * time.Minute
					c.d = b.open(cfg, c)
					defer c.d.Close()
					c.take(ctx, "a")
					hold := func(key kmsg.Key, d time.Duration) {
						until := time.Now().Add(d)
						b.k.ControlKey(int16(key), func(kmsg.Request) (kmsg.Response, error, bool) {
							b.k.SleepControl(func() { <-time.After(time.Until(until)) })
							return nil, nil, false
						})
					}
					hold(kmsg.EndTxn, endLimit+4*time.Second)
					hold(kmsg.InitProducerID, test.initAt)
					out := c.d.Commit(ctx)
					if want(t, out, test.want); !out.Reopened {
						t.Fatalf("outcome %+v", out)
					}
					var before []string
					if test.want == Committed {
						before = []string{"a=1"}
					}
					c.take(ctx, "a")
					if err := c.d.Client().Flush(ctx); err != nil {
						t.Fatal(err)
					}
					<-time.After(endLimit) // the held EndTxn is handled
					wantValues(t, b.committed("out", 0), before...)
					want(t, c.d.Commit(ctx), Committed)
					wantValues(t, b.committed("out", 0), []string{"a=1", "a=2"}[:len(before)+1]...)
				})
			})
		}
	}
}
