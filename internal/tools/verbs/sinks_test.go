//go:build scenarios

package verbs_test

import (
	"context"
	"regexp"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/instance/host"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
)

func TestStatusListsTheLagOfSQLSinks(t *testing.T) {
	apptest.Run(t, map[string]int32{"in": 2, "out": 2}, func(w *apptest.World) {
		shop, server := binaryOf(w, "shop", pendingKinds["windows"].builder(0)).servingAt(w, 8001)
		defer server.Close()
		serve := shop.Setup
		shop.Setup = func(ctx context.Context, app *kolk.App) error {
			host.Of(app).Settings().Observer.Sink(func() report.SinkState {
				return report.SinkState{Name: "totals", Total: 2,
					Partitions: []report.SinkPartition{{Lag: 3, IsMeasured: true}, {Partition: 1, Lag: 4, IsMeasured: true}}}
			})
			host.Of(app).Settings().Observer.Sink(func() report.SinkState {
				return report.SinkState{Name: "new", Total: 1, Partitions: make([]report.SinkPartition, 1)}
			})
			return serve(ctx, app)
		}
		_, stop := shop.start("run")
		defer stop()
		w.Wait(10 * time.Second)
		got := shop.ok("status").stdout
		if !regexp.MustCompile(`SQL SINK +LAG\nnew +unknown\ntotals +7\n`).MatchString(got) {
			w.T.Errorf("status says\n%s", got)
		}
	})
}
