//go:build scenarios

package sortedcommands

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
)

const shadow = "app-dualrun-v2"

func TestPauseKeepsRecordsWaiting(t *testing.T) {
	inWorlds(t, func(w *world) {
		w.start("app")
		for range 2 {
			w.run(0, "pause --execute").Lacks("stay unread")
			w.Wait(3 * time.Second)
			w.run(0, "resume --execute")
			w.Wait(time.Second)
		}
		w.equalsBatch()
	})
}

func TestRestoreKeepsRecordsWaiting(t *testing.T) {
	inWorlds(t, func(w *world) {
		w.start("app")
		w.run(0, "pause --execute")
		dir := w.save()
		w.stop("app")
		w.run(0, "savepoint restore --application heir --execute", dir)
		w.start("heir")
		w.equalsBatch()
	})
}

// grow stops the application, and doubles the partitions of its inputs a second later.
func (w *world) grow() {
	w.stop("app")
	w.Wait(time.Second)
	grown, err := w.Admin.UpdatePartitions(w.T.Context(), 4, "orders", "prices")
	w.OK(errors.Join(err, grown.Error()))
	w.Client.ForceMetadataRefresh()
	w.Wait(2 * time.Second)
}

func TestRestoreMovesWaitingRecordsToMorePartitions(t *testing.T) {
	inWorlds(t, func(w *world) {
		w.start("app")
		w.grow()
		w.run(0, "savepoint catch-up --execute")
		w.run(0, "savepoint restore --replace --by-key silences --execute", w.save())
		w.start("app")
		w.equalsBatch()
	}, ownTopic, onTheWay)
}

// The topic of Repartitioned has another name than the sorting topic, whose records it must get.
func TestRestoreMovesWaitingRecordsToTheTopicOfRepartitioned(t *testing.T) {
	for _, areBoth := range []bool{false, true} {
		inWorlds(t, func(w *world) {
			w.start("app")
			w.grow()
			dir := w.save()
			w.reroutes, w.reroutesTopics = 4, areBoth
			w.run(0, "savepoint restore --replace --by-key silences --execute", dir)
			w.start("app")
			w.equalsBatch()
		}, ownTopic)
	}
}

// The old partitions have prices that are later than slow orders in the new ones.
func TestCatchUpIsRefusedIfItWouldPassRecordsInNewPartitions(t *testing.T) {
	inWorlds(t, func(w *world) {
		w.start("app")
		w.grow()
		w.run(verbs.Negative, "savepoint catch-up --execute").Says("read the inputs through repartition topics")
		dir := w.save()
		w.reroutes = 4
		w.run(0, "savepoint restore --replace --by-key silences --execute", dir)
		w.start("app")
		w.equalsBatch()
	}, logRows)
}

func TestTakeOverIsRefusedIfWaitingRecordsWouldSkipABranch(t *testing.T) {
	const cause = "records wait there to be sorted, and would skip"
	inWorlds(t, func(w *world) {
		w.start("app")
		w.stop("app")
		w.reroutes, w.countsFirst = 2, true
		if err := w.Start(w.declare(), w.config("app")).Failed(); !strings.Contains(fmt.Sprint(err), cause) {
			w.T.Errorf("the start ends with %v, want %q", err, cause)
		}
		w.reroutes = 0
		w.start("app")
		w.grow()
		dir := w.save()
		w.reroutes = 4
		w.run(verbs.Negative, "savepoint restore --replace --by-key silences --execute", dir).Says(cause)
		w.countsFirst = false
		w.run(0, "savepoint restore --replace --by-key silences --execute", dir)
		w.start("app")
		w.equalsBatch()
	}, logRows)
}

func TestCatchUpLeavesRepartitionedRowsInLogOrderUnread(t *testing.T) {
	inWorlds(t, func(w *world) {
		w.reroutes = 2
		w.start("app")
		w.grow()
		w.run(0, "savepoint catch-up --execute")
		w.start("app")
		w.equalsBatch()
	}, logRows)
}

func TestCatchUpTakesRowsInLogOrderThatPrecedeTheNewPartitions(t *testing.T) {
	inWorlds(t, func(w *world) {
		w.start("app")
		w.stopProducers()
		w.send(prices, "a", event{5, time.Now().UnixMilli()})
		w.grow()
		w.stops.Store(false)
		w.producers.Go(w.produce)
		w.Wait(2 * time.Second)
		w.run(0, "savepoint catch-up --execute")
		w.run(0, "savepoint restore --replace --by-key silences --execute", w.save())
		w.start("app")
		w.equalsBatch()
	}, logRows)
}

// overtakeRow stops the application when it has taken the last price of the key "z" in the log. The
// price before it is later in time, and still waits.
func (w *world) overtakeRow() {
	now := time.Now().UnixMilli()
	w.send(prices, "z", event{1, now})
	w.send(prices, "z", event{2, now - 1800})
	w.Wait(900 * time.Millisecond)
	w.stop("app")
}

func (w *world) expectLastRow() {
	if got := w.table("rates")["z"]; got != 2 {
		w.T.Errorf("the price is %d, want 2", got)
	}
}

func TestSwitchToUnorderedKeepsTheLastRowOfTheLog(t *testing.T) {
	inWorlds(t, func(w *world) {
		w.start("app")
		w.overtakeRow()
		w.isUnordered = true
		w.start("app")
		w.expectLastRow()
	}, onTheWay)
}

func TestRestoreForUnorderedKeepsTheLastRowOfTheLog(t *testing.T) {
	inWorlds(t, func(w *world) {
		w.start("app")
		w.overtakeRow()
		dir := w.save()
		w.isUnordered = true
		w.run(verbs.Negative, "savepoint restore --replace --execute", dir).Says("use the build of the savepoint")
		w.isUnordered = false
		w.run(0, "savepoint restore --replace --execute", dir)
		w.isUnordered = true
		w.start("app")
		w.expectLastRow()
	}, onTheWay)
}

func TestRestoreKeepsTheLastRowOfTheLog(t *testing.T) {
	inWorlds(t, func(w *world) {
		w.start("app")
		w.overtakeRow()
		w.run(0, "savepoint restore --replace --execute", w.save())
		w.start("app")
		w.expectLastRow()
	})
}

func TestRestoreOfASavepointFromBeforeTheSorting(t *testing.T) {
	inWorlds(t, func(w *world) {
		w.start("app")
		w.stop("app")
		dir := w.save()
		w.way = ownTopic
		w.areQuick.Store(false)
		w.run(0, "savepoint restore --replace --execute", dir)
		w.start("app")
		w.equalsBatch()
	}, unsorted)
}

func TestRecomputationStartsFromBeforeTheSorting(t *testing.T) {
	inWorlds(t, func(w *world) {
		w.start("app")
		dir := w.save()
		w.stop("app")
		w.way = ownTopic
		w.areQuick.Store(false)
		w.start("app")
		w.run(0, "reconcile --start", dir, "--end", w.save())
		w.run(0, "backfill chains --execute --no-save --start", dir).Lacks("has failed")
		w.equalsBatch()
	}, unsorted)
}

func TestDualRunBringsTheSortingAndTakesItBack(t *testing.T) {
	inWorlds(t, func(w *world) {
		w.start("app")
		w.way = ownTopic
		w.run(0, "dualrun start v2 --execute")
		w.start(shadow)
		w.run(0, "dualrun compare v2 --execute")
		w.run(0, "dualrun cutover v2 --execute")
		w.Wait(3 * time.Second)
		w.run(0, "dualrun cutover v2 --execute --back")
		w.equalsBatch()
	}, unsorted)
}

func TestBackfillUnderTraffic(t *testing.T) {
	inWorlds(t, func(w *world) {
		w.start("app")
		dir := w.save()
		for _, start := range []string{"", "--start " + dir} {
			w.stop("app")
			w.hasBug = true
			w.start("app")
			w.stop("app")
			w.hasBug = false
			w.start("app")
			w.run(0, "backfill chains count --execute --no-save "+start).Lacks("has failed")
			w.run(0, "reconcile --end", w.save())
		}
		w.equalsBatch()
	})
}

func TestReconcileUnderTraffic(t *testing.T) {
	inWorlds(t, func(w *world) {
		w.start("app")
		start := w.save()
		for range 3 {
			w.run(0, "reconcile")
			w.Wait(700 * time.Millisecond)
		}
		end := w.save()
		w.run(0, "reconcile --start", start, "--end", end).Lacks("changed")
		w.hasBug = true
		w.run(verbs.Negative, "reconcile --store chains --end", end)
		w.hasBug = false
		w.equalsBatch()
		w.run(0, "reconcile")
		w.run(0, "explain chains a").Says("orders/").Lacks("repartition")
	})
}

func TestDualRunUnderTraffic(t *testing.T) {
	inWorlds(t, func(w *world) {
		w.start("app")
		w.run(0, "dualrun start v2 --execute")
		w.start(shadow)
		w.run(0, "dualrun compare v2 --execute")
		w.run(0, "dualrun cutover v2 --execute")
		w.Wait(2 * time.Second)
		w.run(0, "dualrun cutover v2 --execute --back")
		w.equalsBatch()
	})
}

func TestCutIsRefusedIfItWouldDrainTheLiveVersion(t *testing.T) {
	inWorlds(t, func(w *world) {
		w.start("app")
		w.way = logRows
		w.run(0, "dualrun start v2 --from earliest --execute")
		w.start(shadow)
		w.run(verbs.Negative, "dualrun compare v2 --execute").Says("do not sort their inputs alike")
		w.equalsBatch()
	}, ownTopic)
}

// The slow orders are stragglers only in the live version, which gives them later places. Cut by
// time, they would wait in the version that loses the outputs, and be done in the other.
func TestCutoverToAnotherDelayLosesNoResult(t *testing.T) {
	inWorlds(t, func(w *world) {
		w.delay, w.lacksTimers = 200*time.Millisecond, true
		w.start("app")
		w.delay = 3 * time.Second
		w.run(0, "dualrun start v2 --execute")
		w.start(shadow)
		w.run(verbs.Negative, "dualrun cutover v2 --execute").Says("do not sort their inputs alike")
		w.cutOverAtRest()
	}, ownTopic)
}

// The last orders wait in the live version, and are done in the other.
func TestCutoverToOtherEventTimesLosesNoResult(t *testing.T) {
	inWorlds(t, func(w *world) {
		w.lacksTimers = true
		w.start("app")
		w.backdates = time.Second
		w.run(0, "dualrun start v2 --execute")
		w.start(shadow)
		w.run(verbs.Negative, "dualrun cutover v2 --execute").Says("only app has yet to sort orders/")
		w.cutOverAtRest()
	}, ownTopic, onTheWay)
}

// cutOverAtRest stops the producers for a cut-over. Each order must have one bill then.
func (w *world) cutOverAtRest() {
	w.stopProducers()
	w.run(0, "dualrun cutover v2 --execute")
	w.end()
	w.Wait(10 * time.Second)
	events, _ := w.batch(0)
	if got, want := len(w.Read("bills")), len(events["bills"]); got != want {
		w.T.Errorf("there are %d bills for %d orders", got, want)
	}
}

func TestDeadLetterIsReplayedOnce(t *testing.T) {
	inWorlds(t, func(w *world) {
		w.start("app")
		w.stopProducers()
		w.Wait(3 * time.Second)
		bad, partition := event{7, time.Now().UnixMilli()}, graph.Partition([]byte("a"), 2)
		w.failsAt.Store(bad.At)
		w.send(orders, "a", bad)
		w.Wait(3 * time.Second)
		w.failsAt.Store(0)
		listed := w.run(0, "dlq list").Lacks("this build has no node")
		if w.way != onTheWay {
			ends, err := w.Admin.ListEndOffsets(w.T.Context(), "orders")
			w.OK(err)
			listed.Says(fmt.Sprintf("orders/%d@%d", partition, ends["orders"][partition].Offset-1))
		}
		w.run(0, "dlq replay --execute --state waiting,risky")
		w.Wait(3 * time.Second)
		w.run(0, "dlq replay --execute --state waiting,risky")
		w.Wait(3 * time.Second)
		_, tables := w.batch(0)
		if got, want := w.table("chains")["a"], tables["chains"]["a"]; got != want {
			w.T.Errorf("the chain is %d, want %d", got, want)
		}
	})
}

// The order waits to be sorted in the savepoint, and its copy is in the input.
func TestReplayedOrderCountsOnceAfterATakeOver(t *testing.T) {
	for _, c := range []struct{ areBoth, failsAfterRestore bool }{{false, false}, {true, false}, {true, true}} {
		inWorlds(t, func(w *world) {
			w.start("app")
			w.stopProducers()
			w.Wait(3 * time.Second)
			bad := event{7, time.Now().UnixMilli()}
			w.failsAt.Store(bad.At)
			w.send(orders, "a", bad)
			w.Wait(500 * time.Millisecond)
			w.stop("app")
			dir := w.save()
			if c.failsAfterRestore {
				w.run(0, "savepoint restore --replace --execute", dir)
			}
			w.start("app")
			w.failsAt.Store(0)
			w.run(0, "dlq replay --execute --state waiting,risky")
			w.Wait(3 * time.Second)
			w.grow()
			w.reroutes, w.reroutesTopics = 4, c.areBoth
			w.run(0, "savepoint restore --replace --by-key silences --execute", dir)
			w.start("app")
			w.send(orders, "a", event{1, time.Now().UnixMilli()}) // else the output keeps the chain of the old run
			w.Wait(5 * time.Second)
			_, tables := w.batch(0)
			if got, want := w.table("chains")["a"], tables["chains"]["a"]; got != want {
				w.T.Errorf("the chain is %d, want %d", got, want)
			}
		}, ownTopic)
	}
}

func TestWaitingRecordsBringNoErasedKeyBack(t *testing.T) {
	inWorlds(t, func(w *world) {
		w.start("app")
		for _, line := range []string{"state erase last z --execute", "state erase --all-stores z --execute"} {
			w.send(orders, "z", event{1, time.Now().UnixMilli()})
			w.Wait(300 * time.Millisecond)
			w.run(0, line)
			w.Wait(3 * time.Second)
			if n, ok := w.table("last")["z"]; ok {
				w.T.Errorf("%s has left the row %d", line, n)
			}
		}
	})
}

func TestResetDropsWaitingRecords(t *testing.T) {
	inWorlds(t, func(w *world) {
		w.start("app")
		w.stop("app")
		w.run(0, "reset --execute")
		w.start("app")
		end := w.end()
		w.Wait(5 * time.Second)
		_, tables := w.batch(end)
		if got := w.table("total")["all"]; got != tables["total"]["all"] {
			w.T.Errorf("the total is %d, want %d", got, tables["total"]["all"])
		}
	})
}

func TestBatchRunsKeepRecordsWaiting(t *testing.T) {
	inWorlds(t, func(w *world) {
		for range 3 {
			w.Wait(4 * time.Second)
			w.run(0, "run", "--until-end", "--keep-open")
		}
		if len(w.Read("bills")) == 0 {
			w.T.Error("the runs have sent no bill")
		}
		end := w.end()
		w.Wait(2 * time.Second)
		w.run(0, "run", "--until-end")
		w.compare(end)
	})
}

func TestReportsFindNoFault(t *testing.T) {
	inWorlds(t, func(w *world) {
		w.start("app")
		w.run(0, "doctor").Says("sampled keys lies in a wrong partition")
		w.run(0, "status").Says("Nothing needs attention")
		w.equalsBatch()
		w.run(0, "status").Says("lag 0")
	}, ownTopic)
}
