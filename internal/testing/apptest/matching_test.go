//go:build scenarios

package apptest

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/tier"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/avro"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/serde/registry/registrytest"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// takenUp is enough time for an application to notice a change of topics.
const takenUp = 15 * time.Second

// countingMatches counts by key. If repartition is not 0, it does so behind a topic with so many
// partitions.
func countingMatches(partitions, repartition int) *topology.Builder {
	b := topology.NewUnordered()
	s := b.StreamMatching(words, `words-.*`, partitions)
	if repartition > 0 {
		s = s.Repartition("all", topology.Partitions(repartition))
	}
	s.GroupByKey().Count("counts", store.FiniteKeys(1000)).To(totals)
	return b
}

func copyingMatches(expr string, partitions int, opts ...topology.SourceOption) *topology.Builder {
	b := topology.NewUnordered()
	b.StreamMatching(words, expr, partitions, opts...).To(texts)
	return b
}

func (w *World) dropTopic(topic string) {
	w.T.Helper()
	_, err := w.Admin.DeleteTopic(w.T.Context(), topic)
	w.OK(err)
	w.Client.PurgeTopicsFromClient(topic)
}

// reports fails the test unless the instance has one notice for each text, and no other.
func (r *Instance) reports(texts ...string) {
	r.w.T.Helper()
	all := r.App.Health().Notices
	if len(all) != len(texts) ||
		slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(fmt.Sprint(all), text) }) {
		r.w.T.Errorf("notices %v, want %q", all, texts)
	}
}

func TestTopicsComeAndGoUnderThreeInstances(t *testing.T) {
	t.Parallel()
	for name, x := range map[string]struct {
		guarantee   kolk.Guarantee
		repartition int
	}{"state": {}, "repartition": {repartition: 2}, "at least once": {guarantee: kolk.AtLeastOnce}} {
		if !tier.IsLong() && name != "state" {
			continue
		}
		t.Run(name, func(t *testing.T) {
			Run(t, map[string]int32{"words-a": 3, "totals": 1}, func(w *World) {
				var all []*Instance
				for range 3 {
					c := w.Config("app")
					c.Guarantee, c.CommitEvery = x.guarantee, 200*time.Millisecond
					all = append(all, w.Start(countingMatches(3, x.repartition), c).Ready())
				}
				want := make(map[string]int64)
				send := func(topics ...string) {
					t.Helper()
					for _, topic := range topics {
						for key := range strings.SplitSeq("abcdefg", "") {
							w.Send(topic, key+"=")
							want[key]++
						}
					}
					w.Wait(takenUp)
					w.Same(fmt.Sprint("after ", topics), w.Counts("totals"), want)
				}
				w.Create("words-b", 3)
				send("words-a", "words-b")
				w.dropTopic("words-a")
				send("words-b") // the next commits have offsets of the deleted topic
				w.Create("words-a", 3)
				w.dropTopic("words-b")
				w.Create("words-b", 3) // no look finds it missing
				send("words-a", "words-b", "words-b", "words-b")
				for _, r := range all {
					if r.reports(); len(r.App.Health().Tasks) == 0 {
						t.Error("an instance has no task")
					}
				}
				w.OK(all[0].Stop()) // the leader
				w.Create("words-c", 3)
				send("words-a", "words-c")
				w.OK(errors.Join(all[1].Stop(), all[2].Stop()))
			})
		})
	}
}

func TestNewMatchesCostTasksAndStandbysNoRestore(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words-a": 1, "totals": 1}, func(w *World) {
		var restores atomic.Int64
		start := func() *Instance {
			b, c := topology.NewUnordered(), w.Config("app")
			b.StreamMatching(words, `words-.*`, 1).GroupByKey().Count("counts", store.FiniteKeys(9), store.InMemory()).To(totals)
			c.Standbys, c.Hooks = 1, &kolk.Hooks{OnRestore: func(p kolk.RestoreProgress) { restores.Add(p.Records) }}
			return w.Start(b, c).Ready()
		}
		owner := start()
		w.Send("words-a", "a=")
		w.Settled("app", "words-a")
		other := start()
		w.dropTopic("words-a")
		w.Create("words-b", 1)
		w.Send("words-b", "a=")
		w.Wait(takenUp)
		if all := other.App.Health().Standbys; len(all) != 1 || all[0].State != kolk.StandbyWarm || all[0].Lag != 0 {
			t.Errorf("standbys: %+v", all)
		}
		w.OK(owner.Stop())
		w.Send("words-b", "a=")
		w.Settled("app", "words-b")
		w.Same("counts", w.Counts("totals"), map[string]int64{"a": 3})
		if n := restores.Load(); n > 0 {
			t.Errorf("%d records were restored", n)
		}
	})
}

func TestPatternThatMatchesNothingWaits(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"old-words-a": 1, "texts": 1}, func(w *World) {
		c := w.Config("app")
		c.MaxIdle = time.Hour // no task waits for its anchor
		r := w.Start(copyingMatches(`words-.*`, 2, topology.From(topology.Latest)), c).Ready()
		r.reports("no topic matches `words-.*`")
		w.Create("words-a", 1)
		w.Send("words-a", "a=")
		w.Wait(takenUp)
		w.hasKeys("texts", "a")
		r.reports()
		groups, err := w.Admin.DescribeGroups(w.T.Context(), "app")
		w.OK(err)
		if joined, _ := groups["app"].Members[0].Join.AsConsumer(); !slices.Contains(joined.Topics, "words-a") {
			t.Errorf("the subscription is %v, so brokers let the offsets of words-a expire", joined.Topics)
		}
	})
}

func TestMatchesMayGrowUpToThePartitionsOfThePattern(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words-a": 1, "texts": 1}, func(w *World) {
		c, latest := w.Config("app"), topology.From(topology.Latest)
		w.Send("words-a", "old=")
		r := w.Start(copyingMatches(`words-.*`, 2, latest), c).Ready()
		_, err := w.Admin.UpdatePartitions(w.T.Context(), 2, "words-a")
		w.OK(err)
		w.sendKey("words-a", 1, "a", time.Now())
		w.Create("words-b", 3)
		w.sendKey("words-b", 0, "b", time.Now())
		w.sendKey("words-b", 2, "c", time.Now())
		w.Wait(takenUp)
		w.hasKeys("texts", "a")
		r.reports("give StreamMatching 3 partitions")
		w.OK(r.Stop())
		w.Start(copyingMatches(`words-.*`, 3, latest), c).Ready().reports()
		w.Settled("app", "words-b")
		w.hasKeys("texts", "a b c")
	})
}

func TestMatchesWithOtherPartitionsThanTheStateAreReported(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words-a": 2, "totals": 1}, func(w *World) {
		c := w.Config("app")
		r := w.Start(countingMatches(2, 0), c).Ready()
		w.Create("words-few", 1)
		w.Create("words-many", 3)
		for _, topic := range []string{"words-a", "words-few", "words-many"} {
			w.Send(topic, "a=", "d=")
		}
		w.Wait(takenUp)
		w.Same("counts", w.Counts("totals"), map[string]int64{"a": 1, "d": 1})
		r.reports("words-few", "give StreamMatching 3 partitions, and follow it by Repartition with topology.Partitions(2)")
		for _, partitions := range []int{3, 4} {
			w.OK(r.Stop())
			r = w.Start(countingMatches(partitions, 2), c).Ready()
			w.Wait(time.Second)
			w.Same("after the remedy", w.Counts("totals"), map[string]int64{"a": 3, "d": 3})
		}
	})
}

func TestOwnTopicsNeverMatch(t *testing.T) {
	t.Parallel()
	topics := map[string]int32{"app-in": 1, "texts": 1, "totals": 1, "dead": 1, "app-old-changelog": 1, "__other": 1}
	Run(t, topics, func(w *World) {
		b := topology.NewUnordered()
		s := b.StreamMatching(words, `.*`, 1)
		s.Repartition("all").GroupByKey().Count("counts", store.FiniteKeys(10)).To(totals)
		s.ToEach(words, func(string, string) string { return "app-in" })
		b.Stream(texts)
		c := w.Config("app")
		c.OnProduceError, c.SkipRecords = topology.DeadLetter("dead"), []string{"app-in/0@0"}
		w.Send("app-in", "skipped=", "a=")
		for _, topic := range []string{"texts", "app-old-changelog", "__other"} {
			w.Send(topic, "own=")
		}
		w.Start(b, c).Ready()
		w.Wait(takenUp)
		w.Same("counts", w.Counts("totals"), map[string]int64{"a": 1})
		w.hasKeys("dead", "a")
		if got := fmt.Sprintf("%s", w.Read("dead")[0].Headers); !strings.Contains(got, "topic app-in}") ||
			!strings.Contains(got, "would read its own output") {
			t.Errorf("headers of the dead letter: %s", got)
		}
	})
}

// hoursOfMatches sends a record with the key "<hour>:<count>" for each window that closes.
func hoursOfMatches(partitions int, repartition bool) *topology.Builder {
	b := topology.NewUnordered()
	s := b.StreamMatching(words, `words-.*`, partitions)
	if repartition {
		s = s.Repartition("all", topology.Partitions(1))
	}
	s.GroupByKey().Windowed(window.Tumbling(time.Hour).Grace(0)).Count("hours").Final().
		Map(func(k window.Key[string], n int64) (string, string) { return fmt.Sprint(k.Start().Hour(), ":", n), "" }).
		To(texts)
	return b
}

func TestClocksOutliveAllMatches(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words-a": 1, "texts": 1}, func(w *World) {
		day := time.Now().Add(-24 * time.Hour)
		run := func(hours ...time.Duration) {
			r := w.Start(hoursOfMatches(1, false), w.Config("app")).Ready()
			w.Wait(time.Second)
			if at := r.App.Health().Tasks[0].StreamTime; hours[0] == 2 && !at.Equal(day.Add(3*time.Hour)) {
				t.Errorf("the stream time is %v, want 3:00", at)
			}
			for _, h := range hours {
				w.sendKey("words-a", 0, "k", day.Add(h*time.Hour))
			}
			w.Settled("app", "words-a")
			w.OK(r.Stop())
		}
		run(1, 2, 3)
		w.dropTopic("words-a")
		w.Create("words-a", 1)
		run(2, 3, 4)
		w.hasKeys("texts", "1:1 2:1 3:2")
	})
}

func TestWatermarksFollowTheMatches(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"texts": 1}, func(w *World) {
		day, c := time.Now().Add(-24*time.Hour), w.Config("app")
		c.MaxIdle = time.Hour
		w.Start(hoursOfMatches(2, true), c).Ready()
		w.Create("words-a", 2)
		w.sendKey("words-a", 0, "k", day.Add(time.Hour))
		w.sendKey("words-a", 0, "k", day.Add(5*time.Hour))
		w.sendKey("words-a", 1, "k", day.Add(2*time.Hour))
		w.Wait(takenUp)
		w.hasKeys("texts", "1:1") // partition 1 holds the watermark
		w.sendKey("words-a", 1, "k", day.Add(2*time.Hour))
		w.Settled("app", "words-a")
		w.dropTopic("words-a")
		w.Wait(takenUp)
		w.hasKeys("texts", "1:1 2:2")
	})
}

func TestChecksOfStateOutliveAllMatches(t *testing.T) {
	t.Parallel()
	for name, harm := range map[string]func(*World){
		"a version without the store": func(w *World) {
			r := w.Start(copyingMatches(`words-.*`, 1), w.Config("app")).Ready()
			w.Send("words-a", "a=")
			w.Settled("app", "words-a")
			w.OK(r.Stop())
			w.dropTopic("words-a")
		},
		"expired offsets": func(w *World) {
			_, err := w.Admin.DeleteGroup(w.T.Context(), "app")
			w.OK(err)
		},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, map[string]int32{"words-a": 1, "totals": 1, "texts": 1}, func(w *World) {
				r := w.Start(countingMatches(1, 0), w.Config("app")).Ready()
				w.Send("words-a", "a=")
				w.Settled("app", "words-a")
				w.OK(r.Stop())
				harm(w)
				if err := w.Start(countingMatches(1, 0), w.Config("app")).Started(); !errors.Is(err, kolk.ErrMovedOffsets) {
					t.Errorf("got %v, want ErrMovedOffsets", err)
				}
			})
		})
	}
}

func TestPatternTakesOverFromANamedTopic(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "words-b": 1, "totals": 1}, func(w *World) {
		old := w.Start(counting(), w.Config("app")).Ready()
		w.Send("words", "a=")
		w.Send("words-b", "a=")
		w.Settled("app", "words")
		b, c := topology.NewUnordered(), w.Config("app")
		b.StreamMatching(words, `words.*`, 1).GroupByKey().Count("counts", store.FiniteKeys(1000)).To(totals)
		c.Workers = 2 // so it runs under a leader without the pattern
		r := w.Start(b, c).Ready()
		w.Send("words", "a=")
		w.Wait(takenUp)
		w.Same("with the pattern", w.Counts("totals"), map[string]int64{"a": 3})
		w.OK(r.Stop())
		w.Send("words", "a=")
		w.Wait(takenUp)
		w.Same("after a rollback", w.Counts("totals"), map[string]int64{"a": 4})
		w.OK(old.Stop())
	})
}

func TestOffsetOfADeletedMatchDoesNotCountForItsSuccessor(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
		c := w.Config("app")
		w.version(copyingMatches(`words`, 1), c, "a=")
		offsets, err := w.Admin.FetchOffsets(w.T.Context(), "app")
		w.OK(err)
		w.dropTopic("words")
		w.Create("words", 1)
		w.OK(w.Admin.CommitAllOffsets(w.T.Context(), "app", offsets.Offsets())) // as a commit that came late
		w.Send("words", "b=")
		w.version(copyingMatches(`words`, 1), c, "c=")
		w.hasKeys("texts", "a b c")
	})
}

func TestMatchMayBeDeletedWhileItsTaskOpensOrCommits(t *testing.T) {
	t.Parallel()
	for _, key := range []kmsg.Key{kmsg.SyncGroup, kmsg.ListOffsets, kmsg.OffsetCommit, kmsg.TxnOffsetCommit, kmsg.EndTxn} {
		t.Run(key.Name(), func(t *testing.T) {
			Run(t, map[string]int32{"words-a": 1, "words-b": 1, "texts": 1}, func(w *World) {
				w.Send("words-a", "a=")
				reached := make(chan struct{}, 1)
				w.Fake.ControlKey(int16(key), func(kmsg.Request) (kmsg.Response, error, bool) {
					w.Fake.DropControl()
					reached <- struct{}{}
					w.Fake.SleepControl(func() { <-time.After(100 * time.Millisecond) })
					if key == kmsg.EndTxn { // the offsets must show the outcome
						return &kmsg.EndTxnResponse{Version: 5, ErrorCode: kerr.InvalidTxnState.Code}, nil, true
					}
					return nil, nil, false
				})
				r := w.Start(copyingMatches(`words-.*`, 1), w.Config("app"))
				<-reached
				w.dropTopic("words-b")
				w.Wait(takenUp)
				w.hasKeys("texts", "a")
				w.OK(r.Stop())
			})
		})
	}
}

func TestEachMatchHasItsOwnSchema(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words-a": 1, "texts": 1}, func(w *World) {
		reg, _ := registrytest.New()
		send := func(r *kgo.Record, err error) {
			w.OK(err)
			w.OK(w.Client.ProduceSync(w.T.Context(), r).FirstErr())
		}
		good, bad := avro.For[string](reg, registry.AutoRegister()), avro.For[int64](reg, registry.AutoRegister())
		b := topology.NewUnordered()
		b.StreamMatching(topology.NewTopic("words", serde.String(), avro.For[string](reg)), `words-.*`, 1).To(texts)
		r := w.Start(b, w.Config("app")).Ready()
		w.Create("words-b", 1)
		w.Create("words-c", 1)
		send(topology.NewTopic("words-b", serde.String(), good).Record("b", "text"))
		send(topology.NewTopic("words-c", serde.String(), bad).Record("c", 1))
		_, err := topology.NewTopic("words-a", serde.String(), bad).Record("a", 1) // it had no schema at the start
		w.OK(err)
		w.Wait(takenUp)
		w.hasKeys("texts", "b")
		r.reports("words-a-value", "words-c-value")
		w.OK(r.Stop())
	})
}

func TestMatchThatMayNotBeReadStopsNothing(t *testing.T) {
	t.Parallel()
	const topic = kmsg.ACLResourceTypeTopic
	acls := slices.Concat(allow(topic, "words-*", kmsg.ACLOperationWrite), allow(topic, "words-a", kmsg.ACLOperationRead),
		allow(topic, "texts", kmsg.ACLOperationAll), allow(topic, "app-*", kmsg.ACLOperationAll),
		allow(kmsg.ACLResourceTypeGroup, "app", kmsg.ACLOperationRead),
		allow(kmsg.ACLResourceTypeTransactionalId, "app-*", kmsg.ACLOperationWrite),
		allow(kmsg.ACLResourceTypeCluster, "kafka-cluster", kmsg.ACLOperationAlter))
	Run(t, map[string]int32{"words-a": 1, "words-b": 1, "texts": 1}, func(w *World) {
		r := w.Start(copyingMatches(`words-.*`, 1), w.Config("app")).Ready()
		w.Send("words-b", "b=")
		r.reports("may not read it")
		read := kadm.NewACLs().Topics("words-b").Allow("User:ANONYMOUS").AllowHosts("*").Operations(kadm.OpRead).
			ResourcePatternType(kadm.ACLPatternLiteral)
		_, err := w.Admin.CreateACLs(w.T.Context(), read)
		w.OK(err)
		w.Wait(takenUp)
		r.reports()
		_, err = w.Admin.DeleteACLs(w.T.Context(), read)
		w.OK(err)
		w.Send("words-a", "a=")
		w.Wait(takenUp)
		r.reports("may not read it")
		w.hasKeys("texts", "a b")
		w.OK(r.Stop())
	}, kfake.EnableACLs(), kfake.User("PLAIN", "ANONYMOUS", "none", acls...))
}
