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

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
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

func TestGroupedTableRunsWithoutAChangelogForItsTrackedRows(t *testing.T) {
	t.Parallel()
	for name, keys := range map[string][]kmsg.Key{"no CREATE": {kmsg.CreateTopics}, "no ACL at all": nil} {
		t.Run(name, func(t *testing.T) {
			savepointWorld(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
				denial := denyTracked(w, keys...)
				counts := func(want string, rows ...string) {
					w.T.Helper()
					w.Send("in", rows...)
					w.Wait(2 * time.Second)
					tallyIs(w, "out", want)
				}
				plain := countsByValue(w, time.Hour, thirtyDays)
				shop, server := plain.servingAt(w, 8001)
				defer server.Close()
				shop.Config.HTTP.WriteToken = "writes"
				app, stop := shop.start("run")
				defer stop()
				counts("2", "1=a", "2=a", "3=b", "2=b")
				shop.onlyInforms(app, "INFO changelog "+trackedTopic, "--create --topic "+trackedTopic+" --partitions 1")
				shop.ok("state", "get", "n", "b", "--instance", ":8001").says("b 2")
				shop.provenReadOnly().ok("plan").says("This build can start")
				shop.ok("doctor")
				shop.ok("reconcile")
				shop.exits(verbs.Negative, "state", "erase", "n", "a", "--execute").says("upstream")
				shop.ok("state", "set", "n", "z", "7", "--execute")
				stop()

				dir := plain.savepoint()
				plain.ok("reset", "--execute")
				plain.restore(0, dir)
				plain.whileRunning(func() { counts("3", "4=b") })

				dir = plain.savepoint()
				denial.Remove() // an operator may have more rights
				plain.ok("reset", "--execute")
				plain.restore(0, dir)
				denial = denyTracked(w, keys...)
				plain.whileRunning(func() { counts("2", "6=a") })

				denial.Remove()
				plain.whileRunning(func() {
					counts("1", "3=c")
					counts("3", "5=b")
				})
				if len(w.Read(trackedTopic)) == 0 {
					w.T.Error("no row is tracked, although the topic exists now")
				}
			})
		})
	}
}

// A rolling restart after the topic was created gives such a group.
func TestInstancesWithAndWithoutTrackedRowsShareTheirTasks(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"in": 2, "out": 1}, func(w *apptest.World) {
		instance := func() binary {
			return migrateBinary(w, "shop", func(b *topology.Builder) migrateStream {
				return b.Table("rows", migrateTopic("in"), store.TTL(time.Hour)).
					GroupBy(func(k, v string) (string, string) { return k, v }).
					Min("n", store.TTL(thirtyDays), func(v string) string { return v }).Stream()
			})
		}
		// Each group has one row, so its minimum rises only if the old value is taken out.
		raiseTo := func(value string) {
			w.T.Helper()
			w.Wait(30 * time.Second) // for tasks to move
			migrateSend(w, "in", value, 2, graph.Partition)
			w.Wait(2 * time.Second)
			last, got := make(map[string]string), make(map[string]int64)
			for _, r := range w.Read("out") {
				last[string(r.Key)] = string(r.Value)
			}
			for _, least := range last {
				got[least]++
			}
			w.Same("groups by minimum", got, map[string]int64{value: migrateKeys})
		}
		denial := denyTracked(w)
		_, stopWithout := instance().start("run")
		defer stopWithout()
		denial.Remove()
		raiseTo("a")
		instance().whileRunning(func() { raiseTo("b") })
		if len(w.Read(trackedTopic)) == 0 {
			w.T.Error("no task has moved to the instance with the store")
		}
		raiseTo("c")
		instance().whileRunning(func() {
			stopWithout()
			raiseTo("d")
		})
	})
}

func TestTrackedRowsThatAreInUseAreNotGivenUp(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
		shop := countsByValue(w, time.Hour, thirtyDays)
		w.Send("in", "1=a")
		shop.whileRunning(func() { w.Wait(2 * time.Second) })
		denyTracked(w)
		ctx, stop := context.WithTimeout(w.T.Context(), time.Minute)
		defer stop()
		if o := shop.call(ctx, "run").says("TOPIC_AUTHORIZATION_FAILED"); o.code == 0 {
			w.T.Error("the application has started")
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
