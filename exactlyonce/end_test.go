package exactlyonce

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Only EndTxn fails, and it does so for good. The cycle must end, and its error must say why.
func TestEndTxnIsBounded(t *testing.T) {
	for name, cause := range map[string]error{"cut": io.EOF,
		"loading": kerr.CoordinatorLoadInProgress, "busy": kerr.ConcurrentTransactions} {
		for version, opts := range map[string][]kfake.Opt{"version 2": nil, "version 1": {oldVersions()}} {
			t.Run(name+", "+version, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					b, c := newBenchOn(t, new(kfake.VirtualNetwork), opts...), newCounter(0)
					cfg := b.config()
					cfg.Timeout = 5 * time.Minute
					cfg.Client = append(cfg.Client, kgo.RequestRetries(20), kgo.AlwaysRetryEOF()) // or a cut is not repeated
					c.d = b.open(cfg, c)
					if code, ok := cause.(*kerr.Error); ok {
						b.k.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.EndTxn}, Err: code, Count: -1})
					} else {
						b.k.ControlKey(int16(kmsg.EndTxn), func(kmsg.Request) (kmsg.Response, error, bool) {
							b.k.KeepControl()
							return nil, errors.New("cut"), true
						})
					}
					// A cycle without a limit ends as Abandoned.
					ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
					defer cancel()
					c.take(ctx, "a")
					out := c.d.Commit(ctx)
					want(t, out, Aborted)
					if !errors.Is(out.Err, cause) || !out.Reopened || out.Total > endLimit+time.Second {
						t.Errorf("commit: %+v", out)
					}
					c.take(ctx, "a")
					if err := c.d.Client().Flush(ctx); err != nil {
						t.Fatal(err)
					}
					out = c.d.Abort(ctx)
					want(t, out, Aborted)
					if !out.Reopened || out.Total > endLimit+time.Second {
						t.Errorf("abort: %+v", out)
					}
					wantValues(t, b.committed("out", 0))
				})
			})
		}
	}
}

// A stop gives a slow coordinator time to answer. It does not wait for a network that is down.
func TestStopDuringEndTxn(t *testing.T) {
	for name, test := range map[string]struct {
		answerAfter time.Duration // zero: the network is down
		want        Kind
		within      time.Duration // after the stop
	}{
		"down":   {0, Abandoned, 0},
		"slow":   {3 * time.Second, Committed, 2 * time.Second},
		"silent": {time.Minute, Abandoned, stopGrace + time.Second}, // the client takes a second to close
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b, c := newBenchOn(t, new(kfake.VirtualNetwork)), newCounter(0)
				c.d = b.open(b.config(), c)
				c.take(t.Context(), "a")
				if test.answerAfter == 0 {
					b.cut.arm(kmsg.EndTxn, false, nil)
				} else {
					b.k.ControlKey(int16(kmsg.EndTxn), func(kmsg.Request) (kmsg.Response, error, bool) {
						b.k.SleepControl(func() { <-time.After(test.answerAfter) })
						return nil, nil, false
					})
				}
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				out := c.d.Commit(ctx)
				want(t, out, test.want)
				if took := out.Total - time.Second; took > test.within+100*time.Millisecond {
					t.Errorf("the commit took %v after the stop", took)
				}
				<-time.After(test.answerAfter) // the control of the fake broker ends
			})
		})
	}
}

// After a failed EndTxn the client refuses to abort and to begin, so the machine must not ask it to.
func TestFailedEndTxnLeadsToANewClient(t *testing.T) {
	for req, act := range map[request]actionKind{reqEndCommit: actEndCommit, reqEndAbort: actEndAbort} {
		errs := []error{io.EOF, errStopped, context.DeadlineExceeded, kgo.ErrClientClosed}
		for code := int16(-1); code < 140; code++ {
			if err := kerr.ErrorForCode(code); err != nil {
				errs = append(errs, err)
			}
		}
		for _, err := range errs {
			for _, hasVersion2 := range []bool{false, true} {
				m := machine{timeout: time.Minute, hasVersion2: hasVersion2, current: act,
					txn: transaction{state: txnOpen, acked: 1}, out: Outcome{Kind: Aborted}}
				if next := m.step(failed(req, err)); next.kind != actReopen {
					t.Errorf("%v fails with %v, and %v follows", req, err, next.kind)
				}
			}
		}
	}
}
