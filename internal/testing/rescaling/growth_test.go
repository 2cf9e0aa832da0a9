//go:build scenarios

package rescaling

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/topology"
)

func onInput(b *topology.Builder) { count(b.Stream(in)) }

func regrouped(b *topology.Builder) {
	b.Stream(in).GroupBy(func(_, v string) string { return v }).Count("counts", few).To(out)
}

func TestStreamResumesThroughARepartitionTopic(t *testing.T) {
	inBothModes(t, "count", 4, func(w *world) {
		says := []string{"topic in: it has grown from 4 to 6", "add Repartition with topology.Partitions(4)"}
		r := w.start("app", onInput).Ready()
		w.rounds(3)
		w.grow(6, "in")
		w.rounds(1)
		w.ends(r, says...)
		w.ends(w.start("app", onInput), says...)
		w.saysOnce(w.command(verbs.Negative, onInput, "plan"), append(says, "topic in:")...)
		w.start("app", func(b *topology.Builder) { count(b.Stream(in).Repartition("keys", four)) }).Ready()
		w.rounds(1)
		w.expect(1, 2, 3, 4, 5)
	})
}

func TestNoFunctionSeesAMisplacedRecord(t *testing.T) {
	inWorld(t, 4, func(w *world) {
		r := w.start("app", func(b *topology.Builder) {
			count(b.Stream(in).Peek(func(key, _ string) {
				if graph.Partition([]byte(key), 4) != graph.Partition([]byte(key), 6) {
					t.Errorf("%s was processed", key)
				}
			}))
		}).Ready()
		w.grow(6, "in")
		w.rounds(1)
		w.ends(r, "from 4 to 6")
	}, kfake.NumBrokers(3), kfake.Ports(9092, 9093, 9094))
}

// From 4 to 8 no key is misplaced, but the clocks would pass the records in the new partitions.
func TestWindowsOnTheInputLoseNothing(t *testing.T) {
	for _, to := range []int32{6, 8} {
		inBothModes(t, fmt.Sprint(to), 4, func(w *world) {
			r := w.start("app", func(b *topology.Builder) { countWindows(b.Stream(in)) }).Ready()
			w.rounds(3)
			w.grow(to, "in")
			w.rounds(4)
			w.ends(r, "topology.Partitions(4)")
			w.start("app", func(b *topology.Builder) { countWindows(b.Stream(in).Repartition("keys", four)) }).Ready()
			w.expect(2, 2, 2)
		})
	}
}

func TestWindowsBehindARepartitionTopicLoseNothing(t *testing.T) {
	declare := func(b *topology.Builder) { countWindows(b.Stream(in).Repartition("keys")) }
	for _, c := range [][2]int32{{4, 6}, {4, 8}, {1, 3}} {
		inBothModes(t, fmt.Sprint(c), c[0], func(w *world) {
			first, second := w.start("app", declare).Ready(), w.start("app", declare).Ready()
			w.Wait(10 * time.Second)
			w.rounds(3)
			w.grow(c[1], "in")
			w.rounds(4)
			w.ends(first, "restart the application")
			w.start("app", declare)
			w.ends(second, "restart the application")
			w.Wait(time.Minute)
			w.expect(2, 2, 2)
			w.hasPartitions("app-windows-changelog", int(c[0]))
		})
	}
}

func TestOrderedKeepsTheOrderOfABacklogAcrossTheGrowth(t *testing.T) {
	declare := ordered(func(b *topology.Builder) {
		b.Stream(in).Peek(func(key, _ string) {
			if graph.Partition([]byte(key), 4) == 0 { // so records wait in the repartition topic
				<-time.After(200 * time.Millisecond)
			}
		}).Repartition("keys").MapValues(func(v string) int64 { return int64(len(v)) }).To(out)
	})
	inWorld(t, 4, func(w *world) {
		c := w.Config("app")
		c.Workers = 8
		r := w.Start(builder(declare), c).Ready()
		for round := 1; round <= 8; round++ {
			if round == 6 {
				w.grow(6, "in")
			}
			w.send("in", func(int) []byte { return make([]byte, round) })
		}
		w.ends(r, "restart")
		w.Start(builder(declare), c).Ready()
		w.expect(1, 2, 3, 4, 5, 6, 7, 8)
	})
}

func TestOtherPartitionersRunUntilTheInputGrows(t *testing.T) {
	for name, topic := range map[string]topology.Topic[string, string]{
		"undeclared": in, "declared client": in.PartitionedAs(topology.Librdkafka), "declared function": in.PartitionedBy(crc),
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 4, func(w *world) {
				w.hash = graph.Librdkafka
				r := w.start("app", func(b *topology.Builder) { count(b.Stream(topic)) }).Ready()
				w.rounds(2)
				w.expect(1, 2)
				w.grow(6, "in")
				w.rounds(1)
				w.ends(r, "from 4 to 6")
				step := "RepartitionAs with topology.Librdkafka and topology.Partitions(4)"
				next := func(b *topology.Builder) { count(b.Stream(topic).RepartitionAs("keys", topology.Librdkafka, four)) }
				if name == "declared function" {
					step = "RepartitionBy"
					next = func(b *topology.Builder) { count(b.Stream(topic).RepartitionBy("keys", crc, four)) }
				}
				w.ends(r, step)
				w.ends(w.start("app", func(b *topology.Builder) { count(b.Stream(topic)) }), step)
				w.start("app", next).Ready()
				w.expect(1, 2, 3)
			})
		})
	}
}

func TestStatelessTopologyResumes(t *testing.T) {
	declare := func(b *topology.Builder) { b.Stream(in).MapValues(func(string) int64 { return 1 }).To(out) }
	inWorld(t, 4, func(w *world) {
		r := w.start("app", declare).Ready()
		w.rounds(1)
		w.grow(6, "in")
		w.rounds(1)
		w.ends(r, "restart")
		w.start("app", declare).Ready()
		w.expect(1, 1)
	})
}

func TestCountOfWellPlacedKeysCommitsWithoutAsking(t *testing.T) {
	inWorld(t, 4, func(w *world) {
		w.start("app", onInput).Ready()
		w.rounds(1)
		var requests atomic.Int64
		w.Fake.ControlKey(int16(kmsg.Metadata), func(r kmsg.Request) (kmsg.Response, error, bool) {
			isInput := func(t kmsg.MetadataRequestTopic) bool { return t.Topic != nil && *t.Topic == "in" }
			if slices.ContainsFunc(r.(*kmsg.MetadataRequest).Topics, isInput) {
				requests.Add(1)
			}
			return nil, nil, false
		})
		const rounds = 20 // the producer asks once in each
		w.rounds(rounds)
		if n := requests.Load() - rounds; n >= rounds {
			t.Errorf("%d requests for %d commits", n, rounds)
		}
	})
}

func TestCommandsKeepTheCountOfARepartitionTopic(t *testing.T) {
	inBothModes(t, "count", 4, func(w *world) {
		r := w.start("app", regrouped).Ready()
		w.rounds(2)
		w.grow(6, "in")
		w.rounds(1)
		w.ends(r, "restart")
		w.command(0, regrouped, "plan")
		r = w.start("app", regrouped).Ready()
		w.expect(1, 2, 3)
		w.OK(r.Stop())
		w.command(0, regrouped, "reconcile")
		w.command(0, regrouped, "savepoint restore --execute --application copy", w.save(regrouped))
		w.hasPartitions("copy-counts-changelog", 4)
		r = w.start("copy", regrouped).Ready()
		w.rounds(1)
		w.expect(1, 2, 3, 4)
		w.OK(r.Stop())
		w.command(0, regrouped, "reset --execute")
		w.start("app", regrouped).Ready()
		w.hasPartitions("app-counts-changelog", 6)
		w.expect(1, 2, 3, 4, 1, 2, 3, 4)
	})
}

func TestOtherCountsOfARepartitionTopicAreRefused(t *testing.T) {
	const topic = "app-counts-repartition"
	inWorld(t, 4, func(w *world) {
		w.Create(topic, 1)
		w.ends(w.start("app", regrouped), "--delete --topic "+topic)
		_, err := w.Admin.DeleteTopic(w.T.Context(), topic)
		w.OK(err)
		r := w.start("app", regrouped).Ready()
		w.rounds(1)
		w.OK(r.Stop())
		w.grow(6, topic, "app-counts-changelog")
		w.saysOnce(w.start("app", regrouped).Failed().Error(), topic+": it has 6 partitions")
	})
}

func TestStateWidensWithoutAStop(t *testing.T) {
	with := func(partitions int) job {
		return func(b *topology.Builder) {
			countWindows(b.Stream(in).Repartition("keys", topology.Partitions(partitions)))
		}
	}
	inBothModes(t, "windows", 4, func(w *world) {
		w.start("app", with(4)).Ready()
		w.rounds(3)
		w.ends(w.start("app", with(8)), "topology.Partitions(4)")
		w.command(0, with(8), "dualrun start wide --execute")
		w.rounds(1)
		w.start("app-dualrun-wide", with(8)).Ready()
		w.rounds(1)
		w.command(0, with(8), "dualrun cutover wide --execute")
		w.rounds(4)
		w.expect(2, 2, 2, 2)
		w.hasPartitions("app-dualrun-wide-windows-changelog", 8)
	})
}

func TestOneBrokerIsEnoughToConfirmTheGrowth(t *testing.T) {
	declare := func(b *topology.Builder) { countWindows(b.Stream(in).Repartition("keys")) }
	inWorld(t, 4, func(w *world) {
		r := w.start("app", declare).Ready()
		w.rounds(3)
		req := kmsg.NewPtrMetadataRequest()
		req.Topics = []kmsg.MetadataRequestTopic{{Topic: new("in")}}
		stale, err := req.RequestWith(w.T.Context(), w.Client)
		w.OK(err)
		w.grow(8, "in")
		var hasLearned atomic.Bool
		w.Fake.ControlKey(int16(kmsg.Metadata), func(r kmsg.Request) (kmsg.Response, error, bool) {
			w.Fake.KeepControl()
			topics := r.(*kmsg.MetadataRequest).Topics
			asksForInput := len(topics) == 1 && topics[0].Topic != nil && *topics[0].Topic == "in"
			return stale, nil, asksForInput && w.Fake.CurrentNode() == 1 && !hasLearned.Load()
		})
		w.SendN(4, func(p int) *kgo.Record { // these alone would close all windows
			return &kgo.Record{Topic: "in", Partition: int32(p), Key: fmt.Append(nil, "other", p), Value: []byte{},
				Timestamp: w.now.Add(10 * time.Minute)}
		})
		w.ends(r, "from 4 to 8")
		hasLearned.Store(true)
		w.expect(2)
	}, kfake.NumBrokers(2), kfake.Ports(9092, 9093))
}

func TestMatchOfAPatternStopsAtAMisplacedKey(t *testing.T) {
	inWorld(t, 4, func(w *world) {
		direct := func(b *topology.Builder) { count(b.StreamMatching(in, "in", 4)) }
		r := w.start("app", direct).Ready()
		w.rounds(2)
		w.grow(6, "in")
		w.rounds(1)
		w.ends(r, "from 4 to 6", "give StreamMatching 6 partitions")
		r = w.start("app", direct).Ready()
		w.saysOnce(fmt.Sprint(r.App.Health().Notices), "give StreamMatching 6 partitions, and follow it by Repartition")
		w.OK(r.Stop())
		r = w.start("app", func(b *topology.Builder) {
			count(b.StreamMatching(in, "in", 6).Repartition("keys", four))
		}).Ready()
		w.expect(1, 2, 3)
		w.OK(r.Stop())
		w.grow(7, "in")
		w.rounds(1)
		w.start("app", func(b *topology.Builder) {
			count(b.StreamMatching(in, "in", 7).Repartition("keys"))
		}).Ready()
		w.expect(1, 2, 3, 4)
	})
}
