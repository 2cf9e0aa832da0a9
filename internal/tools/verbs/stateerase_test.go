//go:build scenarios

package verbs_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

type textStream = topology.Stream[string, string]

// sendTo produces a record to a partition of "in", as a producer with another partitioner would.
func sendTo(w *apptest.World, partition int32, after time.Duration, key, value string) {
	client, err := kgo.NewClient(kgo.SeedBrokers(w.Fake.ListenAddrs()...), kgo.Dialer(w.Net.DialContext),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))
	w.OK(err)
	defer client.Close()
	w.OK(client.ProduceSync(w.T.Context(), &kgo.Record{Topic: "in", Partition: partition, Key: []byte(key),
		Value: []byte(value), Timestamp: time.Unix(1_700_006_400, 0).Add(after)}).FirstErr())
	w.Wait(500 * time.Millisecond)
}

// rowsWith counts the rows that a restore of a store would have with a text in their names.
func rowsWith(w *apptest.World, store, text string) int {
	rows := make(map[string]bool)
	for _, r := range w.Read("shop-" + store + "-changelog") {
		name := fmt.Sprint(r.Partition, string(r.Key))
		if rows[name] = true; r.Value == nil || !bytes.Contains(r.Key, []byte(text)) {
			delete(rows, name)
		}
	}
	return len(rows)
}

func ofStream(declare func(*topology.Builder, textStream)) func() *topology.Builder {
	return func() *topology.Builder {
		b := topology.NewUnordered()
		b.Default(serde.JSON[[]string]())
		declare(b, b.Stream(tallyTopic("in")))
		return b
	}
}

// erasable has each kind of stateful operator whose stores can be erased. The first store is named
// in the command.
func erasable() map[string]func(*topology.Builder, textStream) {
	out, many, ttl := tallyTopic("out"), store.FiniteKeys(1000), store.TTL(time.Hour)
	hours := window.Tumbling(time.Hour)
	first, both := func(v string) string { return v[:1] }, func(a, b string) string { return a + b }
	number := func(n int64) string { return fmt.Sprint(n) }
	list := func(all []string) string { return strings.Join(all, " ") }
	windows := func(t topology.WindowTable[string, string]) {
		t.Final().ByKey(func(_ window.Key[string], v string) string { return v }).To(out)
	}
	row := func(k, v string) (string, string) { return k + "/" + v, v }
	group := func(k, v string) (string, string) { return k[:strings.Index(k, "/")], v }
	rows := func(s textStream) topology.GroupedTable[string, string] {
		return s.Map(row).ToTable("rows", many).GroupBy(group)
	}
	windowRows := func(s textStream) topology.GroupedWindowTable[string, string] {
		return s.Map(row).GroupByKey().Windowed(hours).Reduce("rows", both).
			Regroup(func(k window.Key[string], v string) (string, string) { return group(k.Key, v) })
	}
	type builder = *topology.Builder
	return map[string]func(builder, textStream){
		"reduce": func(_ builder, s textStream) { s.GroupByKey().Reduce("reduce", ttl, both).To(out) },
		"hopping": func(_ builder, s textStream) {
			windows(s.GroupByKey().Windowed(window.Hopping(time.Hour, 20*time.Minute)).Reduce("hopping", both))
		},
		"sliding": func(_ builder, s textStream) {
			windows(s.GroupByKey().Windowed(window.Sliding(time.Hour)).Reduce("sliding", both))
		},
		"sessions": func(_ builder, s textStream) {
			windows(s.GroupByKey().Sessions(window.Sessions(time.Hour)).Reduce("sessions", both))
		},
		"sliced": func(_ builder, s textStream) {
			s.GroupByKey().Sliced(window.Hopping(time.Hour, 20*time.Minute)).Reduce("sliced", both).Final().
				ByKey(func(_ window.Key[string], v string) string { return v }).To(out)
		},
		"pages pages-members": func(_ builder, s textStream) {
			s.GroupByKey().CountDistinct("pages", ttl, first).MapValues(number).To(out)
		},
		"hourly-members hourly": func(_ builder, s textStream) {
			windows(s.GroupByKey().Windowed(hours).CountDistinct("hourly", first).MapValues(number))
		},
		"sets sets-members": func(_ builder, s textStream) {
			s.GroupByKey().AggregateDistinct("sets", serde.Int64(), many,
				func(_, v string, n int64, sets topology.Sets[string]) int64 { return n + sets.Add(0, first(v)) }).
				MapValues(number).To(out)
		},
		"top top-index top-lists": func(_ builder, s textStream) {
			lists := topology.Top(s.GroupByKey(), "top", ttl, 2, first).Lists()
			lists.Store()
			lists.MapValues(list).To(out)
		},
		"last last-index": func(_ builder, s textStream) {
			topology.WindowLast(s.GroupByKey().Windowed(hours), "last", 5).Final().
				ByKey(func(_ window.Key[string], all []string) string { return list(all) }).To(out)
		},
		"board board-index": func(_ builder, s textStream) {
			topology.TableTop(rows(s), "board", many, 2, first).Lists().MapValues(list).To(out)
		},
		"boards boards-index": func(_ builder, s textStream) {
			topology.WindowTableTop(windowRows(s), "boards", 2, first).Final().
				ByKey(func(_ window.Key[string], all []string) string { return list(all) }).To(out)
		},
		"tally tally-members": func(_ builder, s textStream) {
			rows(s).CountDistinct("tally", many, first).MapValues(number).To(out)
		},
		"tallies tallies-members": func(_ builder, s textStream) {
			windows(windowRows(s).CountDistinct("tallies", first).MapValues(number))
		},
		"min min-scores": func(_ builder, s textStream) { rows(s).Min("min", many, first).To(out) },
		"max max-scores max-tracked-rows": func(_ builder, s textStream) {
			rows(s).Max("max", store.TTL(1000*time.Hour), first).To(out)
		},
		"count count-tracked-rows": func(_ builder, s textStream) {
			rows(s).Count("count", store.TTL(1000*time.Hour)).MapValues(number).To(out)
		},
		"seen": func(_ builder, s textStream) {
			s.Deduplicate("seen", time.Hour, func(k, _ string) string { return k }).To(out)
		},
		"sequence": func(_ builder, s textStream) {
			is := func(letter string) func(string) bool { return func(v string) bool { return first(v) == letter } }
			s.Sequence("sequence", topology.First("y", is("y")).Then("a", is("a")).Within(time.Hour),
				func(_ string, m topology.Match[string]) string { return m.At("y") + m.At("a") }).To(out)
		},
		"ordered": func(_ builder, s textStream) { s.InOrder("ordered", time.Hour).To(out) },
		"waiting": func(b builder, s textStream) {
			s.LeftJoinTableWithin("waiting", b.Table("rows", tallyTopic("rows"), many), time.Hour,
				func(v string, _ *string) string { return v }).To(out)
		},
		"list map timers": func(_ builder, s textStream) {
			s.Process("collect", func() *collector { return new(collector) }, collectedMap, collectedList, collectedTimers).
				To(out)
		},
	}
}

// After an erase, a key must fare like one that was never seen.
func TestEraseLeavesAKeyInNoStoreOfItsOperator(t *testing.T) {
	t.Parallel()
	for names, declare := range erasable() {
		stores := strings.Fields(names)
		t.Run(stores[0], func(t *testing.T) {
			apptest.Run(t, map[string]int32{"in": 2, "rows": 2, "out": 1}, func(w *apptest.World) {
				r := newStateRig(w, ofStream(declare))
				r.run("a")
				var now time.Duration
				send := func(values string, keys ...string) {
					for i, v := range strings.Fields(values) {
						now += time.Second
						for _, key := range keys {
							sendTo(w, int32(i%2), now, key, v)
						}
					}
					w.Wait(3 * time.Second)
				}
				send("y1 y2 z3 z4", "gone", "gone2")
				neighbours := make(map[string]int)
				for _, s := range stores {
					if neighbours[s] = rowsWith(w, s, "gone2"); rowsWith(w, s, "gone") <= neighbours[s] {
						t.Fatalf("store %s never had the key", s)
					}
				}
				erase := []string{"erase", stores[0], "gone"}
				if flag, ok := map[string]string{"list": "--all-stores", "min": "--rows-gone"}[stores[0]]; ok {
					erase = append(erase, flag)
				}
				r.correct(0, erase...).says("Committed")
				r.correct(0, "erase", stores[0], "gone").says("Nothing is left")
				for _, s := range stores {
					if all, n := rowsWith(w, s, "gone"), rowsWith(w, s, "gone2"); all != n || n != neighbours[s] {
						t.Errorf("store %s has %d rows of the key, and %d of %d of its neighbour", s, all-n, n, neighbours[s])
					}
				}

				before := len(w.Read("out"))
				send("a5 a6 y7 y8 a9 z0", "gone", "anew")
				now += 5 * time.Hour
				send("b1 b2 b3 b4 b5 b6 b7 b8", "tick")
				if w.Wait(20 * time.Second); slices.Contains(stores, "timers") {
					w.Wait(10 * time.Minute)
				}
				got := make(map[string][]string)
				for _, rec := range w.Read("out")[before:] {
					got[string(rec.Key)] = append(got[string(rec.Key)], string(rec.Value))
				}
				for key := range got {
					slices.Sort(got[key])
				}
				if !slices.Equal(got["gone"], got["anew"]) || len(got["anew"]) == 0 {
					t.Errorf("the erased key has the results %q, and a new one %q", got["gone"], got["anew"])
				}
			})
		})
	}
}

func TestEraseFindsAKeyAmongManyRankedRows(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
		r := newStateRig(w, ofStream(erasable()["board board-index"]))
		r.Config.Guarantee = kolk.AtLeastOnce
		r.run("a")
		keys := []string{"afar", "gone", "zest"}
		w.SendN(600, func(i int) *kgo.Record {
			return &kgo.Record{Topic: "in", Key: []byte(keys[i%3]), Value: fmt.Append(nil, i)}
		})
		w.Wait(5 * time.Second)
		r.correct(0, "erase", "board", "gone").says(`"board-index": 400`)
		for key, want := range map[string]int{"afar": 400, "gone": 0, "zest": 400} {
			if n := rowsWith(w, "board-index", key); n != want {
				t.Errorf("%s has %d rows, want %d", key, n, want)
			}
		}
	})
}

func TestEraseRefusesWhatItCannotTake(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"in": 1, "rows": 1, "out": 1}, func(w *apptest.World) {
		r := newStateRig(w, ofStream(func(b *topology.Builder, s textStream) {
			many, same, both := store.FiniteKeys(9), func(v string) string { return v }, func(a, b string) string { return a + b }
			s.LeftJoin("pairs", s, window.Within(time.Hour), func(v string, _ *string) string { return v })
			s.LookUpAsync("calls", topology.Calls{AtOnce: 1, Timeout: time.Second},
				func(_ context.Context, _, v string) (string, error) { return v, nil })
			topology.Top(s.GroupBy(func(k, _ string) string { return k }, topology.HotKeys()), "hot", many, 2, same)
			topology.Top(s.GroupByKey(), "top", many, 2, same)
			s.GroupByKey().CountDistinct("pages", many, same)
			letters := s.GroupByKey().Reduce("letters", many, both)
			letters.JoinForeign("foreign", b.Table("rows", tallyTopic("rows"), many),
				func(_, v string) (string, bool) { return v, true }, both)
			letters.GroupBy(func(k, v string) (string, string) { return k, v }).Min("least", many, same)
			letters.Throttle("slow", time.Hour).To(tallyTopic("out"))
			s.GroupByKey().Windowed(window.Tumbling(time.Hour)).Reduce("hourly", both).
				Suppress("closed", topology.UntilWindowCloses())
		}))
		r.run("a")
		sendTo(w, 0, 0, "gone", "x")
		w.Wait(3 * time.Second)
		for command, why := range map[string]string{
			"erase pairs-this-join-store gone":        "has no deletes",
			"erase pairs-left-shared-join-store gone": "has no deletes",
			"erase calls gone":                        "calls under way",
			"erase hot gone":                          "HotKeys",
			"erase foreign-subscription-store gone":   "left table",
			"erase slow gone":                         "upstream first",
			"erase closed-store gone":                 "upstream first",
			"set pages gone 7":                        `store "pages-members"`,
			"set least gone a":                        `store "least-scores"`,
			"set top gone a":                          "an index has the order",
			"set pages-members gone a":                "only its operator",
		} {
			r.correct(verbs.Negative, strings.Fields(command)...).says(why)
		}
		r.correct(verbs.Usage, "erase", "top", `{"Key":"gone","Index":0}`).says("the key alone")
		r.correct(verbs.Usage, "erase", "pages", "gone", "--all-stores").says("leave --all-stores out")
		if j := r.journal(); len(j) > 0 {
			t.Errorf("a refused command has written: %+v", j)
		}

		for _, name := range []string{"letters", "slow", "hourly", "closed-store"} {
			if r.correct(0, "erase", name, "gone").says("Committed"); rowsWith(w, name, "gone") > 0 {
				t.Errorf("store %s has the key", name)
			}
		}
		if out := w.Read("out"); len(out) != 1 || out[0].Value != nil {
			t.Errorf("the delete that has waited was not sent alone: %v", out)
		}
	})
}

func TestCorrectionsFindKeysOfAnotherPartitioner(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"in": 4, "out": 1}, func(w *apptest.World) {
		r := newStateRig(w, stateLetters)
		r.run("a")
		r.run("b")
		w.Wait(time.Minute)
		want := make(map[string]bool)
		for i := range 8 {
			key := fmt.Sprint("c", i)
			sendTo(w, graph.Librdkafka.Partition([]byte(key), 4), 0, key, "x")
			if i%2 == 0 {
				r.correct(0, "erase", "letters", key).says("Committed")
			} else {
				want[key] = true
				r.correct(0, "set", "letters", key, "set").says("Committed")
			}
		}
		got := r.entries("scan", "letters")
		if len(got) != len(want) || strings.Count(strings.Join(got, ""), `"set"`) != len(want) {
			t.Errorf("entries %q, want a set one for each of %q", got, slices.Sorted(maps.Keys(want)))
		}

		sendTo(w, 1, 0, "twice", "x")
		sendTo(w, 3, 0, "twice", "y")
		r.correct(verbs.Negative, "set", "letters", "twice", "z").says("[1 3]")
		r.correct(0, "erase", "letters", "twice", "--partition", "0").says("only partition 0 of 4", "to do in task 0_0")
		plan := r.ok("state", "erase", "letters", "twice").says("task 0_1, 0_3")
		sendTo(w, 3, 0, "twice", "y")
		r.exits(verbs.Negative, stateCommands(plan)[0][1:]...).says("nothing was written", "has changed")

		// The owner of task 0_3 refuses the request.
		r.tamper = func(req *http.Request, serve func()) error {
			body, err := io.ReadAll(req.Body)
			if bytes.Contains(body, []byte(`"Partition":3`)) && bytes.Contains(body, []byte(`"Execute":true`)) {
				body = bytes.Replace(body, []byte(`"IsPart"`), []byte(`"IsPartUnknown"`), 1)
			}
			req.Body = io.NopCloser(bytes.NewReader(body))
			serve()
			return err
		}
		r.correct(verbs.Usage, "erase", "letters", "twice").says("committed only in task 0_1", "IsPartUnknown")
		r.tamper = nil
		if r.correct(0, "erase", "letters", "twice").says("task 0_3", "Committed"); rowsWith(w, "letters", "twice") > 0 {
			t.Error("the key is still there")
		}
	})
}

func TestEraseKeepsToTheNamedStoreOfAProcessor(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
		r := newStateRig(w, ofStream(erasable()["list map timers"]))
		r.run("a")
		sendTo(w, 0, 0, "gone", "x")
		r.correct(0, "erase", "list", "gone").says("Committed", `"map" is left out`, "--all-stores")
		if list, other := rowsWith(w, "list", "gone"), rowsWith(w, "map", "gone"); list > 0 || other == 0 {
			t.Errorf("the named store has %d rows of the key, and another one %d", list, other)
		}
	})
}

// groupedByValue puts each row into the group that its value names.
func groupedByValue(s textStream) topology.GroupedTable[string, string] {
	return s.ToTable("rows", store.FiniteKeys(10_000)).GroupBy(func(k, v string) (string, string) { return v, k })
}

func TestEraseRefusesAGroupWhoseRowsWouldBeTakenOutAgain(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"in": 1}, func(w *apptest.World) {
		r := newStateRig(w, ofStream(func(_ *topology.Builder, s textStream) {
			g := groupedByValue(s)
			g.Count("count", store.FiniteKeys(9))
			g.Min("least", store.FiniteKeys(9), func(string) int64 { return 0 })
		}))
		r.run("a")
		w.Send("in", "ann=south", "bob=south")
		for _, row := range []string{"ann", "bob"} {
			w.Wait(3 * time.Second)
			for _, name := range []string{"count", "least"} {
				r.correct(verbs.Negative, "erase", name, "south").says("not empty", "upstream first", "--rows-gone")
			}
			r.correct(0, "erase", "rows", row).says("Committed")
		}
		w.Wait(3 * time.Second)
		r.correct(0, "erase", "count", "south").says("Committed")
		r.correct(0, "erase", "least", "south").says("Nothing is left")
		w.Send("in", "cid=south", "ann=north")
		w.Wait(3 * time.Second)
		if got := r.entries("get", "count", "south"); len(got) != 1 || !strings.Contains(got[0], `"value":1,`) {
			t.Errorf("the new group has %q, want 1", got)
		}
	})
}

func TestEraseTakesAllMarksOfALargeGroup(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"in": 1}, func(w *apptest.World) {
		r := newStateRig(w, ofStream(func(_ *topology.Builder, s textStream) {
			groupedByValue(s).Count("count", store.TTL(1000*time.Hour))
		}))
		r.run("a")
		w.SendN(1500, func(i int) *kgo.Record {
			return &kgo.Record{Topic: "in", Key: fmt.Append(nil, i), Value: []byte("south")}
		})
		w.Wait(5 * time.Second)
		r.correct(0, "erase", "count", "south").says("Committed")
		if n := rowsWith(w, "count-tracked-rows", "south"); n > 0 {
			t.Errorf("%d rows of the group are left", n)
		}
		w.Send("in", "new=south", "1499=north", "0=north")
		w.Wait(5 * time.Second)
		if got := r.entries("get", "count", "south"); len(got) != 1 || !strings.Contains(got[0], `"value":1,`) {
			t.Errorf("the new group has %q, want 1", got)
		}
		if n := rowsWith(w, "count-tracked-rows", "south"); n != 2 {
			t.Errorf("the group has %d rows, want its header and one mark", n)
		}
	})
}

func TestSetTakesADistinctCountOnceItsWindowHasClosed(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"in": 1}, func(w *apptest.World) {
		r := newStateRig(w, ofStream(func(_ *topology.Builder, s textStream) {
			s.GroupByKey().Windowed(window.Tumbling(time.Hour).Retain(24*time.Hour)).
				CountDistinct("hourly", func(v string) string { return v })
		}))
		r.run("a")
		sendTo(w, 0, 0, "k", "x")
		set := []string{"set", "hourly", "k", "77", "--window", "2023-11-15T00:00:00Z"}
		r.correct(verbs.Negative, set...).says(`store "hourly-members"`)
		sendTo(w, 0, 90*time.Minute, "k", "x")
		w.Wait(3 * time.Second)
		r.correct(0, set...).says("Committed", `"hourly-members" of the same operator stays`)
		if got := r.entries("get", "hourly", "k"); !strings.Contains(strings.Join(got, ""), `"value":77`) {
			t.Errorf("the windows are %q", got)
		}
	})
}

func TestCorrectionsWaitOutARebalance(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
		r := newStateRig(w, stateLetters)
		r.run("a")
		sendTo(w, 0, 0, "k", "x")
		var until atomic.Int64
		w.Fake.ControlKey(int16(kmsg.DescribeGroups), func(req kmsg.Request) (kmsg.Response, error, bool) {
			w.Fake.KeepControl()
			resp := req.ResponseKind().(*kmsg.DescribeGroupsResponse)
			resp.Groups = []kmsg.DescribeGroupsResponseGroup{{Group: "shop", State: "PreparingRebalance",
				ProtocolType: "consumer", Members: []kmsg.DescribeGroupsResponseGroupMember{{MemberID: "a"}}}}
			if time.Now().Unix() >= until.Load() {
				return nil, nil, false
			}
			return resp, nil, true
		})
		for _, command := range [][]string{{"set", "letters", "k", "y"}, {"erase", "letters", "k"}} {
			until.Store(time.Now().Unix() + 60)
			r.correct(1, append(command, "--wait", "20s")...).says("during a rebalance")
			r.correct(0, command...).says("Committed")
		}
	})
}

func TestEraseNamesTheGroupsThatKeepAKeyAsARow(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
		r := newStateRig(w, ofStream(erasable()["board board-index"]))
		r.run("a")
		w.Send("in", "group=gone")
		w.Wait(5 * time.Second)
		o := r.correct(0, "erase", "board", "group/gone")
		if n := rowsWith(w, "board-index", "group/gone"); n != 2 {
			t.Errorf("the group has %d rows of the key, want 2", n)
		}
		r.correct(0, "erase", "rows", "group/gone")
		w.Wait(5 * time.Second)
		if n := rowsWith(w, "board-index", "group/gone"); n != 0 {
			t.Errorf("%d rows are left after the erase upstream", n)
		}
		o.says("members of other keys in: board, board-index")
	})
}
