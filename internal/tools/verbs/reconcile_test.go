//go:build scenarios

package verbs_test

import (
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/cluster/admin/admintest"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/shoptest"
	"github.com/kolkstreams/kolk/internal/tools/diff"
	"github.com/kolkstreams/kolk/internal/tools/reconcile"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// audited is the shop with three closed hours and an open one.
type audited struct {
	binary
	shoptest.Shop
	w     *apptest.World
	input []*kgo.Record
}

func withAudited(t *testing.T, body func(a *audited)) {
	t.Parallel()
	a := new(audited)
	apptest.RunAt(t, shoptest.At(5000), a.Topics(2), func(w *apptest.World) {
		a.w, a.binary = w, binaryOf(w, "shop", func() *topology.Builder { return a.Builder() })
		a.input = produce(w, a.Plans(), a.Events(0, 400))
		body(a)
	})
}

// process runs the application over the input so far, and then over each list.
func (a *audited) process(lists ...[]*kgo.Record) {
	_, stop := a.start()
	defer stop()
	for _, list := range append([][]*kgo.Record{nil}, lists...) {
		a.input = append(a.input, produce(a.w, list)...)
		a.w.Settled("shop", "events", "plans", "shop-by-customer-repartition")
		a.w.Wait(3 * time.Second)
	}
}

func (a *audited) event(customer string, cents int64, i int) []*kgo.Record {
	e := shoptest.Event{ID: fmt.Sprint("x", i), Customer: customer, Cents: cents}
	return []*kgo.Record{a.Record(e, shoptest.At(i))}
}

// plant writes a total into the changelog, shift partitions from its own.
func (a *audited) plant(customer string, shift int32, value []byte) {
	key := []byte(customer)
	a.w.SendN(1, func(int) *kgo.Record {
		p := (graph.Partition(key, 2) + shift) % 2
		return &kgo.Record{Topic: "shop-totals-changelog", Partition: p, Key: key, Value: value}
	})
}

func (a *audited) total(customer string, more int64) []byte {
	t := a.Batch(a.input).Totals[customer]
	return fmt.Appendf(nil, `{"cents": %d, "events": %d}`, t.Cents+100*more, t.Events+more)
}

// finds checks which rows a comparison lists.
func (o outcome) finds(want ...string) outcome {
	o.t.Helper()
	var result struct{ Reports []diff.Report }
	var got []string
	o.decode(&result)
	for _, r := range result.Reports {
		for _, row := range r.Rows {
			got = append(got, fmt.Sprint(r.Name, " ", text.Plain(row.Key), " ", row.Kind))
		}
	}
	if slices.Sort(got); !slices.Equal(slices.Compact(got), want) {
		o.t.Errorf("%q lists %q, want %q\n%s", o.args, got, want, o.stdout)
	}
	return o
}

func TestReconcileNamesExactlyThePlantedFaults(t *testing.T) {
	withAudited(t, func(a *audited) {
		a.IsOrdered = true
		a.process()
		allow := admintest.ForbidWrites(t, a.w.Fake)
		a.ok("reconcile").says("store totals equal 40", "topic hourly equal 120", "from 440 input records",
			"not compared: store seen")
		a.exits(4, "reconcile", "--until", "2020-01-01").says("nothing to compare")
		a.exits(2, "reconcile", "--store", "total").says("it has store plans")
		allow()

		a.plant("c1", 0, a.total("c1", -1))
		a.plant("c2", 0, a.total("c2", 1))
		a.plant("c3", 0, nil)
		a.plant("c3", 1, a.total("c3", 0))
		a.plant("c4", 0, a.total("c4", 0)) // other bytes of the same value
		finals := a.w.Read("hourly")
		of := func(key string) int {
			return slices.IndexFunc(finals, func(r *kgo.Record) bool { return strings.HasPrefix(string(r.Key), key+"\x00") })
		}
		finals[of("c5")] = new(*finals[of("c6")])
		_, err := a.w.Admin.DeleteTopics(a.w.T.Context(), "hourly")
		a.w.OK(err)
		a.w.Create("hourly", 2)
		a.w.SendN(len(finals), func(i int) *kgo.Record { return finals[i] })
		a.exits(3, "reconcile", "-o", "json").finds("store totals c1 different", "store totals c2 different",
			"store totals c3 extra", "store totals c3 missing", "topic hourly c5 missing", "topic hourly c6 extra")
		a.ok("reconcile", "--since", "2023-11-14 02:00", "--zone", "Europe/Berlin").says("topic hourly equal 80")
		a.exits(3, "explain", "totals", "c1").says("the application has", "shop reconcile --store totals")

		a.NoSideEffects = false
		a.exits(3, "reconcile").says("NoSideEffects")
		a.exits(3, "explain", "totals", "c1").says("NoSideEffects")
	})
}

func TestReconcileFindsAKeyThatAProducerHasSplit(t *testing.T) {
	withAudited(t, func(a *audited) {
		stray := a.Plan("c1", "basic")
		stray.Partition = 1 - graph.Partition(stray.Key, 2)
		a.w.SendN(1, func(int) *kgo.Record { return stray })
		a.process()
		a.exits(3, "reconcile", "-o", "json").finds("store plans c1 extra").says("has this key too")
	})
}

// slowOffsets makes a client wait for committed offsets.
type slowOffsets struct{}

func (slowOffsets) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == int16(kmsg.OffsetFetch) {
		<-time.After(110 * time.Millisecond)
	}
}

// reconcileLoad sends a list every 20 ms, and lets time pass while a verb reads.
func reconcileLoad(w *apptest.World, b *binary, list func(i int) []*kgo.Record) (stop func()) {
	b.Config.Kafka = append(slices.Clip(b.Config.Kafka), kgo.WithHooks(slowOffsets{}), admintest.ReadsOnly(w.T))
	quit := make(chan bool)
	go func() {
		for i := 0; ; i++ {
			select {
			case <-quit:
				return
			case <-time.After(20 * time.Millisecond):
				w.Client.ProduceSync(w.T.Context(), list(i)...)
			}
		}
	}()
	return func() { quit <- true }
}

func TestReconcileFindsAPlantedFaultBesideRowsThatMove(t *testing.T) {
	withAudited(t, func(a *audited) {
		a.IsOrdered = true
		produce(a.w, []*kgo.Record{a.Plan("quiet", "gold")})
		a.process(a.event("quiet", 10, 400))
		_, stop := a.start()
		defer stop()
		defer reconcileLoad(a.w, &a.binary, func(i int) []*kgo.Record { return a.Events(400+i, 401+i) })()
		a.ok("reconcile")
		a.plant("quiet", 0, a.total("quiet", 1))
		a.exits(3, "reconcile", "-o", "json").finds("store totals quiet different")
	})
}

func TestReconcileAcceptsGroupsThatLastForOneCommit(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"in": 1}, func(w *apptest.World) {
		app := binaryOf(w, "app", func() *topology.Builder {
			b, keys := topology.NewUnordered(), store.FiniteKeys(1000)
			b.Table("rows", topology.NewTopic("in", serde.String(), serde.String()), keys).OnCommit().
				GroupBy(func(_, v string) (string, string) { return v, v }).
				CountDistinct("groups", keys, func(v string) string { return v })
			return b
		})
		app.Config.CommitEvery = 10 * time.Millisecond
		_, stop := app.start()
		defer stop()
		defer reconcileLoad(w, &app, func(i int) []*kgo.Record {
			return []*kgo.Record{{Topic: "in", Key: []byte("k"), Value: fmt.Append(nil, i)}}
		})()
		w.Wait(time.Second)
		app.ok("reconcile", "--store", "groups")
	})
}

func TestReconcileAcceptsGroupsOfAJoinThatLastForOneCommit(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"left": 1, "right": 1}, func(w *apptest.World) {
		app := binaryOf(w, "app", func() *topology.Builder {
			b, keys := topology.NewUnordered(), store.FiniteKeys(1000)
			left := b.Table("left", topology.NewTopic("left", serde.String(), serde.String()), keys).OnCommit()
			right := b.Table("right", topology.NewTopic("right", serde.String(), serde.String()), keys).OnCommit()
			left.Join(right, func(l, r string) string { return l + "+" + r }).Stored("joined").
				GroupBy(func(_, v string) (string, string) { return v, v }).
				CountDistinct("groups", keys, func(v string) string { return v })
			return b
		})
		app.Config.CommitEvery = 10 * time.Millisecond
		_, stop := app.start()
		defer stop()
		defer reconcileLoad(w, &app, func(i int) []*kgo.Record {
			key, value := []byte("k"), fmt.Append(nil, i)
			return []*kgo.Record{{Topic: "left", Key: key, Value: value}, {Topic: "right", Key: key, Value: value}}
		})()
		w.Wait(time.Second)
		app.ok("reconcile", "--store", "groups")
	})
}

func TestReconcileCannotTellWhereArrivalOrderMatters(t *testing.T) {
	withAudited(t, func(a *audited) {
		produce(a.w, a.event("c2", 10, 1)) // counts in a backlog
		a.process(a.event("c2", 20, 2), []*kgo.Record{a.Plan("c1", "gold")})
		a.exits(4, "reconcile", "--topic", "hourly", "-o", "json").
			finds("topic hourly c1 unknown", "topic hourly c2 unknown").says("New in place of NewUnordered")
	})
}

func TestReconcileClosesWindowsAsTheApplicationDid(t *testing.T) {
	withAudited(t, func(a *audited) {
		a.Config.CloseIdle = time.Second
		a.process(a.Events(400, 490), a.event("c1", 1, 1))
		_, stop := a.start()
		defer stop()
		a.w.Wait(3 * time.Minute)
		a.ok("reconcile").says("topic hourly equal 160")
	})
}

func TestReconcileNeedsASavepointBeyondRetention(t *testing.T) {
	withAudited(t, func(a *audited) {
		a.IsOrdered = true
		first, second := filepath.Join(t.TempDir(), "a"), filepath.Join(t.TempDir(), "b")
		a.process()
		a.ok("savepoint", "create", first, "--execute")
		ends, err := a.w.Admin.ListEndOffsets(a.w.T.Context(), "events")
		a.w.OK(err)
		_, err = a.w.Admin.DeleteRecords(a.w.T.Context(), ends.Offsets())
		a.w.OK(err)
		a.process(a.Events(390, 500)) // begins with duplicates
		a.exits(4, "reconcile").says("retention has removed records of events; give --start a later savepoint")
		a.ok("savepoint", "create", second, "--execute")
		a.process(a.Events(500, 620))
		a.plant("c1", 0, a.total("c1", 1))
		a.ok("reconcile", "--start", first, "--end", second).says("topic hourly equal 40", "from 110 input records")
		a.exits(3, "reconcile", "--start", first, "-o", "json").finds("store totals c1 different")
		a.exits(2, "reconcile", "--start", second, "--end", first).says("later than the end")
		a.ok("explain", "totals", "c2", "--start", first).says("the same value")
	})
}

func TestReconcileKnowsSkippedRecords(t *testing.T) {
	withAudited(t, func(a *audited) {
		a.process()
		produce(a.w, a.event("c1", -5, 400))
		err := a.w.Start(a.Builder(), a.w.Config("shop")).Failed()
		a.Config.SkipRecords = regexp.MustCompile(`shop-by-customer-repartition/\d@\d+`).FindAllString(err.Error(), 1)
		a.process()
		a.ok("reconcile")
		a.Refunds = true
		a.exits(4, "reconcile", "--store", "totals").says("the application skips shop-by-customer-repartition/")
	})
}

func TestReconcileKnowsDeadLettersOfAnEarlierBuild(t *testing.T) {
	withAudited(t, func(a *audited) {
		a.w.Create("dead", 1)
		a.Config.OnProcessError = topology.DeadLetter("dead")
		a.process(a.event("c1", -5, 400))
		a.ok("reconcile")
		a.Refunds = true
		a.exits(4, "reconcile", "--store", "totals", "-o", "json").finds("store totals c1 unknown").says("dead letters")
		a.ok("dlq", "replay", "--execute")
		a.process()
		a.ok("reconcile")
	})
}

func TestReconcileKnowsRestores(t *testing.T) {
	withAudited(t, func(a *audited) {
		dir := filepath.Join(t.TempDir(), "a")
		a.process()
		a.plant("initial", 0, a.total("c1", 0))
		a.ok("savepoint", "create", dir, "--execute")
		a.Config.Application = "copy"
		a.ok("savepoint", "restore", dir, "--execute")
		a.exits(4, "reconcile").says("`savepoint restore` or `dualrun start` has set")
		a.ok("reconcile", "--start", dir).says("store totals equal 41")
	})
}

func TestReconcileKnowsCorrections(t *testing.T) {
	stateOfShop(t, func(r *stateRig) {
		var s shoptest.Shop
		r.run("a")
		totalsBecome(r.w, s, produce(r.w, s.Plans(), s.Events(0, 60)))
		r.correct(0, "erase", "totals", "c7")
		r.exits(4, "reconcile", "-o", "json").finds("store totals c7 unknown", "topic totals c7 unknown").
			says("`state erase` has changed a row of totals")
	})
}

func TestReconcileWithAFile(t *testing.T) {
	withAudited(t, func(a *audited) {
		a.process()
		a.NoSideEffects = false
		batch := a.Batch(a.input)
		open := shoptest.Start.Add(3 * time.Hour).UnixMilli()
		a.stdin = fmt.Sprintf("customer,hour,sum\nc1,%d,1\n", open)
		a.exits(4, "reconcile", "--topic=hourly", "--file=-").says("still open")
		maps.DeleteFunc(batch.Hourly, func(h shoptest.Hour, _ int64) bool { return h.Start == open })
		hourly := func(head, row, layout string, more ...string) []string {
			a.stdin = head
			for h, cents := range batch.Hourly {
				a.stdin += fmt.Sprintf(row, h.Customer, time.UnixMilli(h.Start).UTC().Format(layout), cents)
			}
			return append([]string{"reconcile", "--topic", "hourly", "--file", "-"}, more...)
		}
		german := func(more ...string) []string {
			return hourly("\ufeffUmsatz;;\r\n\r\nKUNDE;Stunde;Summe\r\n", "%s;%s;%d,00\r\n;;\r\n", "02.01.2006 15:04", more...)
		}
		a.ok(hourly("customer,hour,sum\n", "%s,%s,%d\n", "2006-01-02 15:04:05-07")...).
			says("equal: 120 rows", "customer=key, hour=start, sum=value")
		a.ok(german()...).says("equal: 120 rows")
		a.ok(hourly("", `{"who":%q,"when":%q,"sum":%d.0}`+"\n", time.RFC3339)...).says("equal: 120 rows")
		two := hourly("customer,hour,sum,count\n", "%s,%s,%d,1\n", time.RFC3339)
		a.exits(2, two...).says("--column NAME=value")
		a.ok(append(two, "--column", "Sum=value")...).says("equal: 120 rows")
		batch.Hourly[shoptest.Hour{Customer: "c1", Start: shoptest.Start.UnixMilli()}]++
		a.exits(4, german()...).says("--zone UTC")
		a.exits(3, german("--zone", "UTC", "-o", "json")...).finds("topic hourly c1 different")

		// The batch job caps prices, and the application does not.
		a.stdin = "Customer,Cents,Events\nnobody,,\n"
		other, wrong := shoptest.Shop{Cap: 950}.Batch(a.input).Totals, []string{}
		for _, key := range slices.Sorted(maps.Keys(other)) {
			if a.stdin += fmt.Sprintf("%s,%d,%d\n", key, other[key].Cents, other[key].Events); other[key] != batch.Totals[key] {
				wrong = append(wrong, "store totals "+key+" different")
			}
		}
		totals := []string{"reconcile", "--store", "totals", "--file", "-", "-o", "json"}
		a.exits(3, totals...).finds(wrong...)
		produce(a.w, a.Events(400, 401))
		a.exits(4, totals...).says("not at rest")
	})
}

func TestExplainListsTheRecordsOfAKey(t *testing.T) {
	withAudited(t, func(a *audited) {
		a.process(a.event("stranger", 1, 400), a.event("c21", 1, 1))
		var want, got []string
		seen, before := make(map[string]bool), ""
		for _, r := range a.input {
			if name := current.RecordName(r.Topic, r.Partition, r.Offset); strings.Contains(string(r.Value), `"c21"`) {
				want = append(want, name+map[bool]string{true: "duplicate"}[seen[string(r.Key)]])
				seen[string(r.Key)] = true
			}
		}
		var x reconcile.Explanation
		a.ok("explain", "totals", "c21", "-o", "json").decode(&x)
		for _, s := range x.Steps {
			if got = append(got, s.Record+s.Dropped); s.Dropped == "" {
				if string(s.Old) != before {
					t.Errorf("%s changes %s, want %s", s.Record, s.Old, before)
				}
				before = string(s.New)
			}
		}
		if !slices.Equal(got, want) || x.Drops == 0 || !diff.EqualJSON([]byte(before), a.total("c21", 0), 0) {
			t.Errorf("records %q give %s, want %q and %s", got, before, want, a.total("c21", 0))
		}
		a.ok("explain", "hourly", "c21", "--until", "2023-11-14T01:00:00Z").says("late at hourly", "2 changes")
		a.ok("explain", "totals", "stranger").says("no_row at price")
		a.exits(3, "explain", "totals", "nobody").says("no record has changed")
	})
}
