package verbs_test

import (
	"context"
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// heldShop runs two versions of a topology whose operators hold results back.
type heldShop struct {
	*apptest.World
	began time.Time
}

func heldWorld(t *testing.T, topics map[string]int32, body func(w heldShop)) {
	t.Parallel()
	apptest.Run(t, topics, func(w *apptest.World) { body(heldShop{w, time.Now().Add(-24 * time.Hour)}) })
}

func (w heldShop) run(app string, declare func(*topology.Builder) migrateStream) {
	b := topology.New()
	declare(b).To(migrateTopic("out"))
	w.Start(b, w.Config(app)).Ready()
	w.Wait(time.Second)
}

func (w heldShop) record(topic string, second int, key, value string) *kgo.Record {
	return &kgo.Record{Topic: topic, Key: []byte(key), Value: []byte(value),
		Partition: graph.Partition([]byte(key), int32(len(w.Fake.PartitionInfos(topic)))),
		Timestamp: w.began.Add(time.Duration(second) * time.Second)}
}

func (w heldShop) send(all ...*kgo.Record) {
	w.SendN(len(all), func(i int) *kgo.Record { return all[i] })
}

// want checks the last value of each key in the real output, and returns all its records.
func (w heldShop) want(want map[string]string) []*kgo.Record {
	w.T.Helper()
	w.Wait(20 * time.Second)
	got, all := make(map[string]string), w.Read("out")
	for _, r := range all {
		got[string(r.Key)] = string(r.Value)
	}
	if !maps.Equal(got, want) {
		w.T.Errorf("the real output has %v, want %v", got, want)
	}
	return all
}

// One call takes 25 s in the live version, which is longer than a pause waits.
func TestCompareDoesNotChangeTheRealResults(t *testing.T) {
	scoring := func(slow time.Duration) func(*topology.Builder) migrateStream {
		return func(b *topology.Builder) migrateStream {
			return b.Stream(migrateTopic("in")).LookUpAsync("score", topology.Calls{AtOnce: 10, Timeout: time.Minute},
				func(_ context.Context, _, v string) (string, error) {
					if v == "slow" {
						<-time.After(slow)
					}
					return v, nil
				}).GroupBy(func(_, _ string) string { return "all" }).Windowed(window.Tumbling(time.Minute)).
				Count("minutes").Final().ByKey(func(_ window.Key[string], n int64) string { return fmt.Sprint(n) })
		}
	}
	heldWorld(t, map[string]int32{"in": 2, "out": 1}, func(w heldShop) {
		w.run("shop", scoring(25*time.Second))
		next := migrateBinary(w.World, "shop", scoring(0))
		next.ok("dualrun", "start", "v2", "--execute")
		w.run(dualrunName, scoring(0))
		all := []*kgo.Record{w.record("in", 1, "a", "fast"), w.record("in", 2, "b", "slow"), w.record("in", 3, "b", "fast"),
			w.record("in", 70, "a", "fast"), w.record("in", 70, "b", "fast")}
		for _, r := range all {
			r.Partition = int32(r.Key[0] - 'a')
		}
		w.send(all...)
		w.Wait(time.Second)
		if o := next.call(w.T.Context(), "dualrun", "compare", "v2", "--execute"); o.code != 0 && o.code != verbs.CannotTell {
			w.T.Errorf("exit code %d for versions with equal results:\n%s%s", o.code, o.stdout, o.stderr)
		}
		w.Wait(time.Minute)
		w.want(map[string]string{"all": "3"})
	})
}

func TestCutoverOfEqualBuildsLosesNoThrottledUpdate(t *testing.T) {
	throttled := func(b *topology.Builder) migrateStream {
		return b.Stream(migrateTopic("in")).Repartition("by-key", topology.Partitions(1)).GroupByKey().
			Reduce("rows", migrateBound, migrateJoin).Throttle("held", time.Minute).Stream()
	}
	heldWorld(t, map[string]int32{"in": 2, "out": 1}, func(w heldShop) {
		w.run("shop", throttled)
		next := migrateBinary(w.World, "shop", throttled)
		next.ok("dualrun", "start", "v2", "--execute")
		for i, key := range []string{"k", "clock", "k"} { // the old version sends x at 70 s, and holds xx until 140 s
			w.send(w.record("in", []int{0, 70, 80}[i], key, "x"))
			w.Wait(2 * time.Second)
		}
		w.run(dualrunName, throttled) // it finds a backlog, and sends xx at once
		next.ok("dualrun", "cutover", "v2", "--execute")
		w.send(w.record("in", 3600, "clock", "x"))
		w.want(map[string]string{"k": "xx", "clock": "xx"})
	})
}

// The version with the shorter wait has sent the order, and the other one still holds it.
func TestCutoverToAnotherWaitSendsEachRecordOnce(t *testing.T) {
	waiting := func(d time.Duration) func(*topology.Builder) migrateStream {
		return func(b *topology.Builder) migrateStream {
			return b.Stream(migrateTopic("in")).LeftJoinTableWithin("early", b.Table("rows", migrateTopic("rows"), migrateBound),
				d, func(v string, row *string) string { return fmt.Sprint(v, " ", row != nil) })
		}
	}
	for name, waits := range map[string][2]time.Duration{
		"shorter": {time.Hour, time.Minute}, "longer": {time.Minute, time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			heldWorld(t, map[string]int32{"in": 1, "rows": 1, "out": 1}, func(w heldShop) {
				w.send(w.record("rows", 0, "known", "row"))
				w.run("shop", waiting(waits[0]))
				next := migrateBinary(w.World, "shop", waiting(waits[1]))
				next.ok("dualrun", "start", "v2", "--execute")
				w.run(dualrunName, waiting(waits[1]))
				w.send(w.record("in", 1, "unknown", "order"), w.record("in", 120, "known", "order"))
				w.Wait(5 * time.Second)
				next.call(w.T.Context(), "dualrun", "cutover", "v2", "--execute") // it may refuse
				w.send(w.record("in", 7200, "known", "order"))
				if all := w.want(map[string]string{"known": "order true", "unknown": "order false"}); len(all) != 3 {
					w.T.Errorf("%d results for 3 orders", len(all))
				}
			})
		})
	}
}
