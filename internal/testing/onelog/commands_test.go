//go:build scenarios

package onelog

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/order"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/commandtest"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func (w *world) env(declare job) *verbs.Env {
	config := w.Config("app")
	config.Kafka = []kgo.Opt{kgo.Dialer(w.Net.DialContext)}
	return &verbs.Env{Service: verbs.Service{Config: config, NoSideEffects: true,
		Topology: func(*registry.Registry) (*topology.Topology, error) { return builder(declare).Build() }}}
}

// verb runs a command of the application "app", checks its exit code, and returns its output.
func (w *world) verb(code int, declare job, line string, args ...string) string {
	w.T.Helper()
	e := w.env(declare)
	return commandtest.Run(w.T, e, code, line, args...)
}

func (w *world) saveTo(declare job) (dir string) {
	w.T.Helper()
	dir = w.T.TempDir()
	w.verb(0, declare, "savepoint create --execute", dir)
	return dir
}

func (w *world) startAs(app string, declare job) *apptest.Instance {
	w.last = w.Start(builder(declare), w.Config(app)).Ready()
	return w.last
}

func (w *world) eachOffset(app string, visit func(kadm.Offset, meta.Meta)) {
	all, err := w.Admin.FetchOffsets(context.Background(), app)
	w.OK(err)
	all.Each(func(o kadm.OffsetResponse) {
		m, err := meta.DecodeMeta(exactlyonce.SplitMetadata(o.Metadata))
		w.OK(err)
		visit(o.Offset, m)
	})
}

// cursorCounts returns how many offsets have a cursor, and after how many of them records are done.
func (w *world) cursorCounts(app string) (all, ahead int) {
	w.eachOffset(app, func(o kadm.Offset, m meta.Meta) {
		if m.Cursor != nil {
			all++
		}
		if m.Cursor != nil && m.Cursor.Seen > o.At {
			ahead++
		}
	})
	return all, ahead
}

// unevenly reads the first of two partitions of "in" much more slowly than the second.
func unevenly(declare job) job {
	return ordered(func(b *topology.Builder) {
		declare(b)
		b.Stream(in).Peek(func(id string, _ event) {
			<-time.After([]time.Duration{400 * ms, 50 * ms}[graph.Partition([]byte(id), 2)])
		})
	})
}

// stopInBacklog leaves done and waiting records mixed in a repartition topic.
func (w *world) stopInBacklog(declare job) {
	w.T.Helper()
	r := w.start(kolk.Config{Workers: 6}, unevenly(declare))
	isMixed := func() bool {
		_, ahead := w.cursorCounts("app")
		return ahead > 0
	}
	w.Until(minute, isMixed)
	w.OK(r.Stop())
	if !isMixed() {
		w.T.Fatal("no record after a committed offset is done")
	}
}

func (w *world) expectNoStamps(topic string) {
	w.T.Helper()
	for _, r := range w.Read(topic) {
		if slices.ContainsFunc(r.Headers, func(h kgo.RecordHeader) bool { return h.Key == order.Header }) {
			w.T.Fatalf("a record of %s has the header %s", topic, order.Header)
		}
	}
}

func (w *world) growTopics(partitions int, topics ...string) {
	_, err := w.Admin.UpdatePartitions(context.Background(), partitions, topics...)
	w.OK(err)
}

func passedOrders(b *topology.Builder) {
	rekeyed(b).MapValues(func(e event) string { return e.ID }).To(out)
}

// withoutPrices turns the results of pricedOrders into those of passedOrders.
func withoutPrices(lines []string) (all []string) {
	for _, line := range lines {
		all = append(all, strings.Fields(line)[0])
	}
	return all
}

func TestRestoreKeepsTheRecordsThatWait(t *testing.T) {
	order.LimitMemory(1)
	defer order.LimitMemory(0)
	inWorld(t, 2, func(w *world) {
		want, declare := w.trade(nil, 80, 50*ms), ordered(pricedOrders)
		w.stopInBacklog(pricedOrders)
		w.verb(0, declare, "savepoint restore --execute --application copy", w.saveTo(declare))
		if all, ahead := w.cursorCounts("copy"); all != 2 || ahead > 0 {
			w.T.Errorf("%d offsets have cursors, and %d of these are not empty", all, ahead)
		}
		w.startAs("copy", declare)
		w.Wait(3 * second)
		w.expect(want...)
	})
}

func TestRestoreMovesTheRecordsThatWaitToMorePartitions(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		want, declare := withoutPrices(w.trade(nil, 80, 50*ms)), ordered(passedOrders)
		w.stopInBacklog(passedOrders)
		dir := w.saveTo(declare)
		w.growTopics(6, "in")
		w.verb(0, declare, "savepoint restore --execute --application copy", dir)
		w.startAs("copy", declare)
		w.Wait(10 * second) // new partitions inherit the delay of the backlog, as of a slow producer
		if got := w.lines(); !slices.Equal(got, want) {
			w.T.Errorf("got %q", got)
		}
	})
}

func TestRestoreWithoutOrderedLeavesNoTraceOfIt(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		want := withoutPrices(w.trade(nil, 80, 50*ms))
		w.stopInBacklog(passedOrders)
		w.verb(0, passedOrders, "savepoint restore --execute --application copy", w.saveTo(passedOrders))
		w.expectNoStamps("copy-by-ref-repartition")
		if all, _ := w.cursorCounts("copy"); all > 0 {
			w.T.Errorf("%d offsets have cursors", all)
		}
		w.startAs("copy", passedOrders)
		w.Wait(3 * second)
		w.expect(want...)
	})
}

func TestRestoreToEarlierOffsetsSortsTheirRecordsAgain(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		want, declare := w.trade(nil, 10, 50*ms), ordered(pricedOrders)
		r := w.start(kolk.Config{}, declare)
		w.Wait(2 * second)
		w.OK(r.Stop())
		w.verb(0, declare, "savepoint restore --execute --application copy --from in=earliest,rows=earliest",
			w.saveTo(declare))
		w.startAs("copy", declare)
		w.Wait(2 * second)
		w.expect(slices.Concat(want, want)...)
	})
}

func TestNewPartitionsOfATableLoadNothingFirst(t *testing.T) {
	declare := ordered(func(b *topology.Builder) {
		numbers(rekeyed(b).JoinTable(b.Table("rows", rows.LoadFirst(), few), func(_, row event) event { return row }))
	})
	inWorld(t, 1, func(w *world) {
		key := keyIn("k", 1, 2)
		w.send(rows, event{ID: key, N: 1})
		r := w.start(kolk.Config{}, declare)
		w.Wait(2 * second)
		w.OK(r.Stop())
		dir := w.saveTo(declare)
		w.growTopics(2, "in", "rows")
		w.SendAtOnce(record(in, event{ID: "o", Ref: key, At: w.at(second)}),
			record(rows, event{ID: key, N: 2, At: w.at(2 * second)}))
		w.verb(0, declare, "savepoint restore --execute --application copy", dir)
		w.startAs("copy", declare)
		w.Wait(2 * second)
		w.expect(key + "=1")
	})
}

func TestCatchUpStopsAllSourcesAtOnePlace(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		want, declare := w.trade(nil, 80, 50*ms), ordered(pricedOrders)
		w.stopInBacklog(pricedOrders)
		w.verb(0, declare, "savepoint catch-up --execute")
		if _, ahead := w.cursorCounts("app"); ahead > 0 {
			w.T.Error("records still wait")
		}
		w.start(kolk.Config{}, declare)
		w.Wait(3 * second)
		w.expect(want...)
	})
}

// A tool that keeps the metadata sets the offsets back.
func TestMovedOffsetsLoseTheirPlaces(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		want, declare := w.trade(nil, 10, 50*ms), ordered(pricedOrders)
		r := w.start(kolk.Config{}, declare)
		w.Wait(2 * second)
		w.OK(r.Stop())
		var moved kadm.Offsets
		w.eachOffset("app", func(o kadm.Offset, m meta.Meta) {
			if m.Cursor == nil {
				o.At = 0
				moved.Add(o)
			}
		})
		w.OK(w.Admin.CommitAllOffsets(context.Background(), "app", moved))
		w.start(kolk.Config{AllowMovedOffsets: true}, declare)
		w.Wait(2 * second)
		w.expect(slices.Concat(want, want)...)
	})
}

func TestResetForgetsTheRecordsThatWait(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		want, declare := w.trade(nil, 80, 50*ms), ordered(pricedOrders)
		w.stopInBacklog(pricedOrders)
		want = append(want, w.lines()...)
		w.verb(0, declare, "reset --execute")
		w.start(kolk.Config{}, declare)
		w.Wait(3 * second)
		w.expect(want...)
	})
}

func TestReplayedLetterLeavesOtherRecordsWaiting(t *testing.T) {
	failing := func(id string) job {
		return func(b *topology.Builder) {
			rekeyed(b).TryMapValues(func(e event) (string, error) {
				if e.ID == id {
					return "", fmt.Errorf("%s fails", id)
				}
				return e.ID, nil
			}, topology.Named("check"), topology.OnError(topology.DeadLetter("other"))).To(out)
		}
	}
	inWorld(t, 2, func(w *world) {
		want := withoutPrices(w.trade(nil, 80, 50*ms))
		w.stopInBacklog(failing("o0"))
		w.expectNoStamps("other")
		w.verb(0, ordered(failing("")), "dlq replay --execute")
		w.start(kolk.Config{}, ordered(failing("")))
		w.Wait(3 * second)
		w.expect(want...)
		w.expectNoStamps("out")
		if got := slices.DeleteFunc(w.lines(), func(s string) bool { return s == want[0] }); !slices.Equal(got, want[1:]) {
			w.T.Errorf("got %q", got)
		}
	})
}

// One partition of the repartition topic never gets a record.
func TestBuildWithoutOrderedObeysTheCursorsAndThenRemovesThem(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		want := withoutPrices(w.trade(nil, 80, 50*ms))
		w.stopInBacklog(passedOrders)
		w.start(kolk.Config{Workers: 4}, passedOrders)
		w.Wait(3 * second)
		w.expect(want...)
		w.expectNoStamps("out")
		if all, _ := w.cursorCounts("app"); all > 0 {
			w.T.Errorf("%d offsets still have cursors, which 0.4.0 refuses", all)
		}
	})
}

func TestBuildsWithAndWithoutOrderedShareNoTasks(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		old := w.start(kolk.Config{}, passedOrders)
		next := w.Start(builder(ordered(passedOrders)), w.Config("app"))
		want := w.trade(nil, 10, second)
		if a, b := len(old.App.Health().Tasks), len(next.App.Health().Tasks); a != 4 || b != 0 {
			w.T.Errorf("the old build has %d tasks, and the new one %d", a, b)
		}
		w.OK(old.Stop())
		w.expect(withoutPrices(w.trade(want, 10, second))...)
	})
}

func TestDualRunWithOrdered(t *testing.T) {
	with := ordered(pricedOrders)
	for name, builds := range map[string][2]job{
		"both": {with, with}, "old": {with, pricedOrders}, "new": {pricedOrders, with},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 2, func(w *world) {
				w.start(kolk.Config{}, builds[0])
				want := w.trade(nil, 2, second)
				w.verb(0, builds[1], "dualrun start b --execute")
				w.startAs(graph.DualName("app", "b"), builds[1])
				want = w.trade(want, 2, second)
				w.verb(0, builds[1], "dualrun compare b --execute")
				w.verb(0, builds[1], "dualrun cutover b --execute")
				want = w.trade(want, 2, 2*second)
				w.expect(want...)
			})
		})
	}
}

func TestDualRunFromABacklogIsEqualUnlessItHasAFlaw(t *testing.T) {
	flawed := func(b *topology.Builder) {
		rekeyed(b).JoinTable(table(b), func(o, p event) string { return fmt.Sprint(o.ID, " at ", min(p.N, 78)) }).To(out)
	}
	for code, declare := range map[int]job{0: ordered(pricedOrders), verbs.Negative: ordered(flawed)} {
		inWorld(t, 2, func(w *world) {
			w.trade(nil, 80, 50*ms)
			w.stopInBacklog(pricedOrders)
			dir := w.saveTo(declare)
			w.start(kolk.Config{}, ordered(pricedOrders))
			w.verb(0, declare, "dualrun start b --execute --savepoint", dir)
			w.startAs(graph.DualName("app", "b"), declare)
			w.verb(code, declare, "dualrun compare b --execute")
		})
	}
}

func TestSavepointOfARunningBacklogChangesNoResult(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		want, declare := w.trade(nil, 160, 50*ms), ordered(pricedOrders)
		w.start(kolk.Config{Workers: 4}, unevenly(pricedOrders))
		dir := w.saveTo(declare)
		if len(w.lines()) == len(want) {
			w.T.Error("the backlog has ended before the savepoint")
		}
		w.Wait(minute)
		w.expect(want...)
		w.verb(0, declare, "reconcile --start", dir)
	})
}

func TestStateMovesToMorePartitionsAfterAStopInABacklog(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		want, declare := w.trade(nil, 80, 50*ms), ordered(pricedOrders)
		w.stopInBacklog(pricedOrders)
		w.growTopics(4, "in", "rows")
		w.verb(0, declare, "savepoint catch-up --execute")
		w.verb(0, declare, "savepoint restore --execute --application copy", w.saveTo(declare))
		w.startAs("copy", declare)
		w.Wait(10 * second)
		w.expect(want...)
	})
}

func TestUnreadRecordsOfARemovedBranchBlockNoRestore(t *testing.T) {
	plain := func(b *topology.Builder) { kinds(b.Stream(in)) }
	counted := func(topic, output string) job {
		return func(b *topology.Builder) {
			b.Stream(in).Repartition(topic).GroupByKey().Count("n", few).To(topology.JSONTopic[int64](output))
		}
	}
	const restore = "savepoint restore --application copy"
	for name, c := range map[string]struct {
		before, after job
		code          int // until the new build has processed a record
	}{
		"stateless":     {passedOrders, plain, verbs.Negative},
		"removed store": {counted("by-ref", "other"), plain, 0},
		"kept output":   {counted("by-ref", "out"), plain, verbs.Negative},
		"kept store":    {counted("by-ref", "other"), counted("another", "out"), verbs.Negative},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 1, func(w *world) {
				process := func(declare job) {
					w.send(in, event{ID: "o", Ref: "tea"})
					w.start(kolk.Config{}, declare)
					w.Wait(second)
					w.OK(w.last.Stop())
				}
				process(c.before)
				w.produce(record(timed("app-by-ref-repartition"), event{ID: "unread"}))
				w.verb(c.code, c.after, restore, w.saveTo(c.before))
				process(plain)
				if got := w.verb(0, plain, restore, w.saveTo(plain)); !strings.Contains(got, "branch was removed") {
					w.T.Errorf("got %s", got)
				}
			})
		})
	}
}

func TestSavepointNoticesAnInstanceThatStartsDuringTheCopy(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		declare := func(b *topology.Builder) { b.Stream(rows).GroupByKey().Count("n", few) }
		w.send(rows, event{ID: "tea"})
		w.start(kolk.Config{}, declare)
		w.Wait(second)
		w.OK(w.last.Stop())
		target, err := w.env(declare).Target()
		w.OK(err)
		c, err := admin.Open(w.T.Context(), target.Admin())
		w.OK(err)
		defer c.Close()
		start := sync.OnceFunc(func() { w.start(kolk.Config{}, declare) })
		o := savepoint.CreateOptions{Progress: func(_, _ int64) { start() }}
		_, err = savepoint.Create(w.T.Context(), c, w.T.TempDir(), o)
		if err == nil || !strings.Contains(err.Error(), "instances has changed") {
			w.T.Errorf("got %v", err)
		}
	})
}
