//go:build scenarios

package onelog

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/debezium"
	"github.com/kolkstreams/kolk/internal/instance/host"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/commandtest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

// strictWithin replaces the empty Builder with one of NewStrict.
func strictWithin(maxDelay time.Duration, declare job) job {
	return func(b *topology.Builder) {
		*b = *topology.NewStrict(maxDelay)
		b.DefaultJSON()
		declare(b)
	}
}

func strict(declare job) job { return strictWithin(usualIdle, declare) }

func (w *world) plan(declare job, flags ...string) commandtest.Printed {
	w.T.Helper()
	return commandtest.Words(w.T, w.verb(0, declare, "plan", flags...))
}

func countsIn(windows window.Spec) job {
	return func(b *topology.Builder) { finals(b.Stream(in).GroupByKey().Windowed(windows).Count("n")) }
}

func TestStrictValuesYieldToExplicitOnes(t *testing.T) {
	for _, c := range []struct {
		declare             job
		idle, ahead         time.Duration
		wantIdle, wantAhead time.Duration
	}{
		{strict(directlyPriced), 0, 0, 2 * second, minute},
		{strict(directlyPriced), 5 * second, hour, 5 * second, hour},
		{strict(directlyPriced), -1, 0, -1, minute},
		{strictWithin(0, directlyPriced), 0, 0, 0, minute},
		{strictWithin(1500*time.Microsecond, directlyPriced), 0, 0, 2 * ms, minute},
		{directlyPriced, 0, 0, 0, 0},
	} {
		app, err := kolk.New(build(t, c.declare),
			kolk.Config{Application: "app", Brokers: []string{"b:1"}, StateDir: "d", MaxIdle: c.idle, MaxAhead: c.ahead})
		if err != nil {
			t.Fatal(err)
		}
		if got := host.Of(app).Settings(); got.MaxIdle != c.wantIdle || got.MaxAhead != c.wantAhead {
			t.Errorf("MaxIdle %v and MaxAhead %v, want %v and %v", got.MaxIdle, got.MaxAhead, c.wantIdle, c.wantAhead)
		}
	}
	for _, delay := range []time.Duration{-1, 1<<63 - 1} {
		_, err := builder(strictWithin(delay, countsIn(window.Tumbling(minute)))).Build()
		if faults, _ := err.(topology.Faults); len(faults) != 1 || faults[0].Node != "NewStrict" {
			t.Errorf("NewStrict(%v): %v", delay, err)
		}
	}
}

// The driver has neither MaxIdle nor MaxAhead, or no result would come for times after its clock.
func TestStrictGraceIsTheDelayAndAMinuteUnlessDeclared(t *testing.T) {
	sessions := func(spec window.SessionSpec) job {
		return func(b *topology.Builder) { finals(b.Stream(in).GroupByKey().Sessions(spec).Count("n")) }
	}
	unmatched := func(spec window.JoinSpec) job {
		return func(b *topology.Builder) { numbers(b.Stream(in).LeftJoin("j", b.Stream(other), spec, withRow)) }
	}
	const grace = 62 * second
	for name, c := range map[string]struct {
		declare job
		due     time.Duration
	}{
		"windows":           {countsIn(window.Tumbling(hour)), hour + grace},
		"windows, no grace": {countsIn(window.Tumbling(hour).Grace(0)), hour},
		"windows, own":      {countsIn(window.Tumbling(hour).Grace(hour)), 2 * hour},
		"sessions":          {sessions(window.Sessions(hour)), hour + grace + ms},
		"sessions, none":    {sessions(window.Sessions(hour).Grace(0)), hour + ms},
		"join":              {unmatched(window.Following(hour)), hour + grace + ms},
		"join, no grace":    {unmatched(window.Following(hour).Grace(0)), hour + ms},
	} {
		d := topologytest.New(t, build(t, strict(c.declare)))
		results := d.Output(out)
		for _, at := range []time.Duration{0, c.due - ms, c.due} {
			if got := results.Take(); len(got) > 0 {
				t.Errorf("%s: %v before %v", name, got, c.due)
			}
			d.Input(in).SendAt(d.At(at), fmt.Sprint("k", int(min(at, 1))), event{At: d.At(at)})
		}
		if got := results.Take(); len(got) == 0 || got[0].Key != "k0" {
			t.Errorf("%s: %v at %v, want the result of k0", name, got, c.due)
		}
	}
}

func siteOf(_ string, e event) (string, event) { return e.Ref, e }

func history(b *topology.Builder) topology.VersionedTable[string, event] {
	return b.VersionedTable("history", rows, few, hour)
}

func changeTime(_ string, c debezium.Change[event]) time.Time { return c.Time }

func joinCaptured(from topology.Topic[string, debezium.Change[event]]) job {
	return func(b *topology.Builder) {
		customers := debezium.Rows(b, from).ToTable("customers", few)
		numbers(b.Stream(topology.JSONTopic[event]("in")).JoinTable(customers, func(e event, _ *event) event { return e }))
	}
}

var untimedRows = topology.JSONTopic[event]("rows")

// wrongShapes are those that NewStrict refuses, with the words that say what to write instead.
var wrongShapes = map[string]struct {
	declare job
	says    string
}{
	"InOrder before a join": {func(b *topology.Builder) {
		numbers(b.Stream(in).InOrder("sorted", minute).Repartition("again").JoinTable(table(b), rowOf))
	}, `b.VersionedTable("rows-history", topic, bound, history), and join with JoinAsOf`},
	"Final before a join": {func(b *topology.Builder) {
		closed := b.Stream(in).GroupByKey().Windowed(window.Tumbling(hour)).Count("n").Final()
		numbers(closed.ByKey(endOrderOf).LeftJoinTable(table(b), withRow))
	}, "wait for the Final at"},
	"a timeout before a join with the newest versions": {func(b *topology.Builder) {
		numbers(unpaidBySequence(b.Stream(in), minute).JoinTable(history(b).Table, rowOf))
	}, "wait for the timeout of the Sequence at"},
	"InOrder before a repartitioned TTL": {func(b *topology.Builder) {
		b.Stream(in).InOrder("sorted", minute).GroupBy(byRef).Count("failures", store.TTL(hour))
	}, `InOrder("name", time.Millisecond).GroupByKey()`},
	"a filter before SkipUnchanged": {func(b *topology.Builder) {
		numbers(table(b).Filter(func(string, event) bool { return true }).SkipUnchanged().Stream())
	}, `Stored("name").SkipUnchanged()`},
	"a join before SkipUnchanged": {func(b *topology.Builder) {
		numbers(table(b).Join(b.Table("other", other, few), rowOf).SkipUnchanged().Stream())
	}, `Stored("name").SkipUnchanged()`},
	"SkipUnchanged before a TTL": {func(b *topology.Builder) {
		b.Table("devices", rows, store.TTL(hour)).SkipUnchanged().GroupBy(siteOf).Count("online", store.TTL(hour))
	}, "Count(name, bound).SkipUnchanged()"},
	"a table without TimedBy": {func(b *topology.Builder) {
		numbers(b.Stream(in).JoinTable(b.Table("rows", untimedRows.Repartitioned(), few), rowOf))
	}, "return row.UpdatedAt }); or write topic.LoadFirst(), which gives old records today's rows"},
	"versions without TimedBy": {func(b *topology.Builder) {
		numbers(b.Stream(in).JoinAsOf(b.VersionedTable("rows", untimedRows, few, hour), rowOf))
	}, "return row.UpdatedAt })"},
	"Debezium without TimedBy": {joinCaptured(debezium.JSON[string, event]("rows")), "return c.Time }); or write"},
}

func TestStrictRefusesWrongShapesAndPlanWarnsOthers(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		for name, c := range wrongShapes {
			_, err := builder(strict(c.declare)).Build()
			if faults, _ := err.(topology.Faults); len(faults) != 1 || !strings.Contains(err.Error(), c.says) {
				w.T.Errorf("%s: Build returns %v, want one fault with %q", name, err, c.says)
			}
			w.plan(c.declare).Says("topology.New refuses this", c.says, "This build can start.")
		}
	})
}

func TestStrictAcceptsTheRemediesAndDoubtfulShapes(t *testing.T) {
	for name, declare := range map[string]job{
		"a join before InOrder": func(b *topology.Builder) {
			numbers(b.Stream(in).JoinTable(table(b), rowOf).InOrder("sorted", minute))
		},
		"JoinAsOf after InOrder": func(b *topology.Builder) {
			numbers(b.Stream(in).InOrder("sorted", minute).JoinAsOf(history(b), rowOf))
		},
		"InOrder before the table": func(b *topology.Builder) {
			sorted := b.Stream(rows).InOrder("sorted", minute).ToTable("t", few)
			numbers(b.Stream(in).JoinTableWithin("early", sorted, minute, rowOf))
		},
		"timers before JoinAsOf": func(b *topology.Builder) {
			numbers(unpaidByTimer(b.Stream(in), minute, processor.StreamTime).Repartition("again").JoinAsOf(history(b), rowOf))
		},
		"a TTL in the task of InOrder": func(b *topology.Builder) {
			b.Stream(in).SelectKey(byRef).InOrder("sorted", minute).GroupByKey().Count("failures", store.TTL(hour))
		},
		"a stored filter": func(b *topology.Builder) {
			numbers(table(b).Filter(func(string, event) bool { return true }).Stored("s").SkipUnchanged().Stream())
		},
		"a count of changes": func(b *topology.Builder) {
			table(b).SkipUnchanged().Stream().GroupByKey().Count("changes", store.TTL(hour))
		},
		"SkipUnchanged after a TTL": func(b *topology.Builder) {
			b.Table("devices", rows, store.TTL(hour)).GroupBy(siteOf).Count("online", store.TTL(hour)).SkipUnchanged()
		},
		"LoadFirst": func(b *topology.Builder) {
			numbers(b.Stream(in).JoinTable(b.Table("rows", untimedRows.LoadFirst(), few), rowOf))
		},
		"Debezium with TimedBy":   joinCaptured(debezium.JSON[string, event]("rows").TimedBy(changeTime)),
		"Debezium with LoadFirst": joinCaptured(debezium.JSON[string, event]("rows").LoadFirst()),
	} {
		if _, err := builder(strict(declare)).Build(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestStoredFunctionLetsADeployPassSkipUnchanged(t *testing.T) {
	atLeast := func(least int64) *topology.Topology {
		return build(t, strict(func(b *topology.Builder) {
			numbers(table(b).Filter(func(_ string, e event) bool { return e.N >= least }).Stored("large").SkipUnchanged().Stream())
		}))
	}
	d := topologytest.New(t, atLeast(100))
	d.Input(rows).Send("ann", event{N: 70, At: d.At(0)})
	d.Upgrade(atLeast(50))
	d.Input(rows).Send("ann", event{N: 70, At: d.At(0)})
	d.Output(out).Next("ann", "70")
}

// fleet has the shape of a service for device data: each operator allows for disorder.
func fleet(b *topology.Builder) {
	events := b.Stream(in).Deduplicate("seen", hour, func(_ string, e event) int64 { return e.N }).
		JoinAsOf(history(b), func(e, _ event) event { return e }).InOrder("sorted", 40*second)
	trips := unpaidByTimer(events, 2*minute, processor.StreamTime).Repartition("by-city").
		LeftJoinAsOf(b.VersionedTable("tariffs", other, few, hour), withRow)
	finals(trips.GroupBy(byID).Windowed(window.Tumbling(2 * minute).Grace(5 * minute)).Count("revenue"))
}

func TestPlanPrintsTheValuesAndNoAdviceForACorrectService(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		w.plan(strict(fleet), "--max-ahead", "2m").
			Says("The delay is 2s, MaxIdle is 2s, and MaxAhead is 2m0s.",
				"a grace period of 1m2s").
			Lacks("Order:").Lacks("Warning:").Lacks("Notice:")
		counted := func(bound store.Bound) job {
			return strict(func(b *topology.Builder) {
				b.Stream(in).ProcessValues("pass", func() relay { return relay{} }).Stream.GroupByKey().Count("n", bound)
			})
		}
		w.plan(counted(few)).Lacks("Order:")
		// Nothing tells that a processor has no punctuator.
		w.plan(counted(store.TTL(hour))).Says("Order: Event-time order does not cover n: if pass (", "sends from a punctuator")
		w.plan(strict(func(b *topology.Builder) {
			sorted := b.Stream(in).InOrder("sorted", minute)
			sorted.GroupByKey().Count("failures", store.TTL(hour))
			sorted.ToTable("status", store.TTL(hour))
		})).Lacks("Order:")
	})
}

func TestPlanWarnsOfUnsafeSettings(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		const waits, ahead, grace = "with NewUnordered, a record that is slow", "without MaxAhead", "shorter than MaxAhead (1m0s)"
		w.plan(directlyPriced, "--max-idle", "2s").Says(waits, "topology.New")
		w.plan(strict(directlyPriced), "--max-idle", "2s").Lacks("Warning:")
		w.plan(strict(directlyPriced), "--max-idle", "1s").Says("Warning: MaxIdle (1s): it is shorter than the delay (2s)")
		w.plan(strict(directlyPriced), "--max-idle", "5s").Says("it is longer than the delay (2s)", "topology.NewStrict(5s)")
		w.plan(strictWithin(0, directlyPriced)).Lacks("Warning:")
		w.plan(countsIn(window.Tumbling(hour).Grace(hour))).Says(ahead, "topology.New").Lacks(waits)
		w.plan(countsIn(window.Tumbling(hour).Grace(10*second)), "--max-ahead", "1m").Says(grace, "topology.New")
		w.plan(countsIn(window.Tumbling(hour).Grace(minute)), "--max-ahead", "1m").Lacks("Warning:")
		w.plan(strict(countsIn(window.Tumbling(hour).Grace(0)))).Says(grace)
	})
}

func TestUnorderedBatchJobSaysSo(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		w.pastTrade(atOnce)
		commandtest.Words(w.T, w.verb(0, pricedOrders, "run --until-end")).Says("Order: Records can reach", "topology.New")
	})
}

func TestJoinedTableThatLosesItsHistoryIsNamed(t *testing.T) {
	apptest.Run(t, map[string]int32{"out": 1}, func(inner *apptest.World) {
		w := &world{World: inner}
		w.Create("in", 1, "retention.ms", "86400000")
		w.Create("rows", 1, "cleanup.policy", "compact", "min.compaction.lag.ms", "3600000")
		w.Create("other", 1, "cleanup.policy", "compact", "min.compaction.lag.ms", "86400000")
		declare := func(b *topology.Builder) {
			numbers(b.Stream(in).JoinTable(table(b), rowOf).JoinTable(b.Table("kept", other, few), rowOf))
		}
		w.plan(strict(declare)).Says("compaction of rows", "--entity-name rows --add-config min.compaction.lag.ms=86400000").
			Lacks("compaction of other")
		w.plan(declare).Lacks("compaction of")
		w.start(kolk.Config{}, strict(declare))
		w.expectInfo("compaction of rows")
	})
}

func TestNewInternalTopicsAreReplicatedLikeTheMatchesOfAPattern(t *testing.T) {
	apptest.Run(t, map[string]int32{"out": 1}, func(w *apptest.World) {
		_, err := w.Admin.CreateTopic(w.T.Context(), 1, 4, nil, "in")
		w.OK(err)
		w.Start(builder(strict(func(b *topology.Builder) {
			matches := repartitionedByRef(b.StreamMatching(timed("all"), "^in$", 1))
			finals(matches.GroupByKey().Windowed(window.Tumbling(hour)).Count("n"))
		})), w.Config("app")).Ready()
		topics, err := w.Admin.ListTopics(w.T.Context(), "app-n-changelog", "app-by-ref-repartition")
		w.OK(err)
		for name, topic := range topics {
			if n := topic.Partitions.NumReplicas(); n != 4 {
				w.T.Errorf("%s has %d replicas, want 4", name, n)
			}
		}
	}, kfake.NumBrokers(4), kfake.Ports(9092, 9093, 9094, 9095))
}

// Each partition gets a sale every ten seconds, through two rolling deploys.
func TestRollingDeploySwitchesToStrictAndBack(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		declare := countsIn(window.Tumbling(minute))
		var all []event
		trade := func(until time.Duration) {
			for time.Now().Before(w.at(until)) {
				for p := range 2 {
					key := keyIn("k", p, 2)
					all = append(all, event{ID: key, Ref: key, At: time.Now()})
					w.send(in, all[len(all)-1])
				}
				w.Wait(10 * second)
			}
		}
		roll := func(to job, until time.Duration) {
			former := w.last
			w.start(kolk.Config{}, to)
			trade(until - 90*second)
			w.OK(former.Stop())
			trade(until)
		}
		w.plan(strict(declare)).Lacks("switch to")
		w.start(kolk.Config{}, declare)
		trade(150 * second)
		w.plan(strict(declare)).Says("switch to event-time order from NewUnordered", "can wait for 2s", "more than 1m0s ahead", "n kept")
		roll(strict(declare), 400*second)
		w.plan(strict(declare)).Lacks("switch to")
		w.plan(declare).Says("switch to NewUnordered", "no longer processed in event-time order")
		roll(declare, 600*second)
		w.plan(declare).Lacks("switch to")
		closed := batchFinals(all, minute)
		for p := range 2 {
			w.send(in, event{ID: keyIn("k", p, 2), At: w.at(11 * minute)})
		}
		w.Wait(5 * second)
		w.expect(closed...)
		w.expectNoNotice()
	})
}

func TestPlanAnnouncesNoSwitchOnceAnIdleApplicationHasSwitched(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		for _, declare := range []job{ordered(directlyPriced), strict(directlyPriced), ordered(directlyPriced)} {
			app := w.start(kolk.Config{}, declare)
			w.Wait(second)
			w.OK(app.Stop())
			w.plan(declare).Lacks("switch to")
		}
	})
}

func TestDevIgnoresTheDelayOfStrict(t *testing.T) {
	e := &verbs.Env{Service: verbs.Service{Config: kolk.Config{Logger: slog.New(slog.DiscardHandler)},
		Topology: func(*registry.Registry) (*topology.Topology, error) {
			return builder(strictWithin(day, directlyPriced)).Build()
		}}}
	var printed bytes.Buffer
	root := e.Root("app")
	root.SetIn(strings.NewReader(`{"topic": "rows", "key": "tea", "value": {"N": 3, "At": "2020-03-01T10:00:00Z"}}
{"topic": "in", "key": "tea", "value": {"Kind": "cup", "At": "2020-03-01T11:00:00Z"}}
`))
	root.SetOut(&printed)
	root.SetErr(&printed)
	if code := e.Execute(t.Context(), root, []string{"dev"}); code != 0 || !strings.Contains(printed.String(), "cup at 3") {
		t.Errorf("exits with %d:\n%s", code, &printed)
	}
}

// Behind a topic that the topology writes itself, only its records move the clock of a join. Kafka
// Streams would look for unmatched records at 12 s, and not again before 19 s.
func TestUnmatchedLateDelaysNoResultInEventTimeOrder(t *testing.T) {
	d := topologytest.New(t, build(t, strict(func(b *topology.Builder) {
		via := topology.JSONTopic[event]("via")
		b.Stream(in).To(via)
		numbers(b.Stream(via).LeftJoin("pairs", b.Stream(other), window.Within(10*second).Grace(0), endLeft,
			topology.UnmatchedLate()))
	})))
	for i, at := range []time.Duration{0, 4 * second, 9 * second, 12 * second, 16 * second} {
		d.Input(in).SendAt(d.At(at), text(int64(i)), event{At: d.At(at)})
		d.CatchUp()
	}
	if got := d.Output(out).Map(); len(got) != 2 || got["0"] == "" || got["1"] == "" {
		t.Errorf("got %v, want the keys 0 and 1", got)
	}
}

func TestUnmatchedLateSendsTheRecordsThatAnOrderedBuildHasLeft(t *testing.T) {
	join := func(b *topology.Builder) {
		numbers(b.Stream(in).LeftJoin("pairs", b.Stream(other), window.Within(10*second).Grace(0), endLeft,
			topology.UnmatchedLate()))
	}
	inWorld(t, 1, func(w *world) {
		app := w.start(kolk.Config{}, strict(join))
		w.send(in, event{ID: "alone", N: 1})
		w.Wait(8 * second)
		w.OK(app.Stop())
		w.start(kolk.Config{}, join)
		w.Wait(minute)
		w.send(other, event{ID: "later"})
		w.Wait(5 * second)
		w.expect("alone=1")
	})
}
