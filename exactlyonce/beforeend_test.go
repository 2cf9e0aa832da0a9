package exactlyonce

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestBeforeEnd(t *testing.T) {
	for _, versions := range [][]kfake.Opt{nil, {oldVersions()}} {
		synctest.Test(t, func(t *testing.T) {
			b := newBenchOn(t, new(kfake.VirtualNetwork), versions...)
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			c, cfg, calls := newCounter(0), b.config(), 0
			cfg.BeforeEnd = func(context.Context) {
				calls++
				if calls == 2 {
					stop()
				}
			}
			c.d = b.open(cfg, c)
			defer c.d.Close()

			b.k.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.TxnOffsetCommit}, Err: kerr.ConcurrentTransactions, Count: 2})
			c.take(ctx, "a")
			want(t, c.d.Commit(ctx), Committed)
			c.skip()
			want(t, c.d.Commit(ctx), Committed)
			if calls != 1 {
				t.Fatalf("%d calls for a transaction with retries and a commit without a transaction, want 1", calls)
			}

			c.take(ctx, "a")
			if c.d.Commit(ctx).Kind == Committed {
				t.Error("committed although BeforeEnd was interrupted")
			}
			wantValues(t, b.committed("log", 0), "a=1")
		})
	}
}
