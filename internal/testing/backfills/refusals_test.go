//go:build scenarios

package backfills

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

var plans = topology.NewTopic("customers", serde.String(), serde.String())

func ownKey(k string, _ int64) (string, bool) { return k, true }
func withoutPlan(n int64, _ string) int64     { return n }

func TestUncoveredOperatorsAreRefusedByName(t *testing.T) {
	isAny := func(int64) bool { return true }
	for want, j := range map[string]job{
		`"x" calls a service`: func(b build) {
			call := func(_ context.Context, _ string, n int64) (int64, error) { return n, nil }
			b.priced().LookUpAsync("x", topology.Calls{AtOnce: 1, Timeout: time.Second}, call).
				GroupByKey().Count("s", few)
		},
		`"x" buffers records`: func(b build) { b.priced().GroupByKey().Count("s", few).Throttle("x", time.Minute) },
		`operator "sequence"`: func(b build) {
			pattern := topology.First("a", isAny).Then("b", isAny).Within(time.Hour)
			b.priced().Sequence("sequence", pattern, func(string, topology.Match[int64]) int64 { return 1 }).
				GroupByKey().Count("s", few)
		},
		"is part of a foreign-key join": func(b build) {
			b.priced().GroupByKey().Count("s", few).JoinForeign("x", b.Table("plans", plans, few), ownKey, withoutPlan)
		},
		"reads a pattern":  func(b build) { b.StreamMatching(usage, "usage.*", 2).GroupByKey().Count("s", few) },
		`"s" is versioned`: func(b build) { b.VersionedTable("s", usage, few, time.Hour).Store() },
	} {
		next := "backfill --all"
		if strings.Contains(want, "service") || strings.Contains(want, "pattern") {
			next = "dualrun start"
		}
		inWorld(t, want, j, func(w *world) { w.exits(verbs.Negative, execute+"s", want, next) })
	}
}

func (w *world) needsTheFlag(cause string) {
	w.T.Helper()
	untouched := w.keeps("app-s-changelog")
	w.exits(verbs.Negative, execute+"s", cause, "--allow-missing-history")
	untouched()
	w.exits(0, execute+"s --allow-missing-history", "Accepted: ", cause)
}

func TestOtherMissingHistory(t *testing.T) {
	inWorld(t, "global table", func(b build) {
		b.priced().JoinGlobal(b.GlobalTable("plans", plans, few), ownKey, withoutPlan).GroupByKey().Reduce("s", few, sum)
	}, func(w *world) {
		w.history()
		w.needsTheFlag(`global table "plans"`)
		w.equalsTwin("-s-changelog")
	})
	inWorld(t, "replayed dead letter", totals, func(w *world) {
		w.history()
		w.SendAtOnce(&kgo.Record{Topic: "usage", Key: []byte("c1"), Value: []byte("1"), Timestamp: w.now,
			Headers: []kgo.RecordHeader{{Key: engine.ReplayHeader, Value: []byte("1")}}})
		w.Wait(time.Second)
		w.needsTheFlag("usage has replayed dead letters")
	})
	inWorld(t, "compaction", func(b build) {
		in := b.Stream(topology.NewTopic("levels", serde.String(), serde.JSON[int64]()))
		in.GroupByKey().Count("s", few)
		in.ToTable("latest", few).GroupBy(regrouped).Count("groups", few)
	}, func(w *world) {
		w.isOrdered = true // with NewUnordered, the table would keep a row whose tombstone has replaced it
		w.Create("levels", 1, "cleanup.policy", "compact")
		w.deploy(false)
		for _, record := range []string{"a=1", "a=2", "a=3", "b=1"} {
			w.Send("levels", record)
		}
		w.Wait(5 * time.Second)
		w.exits(0, execute+"s", "s 0 0 0 2")
		w.Compact()
		w.exits(0, execute+"groups") // a table needs only the last record of a key
		w.needsTheFlag("compaction may have removed records of levels")
	})
}

func TestKnownStartIsNoMissingHistory(t *testing.T) {
	inWorld(t, "latest", func(b build) {
		b.Stream(usage, topology.From(topology.Latest)).MapValues(b.price).GroupByKey().Reduce("s", few, sum)
	}, func(w *world) {
		w.traffic(20)
		w.history()
		w.exits(0, execute+"s", "s 0 6 0 0")
		w.equalsTwin("-s-changelog")
	})
}

func TestUnfinishedDeployIsRefused(t *testing.T) {
	inWorld(t, "one member would not reopen", groups, func(w *world) {
		w.history()
		c := w.config()
		c.Guarantee = kolk.AtLeastOnce
		w.add(c, false)
		w.Wait(time.Minute)
		untouched := w.keeps("app-s-changelog")
		w.exits(verbs.Negative, execute+"s", "would not reopen its tasks")
		untouched()
		w.resumes()
	})
	inWorld(t, "rolled back to a build without the store", added(operators["TTL"]), func(w *world) {
		w.history()
		w.deploy(true)
		w.traffic(10)
		defer w.keeps("app-s-changelog")()
		w.exits(verbs.Negative, execute+"s", "deploy this build first")
	})
	inWorld(t, "rolled back, and idle since", added(operators["TTL"]), func(w *world) {
		w.history()
		w.deploy(true)
		defer w.keeps("app-s-changelog")()
		w.exits(verbs.Negative, execute+"s", "deploy this build first")
	})
}
