//go:build scenarios

package verbs_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

const (
	trackedTopic = "shop-n-tracked-rows-changelog"
	thirtyDays   = 30 * 24 * time.Hour
)

// countsByValue counts the rows of a table by their values.
func countsByValue(w *apptest.World, rowTTL, countTTL time.Duration) binary {
	return migrateBinary(w, "shop", func(b *topology.Builder) migrateStream {
		return b.Table("rows", migrateTopic("in"), store.TTL(rowTTL)).
			GroupBy(func(k, v string) (string, string) { return v, k }).Count("n", store.TTL(countTTL)).
			MapValues(func(n int64) string { return fmt.Sprint(n) }).Stream()
	})
}

// denyTracked fails some requests about trackedTopic, or all of them.
func denyTracked(w *apptest.World, keys ...kmsg.Key) *kfake.FaultHandle {
	return w.Fake.Fault(kfake.Fault{Keys: keys, Topic: trackedTopic, Err: kerr.TopicAuthorizationFailed, Count: -1})
}

// Without that store, an aggregate that has expired would subtract rows that it never had.
func TestGroupedTableStartsOnlyWithTheChangelogOfItsTrackedRows(t *testing.T) {
	t.Parallel()
	for step, keys := range map[string][]kmsg.Key{
		"--create --topic " + trackedTopic:           {kmsg.CreateTopics},
		"allow this client DESCRIBE, READ and WRITE": nil,
	} {
		savepointWorld(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
			denial := denyTracked(w, keys...)
			shop := countsByValue(w, time.Hour, thirtyDays)
			w.Send("in", "1=a", "2=a", "3=b", "2=b")
			ctx, stop := context.WithTimeout(w.T.Context(), time.Minute)
			defer stop()
			refusal := shop.call(ctx, "run").says(trackedTopic, "TOPIC_AUTHORIZATION_FAILED", step)
			if refusal.code == 0 || len(w.Read("out")) > 0 {
				w.T.Error("the application has started")
			}

			denial.Remove()
			shop.whileRunning(func() { w.Wait(2 * time.Second) })
			tallyIs(w, "out", "2")
			if len(w.Read(trackedTopic)) == 0 {
				w.T.Error("no row is tracked")
			}
		})
	}
}

func TestRestoreOfAnEmptyStoreOfTrackedRowsTracksNewRows(t *testing.T) {
	t.Parallel()
	savepointWorld(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
		shop := countsByValue(w, time.Hour, thirtyDays)
		shop.whileRunning(func() { w.Wait(2 * time.Second) })
		dir := shop.savepoint()
		shop.ok("reset", "--execute")
		shop.restore(0, dir)
		w.Send("in", "1=a", "2=a", "3=b", "2=b")
		shop.whileRunning(func() { w.Wait(2 * time.Second) })
		tallyIs(w, "out", "2")
		if len(w.Read(trackedTopic)) == 0 {
			w.T.Error("no row is tracked")
		}
	})
}

func TestRaisedTTLOnlyInforms(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
		const text = "TTL of store n: it is declared as 1h0m0s, but entries stay for 720h0m0s"
		countsByValue(w, thirtyDays, thirtyDays).ok("plan").lacks("Notice")
		shop, server := countsByValue(w, thirtyDays, time.Hour).servingAt(w, 8001)
		defer server.Close()
		shop.ok("plan").says(text)
		app, stop := shop.start("run")
		defer stop()
		w.Wait(2 * time.Second)
		shop.onlyInforms(app, "INFO "+text)
	})
}
