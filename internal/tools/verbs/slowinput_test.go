//go:build scenarios

package verbs_test

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// These tests are about input that has reached an application later than its timestamps say.

func TestRowThatCameAfterItsTimestampIsNoDifference(t *testing.T) {
	sameKey := func(k, _ string) (string, bool) { return k, true }
	orNothing := func(v string, row *string) string {
		if row == nil {
			return v
		}
		return v + *row
	}
	rows := migrateTopic("rows")
	for name, join := range map[string]declaration{
		"inner": func(b *topology.Builder) migrateStream {
			return inOrder(judgedIn)(b).JoinTable(b.Table("table", rows, migrateBound), migrateJoin)
		},
		"left": func(b *topology.Builder) migrateStream {
			return inOrder(judgedIn)(b).LeftJoinTable(b.Table("table", rows, migrateBound), orNothing)
		},
		"global": func(b *topology.Builder) migrateStream {
			return judgedIn(b).JoinGlobal(b.GlobalTable("table", rows, migrateBound), sameKey, migrateJoin)
		},
		"left global": func(b *topology.Builder) migrateStream {
			return judgedIn(b).LeftJoinGlobal(b.GlobalTable("table", rows, migrateBound), sameKey, orNothing)
		},
	} {
		t.Run(name, func(t *testing.T) {
			heldWorld(t, map[string]int32{"in": 1, "rows": 1, "out": 1}, func(w heldShop) {
				wrong := migrateBinary(w.World, "shop", func(b *topology.Builder) migrateStream {
					return join(b).MapValues(strings.ToUpper)
				})
				w.processes(join, w.record("rows", 1, "a", "A"), w.record("in", 10, "a", "x"),
					w.record("in", 11, "stranger", "1")).ok("reconcile")
				wrong.exits(verbs.Negative, "reconcile", "-o", "json").finds("topic out a different")

				dir := wrong.savepoint()
				shop := w.processes(join, w.record("in", 12, "b", "y"), w.record("rows", 2, "b", "B"))
				shop.exits(verbs.CannotTell, "reconcile", "-o", "json").finds("topic out b unknown").
					says("a producer or a global table may have lagged")
				shop.exits(verbs.CannotTell, "reconcile", "--start", dir).says("may have lagged")
			})
		})
	}
}

func TestLateRecordOfAQuietPartitionIsNoDifference(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 2, "out": 1}, func(w heldShop) {
		version := func(change func(string) string) declaration {
			return func(b *topology.Builder) migrateStream {
				in := judgedIn(b)
				in.GroupBy(func(_, _ string) string { return "all" }).
					Windowed(window.Sliding(10 * time.Second).Grace(2 * time.Second)).Count("counts")
				return in.MapValues(change)
			}
		}
		a, b := judgedApart()
		w.processes(version(strings.ToLower), w.record("in", 17, a, "x"), w.record("in", 10, b, "y")).
			exits(verbs.CannotTell, "reconcile", "-o", "json").finds("store counts all unknown").says("may have lagged")
		migrateBinary(w.World, "shop", version(strings.ToUpper)).exits(verbs.Negative, "reconcile", "--topic=out")
	})
}

// timerSetter sets a timer for each record, and sends nothing.
type timerSetter struct{ timers *store.Timers[string] }

func (p *timerSetter) Init(ctx *processor.FixedKeyContext[string, string]) error {
	p.timers = ctx.Timers(judgedDue, processor.StreamTime, func(string, string, time.Time) error { return nil })
	return nil
}

func (p *timerSetter) Process(_ *processor.FixedKeyContext[string, string],
	r processor.FixedKeyRecord[string, string]) error {
	p.timers.Set(r.Key(), "due", r.Time.Add(time.Second))
	return nil
}

// The recomputation has the event first, and its timer keeps the row from expiring.
func TestRowThatExpiredBeforeASlowEventIsNoDifference(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "rows": 1, "out": 1}, func(w heldShop) {
		w.processes(func(b *topology.Builder) migrateStream {
			rows := b.Stream(migrateTopic("rows").Repartitioned()).ToTable("table", store.TTL(20*time.Second))
			return judgedIn(b).ProcessValues("timers", func() *timerSetter { return new(timerSetter) }, judgedDue).
				JoinTable(rows, migrateJoin)
		}, w.record("rows", 135, "a", "A"), w.record("rows", 160, "b", "B"), w.record("in", 15, "a", "x")).
			exits(verbs.CannotTell, "reconcile", "--store=table", "-o", "json").finds("store table a unknown").
			says("is not promised")
	})
}

// With one source and no topic in between, timing makes no record late.
func TestMoreLateRecordsWithoutARaceAreADifference(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1}, func(w heldShop) {
		version := func(grace time.Duration) declaration {
			return func(b *topology.Builder) migrateStream {
				in := judgedIn(b)
				in.GroupByKey().Windowed(window.Tumbling(time.Second).Grace(grace)).Count("counts")
				return in
			}
		}
		w.processes(version(3*time.Second), w.record("in", 17, "a", "x"), w.record("in", 10, "b", "y"))
		migrateBinary(w.World, "shop", version(time.Minute)).exits(verbs.Negative, "reconcile", "-o", "json").
			finds("store counts b missing")
	})
}

// "behind" is in doubt, since it is behind its own partition. That says nothing about "quiet".
func TestRecordThatMayBeLateExplainsNoOtherLoss(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 2, "out": 1}, func(w heldShop) {
		a, b := judgedApart()
		quiet, behind := judgedApart() // two tasks, of which only the first has a clock that has moved
		w.processes(func(b *topology.Builder) migrateStream {
			in := judgedIn(b)
			in.GroupBy(func(_, v string) string { return v }).
				Windowed(window.Sliding(10 * time.Second).Grace(2 * time.Second)).Count("counts")
			return in
		}, w.record("in", 17, a, quiet), w.record("in", 10, a, behind), w.record("in", 10, b, quiet)).
			exits(verbs.CannotTell, "reconcile").says("may have lagged")
	})
}

func TestCompareDoubtsARowThatTheOldVersionHasGotTooLate(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "rows": 1, "out": 1}, func(w heldShop) {
		join := func(b *topology.Builder) migrateStream {
			return judgedIn(b).JoinTable(b.Table("table", migrateTopic("rows"), migrateBound), migrateJoin)
		}
		w.processes(join, w.record("in", 12, "b", "y"), w.record("rows", 2, "b", "B"))
		w.both(join, join).exits(verbs.CannotTell, judgedCompare...).says("may have lagged")
	})
}

// When reconcile begins, the record is in the repartition topic, and its row is not read yet.
func TestRecordOnItsWayMayFindARowThatIsReadLater(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "rows": 1, "out": 1}, func(w heldShop) {
		join := func(b *topology.Builder) migrateStream {
			return inOrder(judgedIn)(b).Repartition("again").JoinTable(b.Table("table", migrateTopic("rows"), migrateBound), migrateJoin)
		}
		slow := w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Fetch}, Topic: "rows", Err: kerr.LeaderNotAvailable, Count: -1})
		w.send(w.record("rows", 1, "k", "K"), w.record("in", 2, "k", "x"))
		w.run("shop", join)
		w.Wait(3 * time.Second)
		time.AfterFunc(3*time.Second, func() { slow.Remove() })
		migrateBinary(w.World, "shop", join).ok("reconcile", "--topic=out")
	})
}

// The recomputation counts the stranger from before the start, so the new version must too.
func TestCompareDoubtsARowThatTheNewVersionHasGotTooLate(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "rows": 1, "out": 1}, func(w heldShop) {
		join := func(b *topology.Builder) migrateStream {
			return judgedIn(b).JoinTable(b.Table("table", migrateTopic("rows"), migrateBound), migrateJoin)
		}
		next := w.processes(join, w.record("in", 1, "stranger", "x"))
		next.ok("dualrun", "start", "v2", "--execute")
		w.run(dualrunName, join)
		w.send(w.record("in", 12, "b", "y"))
		w.Wait(20 * time.Second)
		w.send(w.record("rows", 2, "b", "B"))
		w.run("shop", join)
		next.exits(verbs.CannotTell, judgedCompare...).says("may have lagged")
	})
}

func TestDualRunOntoMorePartitionsCountsEachDropOnce(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1}, func(w heldShop) {
		count := func(b *topology.Builder) migrateStream {
			in := judgedIn(b)
			in.GroupByKey().Windowed(window.Tumbling(time.Second)).Count("counts")
			return in
		}
		next := w.processes(count, w.record("in", 100, "a", "x"), w.record("in", 1, "a", "late"))
		savepointGrow(w.World, 3, "in")
		next.ok("dualrun", "start", "v2", "--execute")
		migrateBinary(w.World, dualrunName, count).exits(verbs.Negative, "status").says("reason late: 1 in all")
	})
}
