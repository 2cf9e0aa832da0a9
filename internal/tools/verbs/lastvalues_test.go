//go:build scenarios

package verbs_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

func TestCompareDoubtsEarlierEventsOfACompactedTopic(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1}, func(w heldShop) {
		w.Create("out", 1, "cleanup.policy", "compact")
		next := w.both(judgedIn, func(b *topology.Builder) migrateStream {
			return judgedIn(b).FilterValues(func(v string) bool { return v != "dropped" })
		})
		w.send(w.record("in", 1, "k", "first"), w.record("in", 2, "k", "second"))
		next.ok(judgedCompare...).says("out equal 2")
		w.send(w.record("in", 3, "k", "dropped"), w.record("in", 4, "k", "last"))
		next.exits(verbs.CannotTell, judgedCompare...).says("compaction may have removed", "--table out")
		next.ok(append(judgedCompare, "--table=out")...).says("out equal 1", "only the last value of each key counts")
		next.exits(verbs.CannotTell, append(judgedCompare, "--stream=out")...).says("compaction may have removed").
			lacks("--table")
		w.send(w.record("in", 5, "k", "dropped"))
		next.exits(verbs.Negative, judgedCompare...).says("out different")
		next.exits(verbs.Negative, append(judgedCompare, "--table=out")...).says("out different")
		next.exits(verbs.Negative, append(judgedCompare, "--table=other")...).says(`--table names "other"`)
		next.exits(verbs.Negative, append(judgedCompare, "--table=out", "--stream=out")...).says("--stream too")
	})
}

// Both versions send a value and a delete for the key, but only one of them keeps the row.
func TestCompareFindsOtherLastValuesAmongEqualEvents(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1}, func(w heldShop) {
		w.Create("rows", 1, "cleanup.policy", "compact")
		keepsAt := func(at string) declaration {
			return func(b *topology.Builder) migrateStream {
				in := judgedIn(b)
				in.MapValues(func(v string) *string { return map[string]*string{at: new("row")}[v] }).
					To(topology.NewTopic("rows", serde.String(), serde.JSON[*string]()))
				return in
			}
		}
		next := w.both(keepsAt("1"), keepsAt("2"))
		w.send(w.record("in", 1, "k", "1"), w.record("in", 2, "k", "2"))
		next.exits(verbs.Negative, judgedCompare...).says("rows different", "these are the last values")
		next.exits(verbs.Negative, "dualrun", "compare", "v2", "--execute", "--stream=rows").
			says("rows different", "these are the last values")
	})
}

func TestReconcileChecksTheLastValuesOfACompactedTopic(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1}, func(w heldShop) {
		w.Create("out", 1, "cleanup.policy", "compact")
		shop := w.processes(judgedWithout("lost"), w.record("in", 1, "k", "first"), w.record("in", 2, "k", "second"))
		shop.ok("reconcile").says("topic out equal 2", "equal: 2 rows").lacks("last value")
		w.processes(judgedWithout("lost"), w.record("in", 3, "k", "lost"))
		right := migrateBinary(w.World, "shop", judgedIn)
		right.exits(verbs.Negative, "reconcile", "-o", "json").finds("topic out k different").
			says("these are the last values", "`shop backfill --all --table out`")
		right.ok("reconcile", w.timeFlag("until", 3*time.Second))
	})
}

func TestLastValueOfAnotherWriterInAChosenTopicIsNoDifference(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1}, func(w heldShop) {
		w.Create("pay-eu", 1, "cleanup.policy", "compact")
		shop := w.processes(judgedPayments(""), w.record("in", 1, "k", "eu"))
		shop.ok("reconcile")
		w.send(w.record("pay-eu", 2, "k", "foreign"))
		shop.exits(verbs.CannotTell, "reconcile").says("whether others write it")
	})
}

func TestRecordsWithoutAKeyHaveNoLastValue(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "more": 1, "out": 1, "keyless": 1}, func(w heldShop) {
		shop := w.processes(func(b *topology.Builder) migrateStream {
			in := judgedIn(b).Merge(b.Stream(migrateTopic("more")))
			in.SelectKey(func(_, _ string) struct{} { return struct{}{} }).
				To(topology.NewTopic("keyless", serde.None(), serde.String()))
			return in
		}, w.record("in", 1, "a", "x"), w.record("more", 2, "b", "y"), w.record("in", 9, "c", "z"),
			w.record("more", 3, "d", "late"))
		w.Fake.ControlKey(int16(kmsg.DescribeConfigs), func(req kmsg.Request) (kmsg.Response, error, bool) {
			w.Fake.KeepControl()
			resp, isAsked := req.ResponseKind().(*kmsg.DescribeConfigsResponse), false
			for _, r := range req.(*kmsg.DescribeConfigsRequest).Resources { // the answer has no cleanup.policy
				isAsked = isAsked || r.ResourceName == "keyless"
				resp.Resources = append(resp.Resources,
					kmsg.DescribeConfigsResponseResource{ResourceType: r.ResourceType, ResourceName: r.ResourceName})
			}
			return resp, nil, isAsked
		})
		shop.ok("reconcile").says("topic keyless equal 4")
	})
}

func TestCompareChecksLastValuesIfThePolicyIsNotKnown(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1}, func(w heldShop) {
		next := w.both(judgedIn, judgedWithout("dropped"))
		w.send(w.record("in", 1, "k", "dropped"), w.record("in", 2, "k", "last"))
		next.exits(verbs.Negative, judgedCompare...)
		w.Fake.ControlKey(int16(kmsg.DescribeConfigs), func(req kmsg.Request) (kmsg.Response, error, bool) {
			w.Fake.KeepControl()
			asked := req.(*kmsg.DescribeConfigsRequest).Resources
			if len(asked) != 1 || asked[0].ResourceName != "out" {
				return nil, nil, false
			}
			resp := req.ResponseKind().(*kmsg.DescribeConfigsResponse)
			resp.Resources = []kmsg.DescribeConfigsResponseResource{{ResourceType: asked[0].ResourceType,
				ResourceName: "out", ErrorCode: kerr.TopicAuthorizationFailed.Code}}
			return resp, nil, true
		})
		next.exits(verbs.CannotTell, judgedCompare...).says("may be compacted", "TOPIC_AUTHORIZATION_FAILED")
		w.send(w.record("in", 3, "k", "dropped"))
		next.exits(verbs.Negative, judgedCompare...).says("these are the last values")
	})
}

func judgedWithout(value string) declaration {
	return func(b *topology.Builder) migrateStream {
		return judgedIn(b).FilterValues(func(v string) bool { return v != value })
	}
}

// The old version takes the records as they come. The new one finds a backlog, and takes them by time.
func TestCompareDoubtsLastValuesThatDependOnOrder(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "more": 1}, func(w heldShop) {
		w.Create("out", 1, "cleanup.policy", "compact")
		merged := func(b *topology.Builder) migrateStream { return judgedIn(b).Merge(b.Stream(migrateTopic("more"))) }
		w.run("shop", merged)
		next := migrateBinary(w.World, "shop", merged)
		next.ok("dualrun", "start", "v2", "--execute")
		w.send(w.record("in", 2, "k", "x"))
		w.Wait(2 * time.Second)
		w.send(w.record("more", 1, "k", "y"))
		w.run(dualrunName, merged)
		next.exits(verbs.CannotTell, judgedCompare...).says("is not promised", "these are the last values")
	})
}

func TestReconcileDoesNotDropATableFromAPeriod(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1, "all": 1}, func(w heldShop) {
		shop := w.processes(func(b *topology.Builder) migrateStream {
			in := judgedIn(b)
			in.To(migrateTopic("all"))
			return in
		}, w.record("in", 1, "k", "x"))
		shop.ok("reconcile", w.timeFlag("since", 0)).says("topic out equal 1")
		shop.exits(verbs.CannotTell, "reconcile", "--table=out", w.timeFlag("since", 0)).
			says("topic all equal 1", "topic out: it is left out", "leave out --table, or the period")
	})
}

func TestDroppedUpdatesOfAJoinUnderOtherKeysAreNotEqual(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "payments": 1, "out": 1}, func(w heldShop) {
		without := func(order string) declaration {
			return func(b *topology.Builder) migrateStream {
				return b.Table("orders", migrateTopic("in"), migrateBound).
					Join(b.Table("paid", migrateTopic("payments"), migrateBound), migrateJoin).Stream().
					Filter(func(k, _ string) bool { return k != order }).SelectKey(func(_, _ string) string { return "customer" })
			}
		}
		next := w.both(without(""), without("1"))
		w.send(w.record("in", 1, "1", "a"), w.record("payments", 2, "1", "x"))
		w.want(map[string]string{"customer": migrateJoin("a", "x")})
		w.send(w.record("in", 3, "2", "b"), w.record("payments", 4, "2", "y"))
		for _, verb := range [][]string{judgedCompare, {"reconcile"}} {
			next.exits(verbs.CannotTell, verb...).says("depends on timing", "--table out")
			next.ok(append(verb, "--table=out")...).says("out equal 1")
		}
		migrateBinary(w.World, "shop", without("")).ok("reconcile").says("topic out equal 2")
		next.exits(verbs.Usage, "reconcile", "--table=out", "--topic=out", "--file=-").says("is for a recomputation")
		next.exits(verbs.Usage, "reconcile", "--table=other").says(`--table names "other"`)
	})
}

func TestReconcileTakesTheLastOfUpdatesThatDependOnTimingIfAsked(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 2, "out": 1}, func(w heldShop) {
		w.against(func(b *topology.Builder) migrateStream {
			return judgedTogether(b, func(a, b string) string { return fmt.Sprint(judgedScore(a) + judgedScore(b)) }).
				SelectKey(func(k, _ string) string { return "sum of " + k })
		}, "1", "2").ok("reconcile", "--table=out").says("topic out equal 1", "only the last value of each key counts")
	})
}

// No topic lies between the two tasks and the output, so only the last value depends on their order.
func TestLastEventOfAKeyFromTwoTasksIsNoDifference(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 2, "out": 1}, func(w heldShop) {
		shop := w.against(func(b *topology.Builder) migrateStream {
			return judgedIn(b).SelectKey(func(_, _ string) string { return "all" })
		}, "1", "2")
		shop.ok("reconcile").says("topic out equal 2")
		shop.exits(verbs.CannotTell, "reconcile", "--table=out").says("is not promised")
	})
}
