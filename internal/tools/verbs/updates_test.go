//go:build scenarios

package verbs_test

import (
	"encoding/json/jsontext"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

// These tests are about topics whose events are made of the updates of a table.

func judgedRows(b *topology.Builder) topology.Table[string, string] {
	return b.Table("rows", migrateTopic("in"), migrateBound)
}

func judgedChanges(b *topology.Builder) migrateStream {
	return judgedRows(b).Changes(func(_ string, c topology.Change[string]) string { return *c.New })
}

func judgedUpdates(b *topology.Builder) migrateStream { return judgedRows(b).Stream() }

func judgedExcept(all declaration, value string) declaration {
	return func(b *topology.Builder) migrateStream {
		return all(b).FilterValues(func(v string) bool { return v != value })
	}
}

func TestEachChangeAndEachChosenUpdateCounts(t *testing.T) {
	for name, all := range map[string]declaration{"Changes": judgedChanges, "Filter": judgedExcept(judgedUpdates, "")} {
		t.Run(name, func(t *testing.T) {
			heldWorld(t, map[string]int32{"in": 1, "out": 1}, func(w heldShop) {
				right := w.both(judgedExcept(all, "lost"), all)
				w.send(w.record("in", 1, "k", "lost"), w.record("in", 2, "k", "last"))
				right.exits(verbs.Negative, judgedCompare...).says("out different 1 0 1")
				right.ok(append(judgedCompare, "--table=out")...)

				migrateBinary(w.World, "shop", judgedExcept(all, "lost")).ok("reconcile")
				right.exits(verbs.Negative, "reconcile", "-o", "json").finds("topic out k missing")
				right.ok("reconcile", "--table=out")
				file := filepath.Join(t.TempDir(), "rows.csv")
				w.OK(os.WriteFile(file, []byte("key,value\nk,last\n"), 0o600))
				right.ok("reconcile", "--topic=out", "--file", file).says("only the last value of each key counts")
			})
		})
	}
}

func TestEqualChangesInAnotherOrderDiffer(t *testing.T) {
	isFirst := func(is bool) declaration {
		return func(b *topology.Builder) migrateStream {
			return judgedRows(b).Changes(func(_ string, c topology.Change[string]) string { return fmt.Sprint(c.Old == nil == is) })
		}
	}
	heldWorld(t, map[string]int32{"in": 1, "out": 1}, func(w heldShop) {
		next := w.both(isFirst(true), isFirst(false))
		w.send(w.record("in", 1, "k", "x"), w.record("in", 1, "k", "y"))
		next.exits(verbs.Negative, judgedCompare...).says("these are the last values")
		next.exits(verbs.Negative, "reconcile").says("these are the last values")
	})
}

// A difference proves nothing, because the function may use the old row.
func TestTableFlagFindsChangesThatDependOnTimingEqual(t *testing.T) {
	version := func(change func(string) string) declaration {
		return func(b *topology.Builder) migrateStream {
			return judgedRows(b).OnCommit().Changes(func(_ string, c topology.Change[string]) string { return change(*c.New) })
		}
	}
	heldWorld(t, map[string]int32{"in": 1, "out": 1}, func(w heldShop) {
		right := w.processes(version(strings.ToLower), w.record("in", 1, "k", "x"), w.record("in", 2, "k", "y"))
		right.exits(verbs.CannotTell, "reconcile").says("--table out")
		right.ok("reconcile", "--table=out")
		wrong := w.both(version(strings.ToLower), version(strings.ToUpper))
		wrong.exits(verbs.CannotTell, "reconcile", "--table=out")
		wrong.exits(verbs.CannotTell, append(judgedCompare, "--table=out")...)
	})
}

func TestCompareDoubtsEventsOfInputThatWasCompacted(t *testing.T) {
	rows := func(change func(string) string) declaration {
		return func(b *topology.Builder) migrateStream {
			table := judgedRows(b)
			table.MapValues(change).To(migrateTopic("last"))
			return table.Stream()
		}
	}
	deleted := func(b *topology.Builder) migrateStream {
		return judgedRows(b).Filter(func(_, v string) bool { return v == "x" }).Stream()
	}
	for name, c := range map[string]struct {
		old, next declaration
		code      int
	}{
		"stream":  {judgedIn, judgedIn, verbs.CannotTell},
		"changes": {judgedChanges, judgedChanges, verbs.CannotTell},
		"rows":    {rows(strings.ToLower), rows(strings.ToUpper), verbs.Negative},
		"deleted": {deleted, deleted, verbs.CannotTell},
	} {
		t.Run(name, func(t *testing.T) {
			heldWorld(t, map[string]int32{"out": 1, "last": 1}, func(w heldShop) {
				w.Create("in", 1, "cleanup.policy", "compact")
				w.processes(c.old, w.record("in", 0, "j", "w"), w.record("in", 1, "k", "x"), w.record("in", 2, "k", "y"),
					w.record("in", 3, "l", "z"))
				w.Compact()
				next := w.both(c.old, c.next)
				w.Wait(time.Second)
				if o := next.exits(c.code, judgedCompare...); c.code == verbs.CannotTell {
					o.says("compaction may have removed records of in")
				}
			})
		})
	}
}

func TestLastChangeThatDependsOnCommitsIsNoDifference(t *testing.T) {
	isFirst := func(b *topology.Builder) migrateStream {
		return judgedRows(b).OnCommit().Changes(func(_ string, c topology.Change[string]) string { return fmt.Sprint(c.Old == nil) })
	}
	heldWorld(t, map[string]int32{"in": 1, "out": 1}, func(w heldShop) {
		w.processes(isFirst, w.record("in", 1, "k", "x"), w.record("in", 2, "k", "y")).
			exits(verbs.CannotTell, "reconcile", "--table=out")
		next := w.both(isFirst, isFirst)
		next.exits(verbs.CannotTell, judgedCompare...)
		next.exits(verbs.CannotTell, append(judgedCompare, "--table=out")...)
	})
}

// Stream leaves the delete out, so the topic keeps a row that a longer transaction never sends.
func TestRowThatOnlyAShortTransactionSendsIsNoDifference(t *testing.T) {
	short := func(b *topology.Builder) migrateStream {
		return judgedRows(b).OnCommit().Filter(func(_, v string) bool { return v == "x" }).Stream()
	}
	heldWorld(t, map[string]int32{"in": 1, "out": 1}, func(w heldShop) {
		w.processes(short, w.record("in", 1, "k", "x"), w.record("in", 2, "k", "y")).
			exits(verbs.CannotTell, "reconcile").says("moments of commits")
		w.both(short, short).exits(verbs.CannotTell, judgedCompare...).says("moments of commits")
	})
}

// Only the old version sees "l" lead for a moment. Both end with the list from before the start.
func TestRowFromBeforeTheStartMayBeSentAgain(t *testing.T) {
	best := func(b *topology.Builder) migrateStream {
		b.Default(serde.JSON[[]string]())
		rows := judgedRows(b).OnCommit().GroupBy(func(_, v string) (string, string) { return "all", v })
		return topology.TableTop(rows, "top", migrateBound, 1, judgedScore).Lists().
			MapValues(func(list []string) string { return fmt.Sprint(list) }).Stream()
	}
	heldWorld(t, map[string]int32{"in": 1, "out": 1}, func(w heldShop) {
		next := w.processes(best, w.record("in", 1, "k", "5"))
		dir := next.savepoint()
		next.ok("dualrun", "start", "v2", "--execute")
		w.processes(best, w.record("in", 2, "l", "9"), w.record("in", 3, "l", "1"))
		w.run("shop", best)
		w.run(dualrunName, best)
		next.exits(verbs.CannotTell, judgedCompare...)
		next.exits(verbs.CannotTell, "reconcile", "--start", dir).says("the value from before the start")
	})
}

func TestSlotsFromBeforeAResetAreNoDifference(t *testing.T) {
	without := func(value string) declaration {
		return func(b *topology.Builder) migrateStream {
			in := judgedExcept(judgedIn, value)(b)
			topology.Top(in.GroupByKey(), "top", migrateBound, 2, judgedScore).Slots().
				To(topology.NewTopic("slots", serde.JSON[topology.Slot[string]](), serde.String()))
			return in
		}
	}
	heldWorld(t, map[string]int32{"in": 1, "out": 1, "slots": 1}, func(w heldShop) {
		w.processes(without(""), w.record("in", 1, "k", "1"), w.record("in", 2, "l", "2")).ok("reset", "--execute")
		w.processes(without("2")).exits(verbs.CannotTell, "reconcile", "-o", "json").finds("topic slots l unknown").
			says("from before the reset")
		w.processes(without(""), w.record("in", 3, "k", "2"))
		migrateBinary(w.World, "shop", without("2")).exits(verbs.Negative, "reconcile", "--topic=slots")
	})
}

func TestUpdatesThatOneVersionHasMergedAreNoDifference(t *testing.T) {
	merged := func(b *topology.Builder) migrateStream { return judgedRows(b).OnCommit().Stream() }
	heldWorld(t, map[string]int32{"in": 1, "out": 1}, func(w heldShop) {
		w.processes(merged, w.record("in", 1, "k", "x"), w.record("in", 2, "k", "y"))
		next := w.both(merged, merged)
		next.ok(judgedCompare...)
		next.exits(verbs.CannotTell, append(judgedCompare, "--stream=out")...).says("moments of commits")
	})
}

func TestUpdatesThatCompactionHasRemovedAreNoDifference(t *testing.T) {
	rows := func(b *topology.Builder) migrateStream {
		judgedRows(b).To(migrateTopic("last"))
		return b.Stream(migrateTopic("other"))
	}
	heldWorld(t, map[string]int32{"other": 1, "out": 1, "last": 1}, func(w heldShop) {
		w.Create("in", 1, "cleanup.policy", "compact")
		w.processes(rows, w.record("in", 0, "j", "w"), w.record("in", 1, "k", "x"), w.record("in", 2, "k", "y"),
			w.record("in", 3, "l", "z"), w.record("other", 3, "l", "z"))
		w.Compact()
		next := w.both(rows, rows)
		next.ok(judgedCompare...)
		next.exits(verbs.CannotTell, append(judgedCompare, "--stream=last")...).says("decides which updates")
	})
}

func TestUpdatesOfACompactedInputCountWhileItIsWhole(t *testing.T) {
	version := func(first string) declaration {
		return func(b *topology.Builder) migrateStream {
			judgedRows(b).MapValues(strings.NewReplacer("x", first).Replace).To(migrateTopic("last"))
			return b.Stream(migrateTopic("other"))
		}
	}
	heldWorld(t, map[string]int32{"other": 1, "out": 1, "last": 1}, func(w heldShop) {
		w.Create("in", 1, "cleanup.policy", "compact")
		w.send(w.record("in", 1, "k", "x"), w.record("in", 2, "k", "y"))
		next := w.both(version("x"), version("wrong"))
		next.exits(verbs.Negative, append(judgedCompare, "--stream=last")...)
		next.exits(verbs.CannotTell, append(judgedCompare, "--stream=last", "--max-records=1")...)
		w.send(w.record("in", 3, "k", "x"))
		next.exits(verbs.Negative, append(judgedCompare, "--max-records=1")...)
	})
}

// The recomputation's value meets the slot from before the reset, so the present run's is left over.
func TestSlotFromBeforeAResetMayHaveOtherBytes(t *testing.T) {
	version := func(without, text string) declaration {
		return func(b *topology.Builder) migrateStream {
			in := judgedExcept(judgedIn, without)(b)
			topology.Top(in.GroupByKey(), "top", migrateBound, 2, judgedScore).Slots().
				MapValues(func(v string) jsontext.Value { return jsontext.Value(strings.ReplaceAll(v, "2", text)) }).
				To(topology.NewTopic("slots", serde.JSON[topology.Slot[string]](), serde.JSON[jsontext.Value]()))
			return in
		}
	}
	const ab, ba = `{"a":1,"b":2}`, `{"b":2,"a":1}`
	heldWorld(t, map[string]int32{"in": 1, "out": 1, "slots": 1}, func(w heldShop) {
		w.processes(version("", ab), w.record("in", 1, "k", "1"), w.record("in", 2, "k", "2")).ok("reset", "--execute")
		w.processes(version("1", ba))
		migrateBinary(w.World, "shop", version("1", ab)).exits(verbs.CannotTell, "reconcile", "--topic=slots")
	})
}
