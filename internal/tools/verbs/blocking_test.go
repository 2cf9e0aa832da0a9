//go:build scenarios

package verbs_test

import (
	"context"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/topology"
)

func TestPlanAndDescribeSayThatCallsBlock(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
		b := migrateBinary(w, "app", func(b *topology.Builder) migrateStream {
			in := b.Stream(migrateTopic("in"))
			return migrateConcat(in.LookUpAsync("ask", topology.Calls{AtOnce: 2, Timeout: time.Second},
				func(_ context.Context, _, v string) (string, error) { return v, nil }, topology.Named("ask")).
				Merge(in))
		})
		b.ok("plan").says("Notice: operator ask (", "each call blocks", "put Repartition", "This build can start")
		b.ok("describe").says("each call blocks")
	})
}
