package store_test

import (
	"context"
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

// Send succeeds even if a window then drops the record as late. To tell the client, keep the id of
// the last record in the aggregate, and store a receipt for each update. If a read with the token
// finds no receipt, the record was not counted.
//
// Give the receipts a TTL well above the window's size plus its grace period. Do not put OnCommit,
// Throttle or HotKeys upstream of them, because those merge updates.
func ExampleAfter_receipts() {
	type Usage struct {
		ID    string
		Units int64
		At    time.Time
	}
	usage := topology.JSONTopic[Usage]("usage").TimedBy(func(_ string, u Usage) time.Time { return u.At })
	b := topology.NewStrict(0) // the service writes all its inputs itself
	b.DefaultJSON()
	hourly := b.Stream(usage).GroupByKey().Windowed(window.Tumbling(time.Hour)).
		Reduce("hourly", func(sum, u Usage) Usage { return Usage{ID: u.ID, Units: sum.Units + u.Units} })
	receipts := hourly.Stream().Map(func(_ window.Key[string], sum Usage) (string, int64) { return sum.ID, sum.Units }).
		ToTable("receipts", store.TTL(24*time.Hour)).Store()

	app, ctx := topologytest.Must(b.Build()), context.Background()
	for _, u := range []Usage{{"u1", 5, app.At(2 * time.Hour)}, {"u2", 7, app.At(0)}, {"u3", 1, app.At(2 * time.Hour)}} {
		token, _ := app.Send(ctx, usage, "ann", u)
		_, isCounted, err := app.Store(receipts).Get(store.After(ctx, token), u.ID)
		fmt.Println(u.ID, isCounted, err)
	}
	// Output:
	// u1 true <nil>
	// u2 false <nil>
	// u3 true <nil>
}
