package exactlyonce

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A participant that goes on must be where the group's offsets are.
func TestUnansweredOffsetCommitIsNoAbort(t *testing.T) {
	for name, test := range map[string]struct {
		arrives bool
		then    *kerr.Error // the answer to repetitions
		want    Kind
	}{
		"context ends":         {true, kerr.CoordinatorLoadInProgress, Abandoned},
		"new generation":       {true, kerr.IllegalGeneration, Committed},
		"long rebalance":       {true, kerr.RebalanceInProgress, Committed},
		"lost, new generation": {false, kerr.IllegalGeneration, Refused},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b, c := newBenchOn(t, new(kfake.VirtualNetwork)), newCounter(0)
				cfg := b.config()
				cfg.Guarantee = AtLeastOnce
				c.d = b.open(cfg, c)
				ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
				defer cancel()
				c.take(ctx, "a")
				want(t, c.d.Commit(ctx), Committed)
				c.take(ctx, "a")
				b.cut.arm(kmsg.OffsetCommit, test.arrives, func() {
					b.k.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.OffsetCommit}, Err: test.then, Count: -1})
					b.cut.up()
				})
				want(t, c.d.Commit(ctx), test.want)
				if at := b.offset(0).Offset; test.want != Abandoned && c.next != at {
					t.Errorf("the participant is at %d, the group at %d", c.next, at)
				}
			})
		})
	}
}
