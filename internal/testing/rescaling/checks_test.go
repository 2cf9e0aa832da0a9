//go:build scenarios

package rescaling

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/topology"
)

func crc(key, _ string, n int) int { return int(graph.Librdkafka.Partition([]byte(key), int32(n))) }

// onChecks calls f for each request for the count of "in", except those of the producer. If f
// returns an error, the broker closes the connection.
func (w *world) onChecks(f func() error) {
	w.Fake.ControlKey(int16(kmsg.Metadata), func(r kmsg.Request) (kmsg.Response, error, bool) {
		w.Fake.KeepControl()
		topics := r.(*kmsg.MetadataRequest).Topics
		asksForInput := len(topics) == 1 && topics[0].Topic != nil && *topics[0].Topic == "in"
		if !asksForInput || w.isSending.Swap(false) {
			return nil, nil, false
		}
		err := f()
		return nil, err, err != nil
	})
}

func TestNothingPassesWhileNoBrokerConfirmsTheCount(t *testing.T) {
	for name, c := range map[string]struct {
		guarantee kolk.Guarantee
		before    job
		to        int32
		want      []int64
	}{
		"key":    {kolk.AtLeastOnce, onInput, 6, nil},
		"commit": {kolk.ExactlyOnce, func(b *topology.Builder) { countWindows(b.Stream(in)) }, 8, []int64{2, 2, 2}},
		"survey": {kolk.ExactlyOnce, windowsOfFour, 8, []int64{2, 2, 2}},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 4, func(w *world) {
				w.guarantee = c.guarantee
				r := w.start("app", c.before).Ready()
				w.rounds(3)
				until := time.Now().Add(20 * time.Second)
				w.onChecks(func() error {
					if time.Now().Before(until) {
						return errors.New("unavailable")
					}
					return nil
				})
				w.grow(c.to, "in")
				w.rounds(4)
				w.Wait(time.Until(until))
				w.ends(r, "has grown")
				if c.want == nil {
					w.expectOneFirstCount()
					return
				}
				w.start("app", windowsOfFour).Ready()
				w.expect(c.want...)
			})
		})
	}
}

func TestCommitDoesNotDelayItsRecordsForTheCheck(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		w.hash = graph.Librdkafka
		w.start("app", func(b *topology.Builder) { b.Stream(in.PartitionedBy(crc)).GroupByKey().Count("counts", few) }).Ready()
		w.rounds(1)
		var first sync.Once
		var writes, overlaps atomic.Int64
		w.Fake.ControlKey(int16(kmsg.Produce), func(r kmsg.Request) (kmsg.Response, error, bool) {
			if r.(*kmsg.ProduceRequest).TransactionID != nil {
				writes.Add(1)
			}
			return nil, nil, false
		})
		w.onChecks(func() error {
			w.Fake.SleepControl(func() { <-time.After(time.Millisecond) })
			first.Do(func() { overlaps.Store(writes.Load()) })
			return nil
		})
		w.rounds(1)
		if overlaps.Load() == 0 {
			t.Error("the changelog was written only after the check")
		}
	})
}

func TestAtLeastOnceKeepsMisplacedKeysOutOfTheState(t *testing.T) {
	for name, topic := range map[string]topic{
		"by key": in.PartitionedAs(topology.Librdkafka), "by commit": in.PartitionedBy(crc),
	} {
		inBothModes(t, name, 4, func(w *world) {
			w.hash, w.guarantee = graph.Librdkafka, kolk.AtLeastOnce
			r := w.start("app", func(b *topology.Builder) { count(b.Stream(topic)) }).Ready()
			w.rounds(2)
			w.grow(6, "in")
			w.rounds(1)
			w.ends(r, "from 4 to 6")
			w.start("app", func(b *topology.Builder) { count(b.Stream(topic).RepartitionBy("keys", crc, four)) }).Ready()
			w.rounds(1)
			w.expectLast(4)
		})
	}
}

// The stop commits nothing, so the records since the last commit may count twice.
func TestAtLeastOnceWindowsWaitForNewPartitions(t *testing.T) {
	inBothModes(t, "windows", 4, func(w *world) {
		w.guarantee = kolk.AtLeastOnce
		r := w.start("app", windowsOfFour).Ready()
		w.rounds(3)
		w.grow(8, "in")
		w.rounds(4)
		w.ends(r, "restart")
		w.start("app", windowsOfFour).Ready()
		w.expectBy(func(got, want int64) bool { return got >= want && got <= 2*want }, 2, 2, 2)
	})
}

// A partial result may come first: without a transaction, nothing takes it back.
func TestAtLeastOnceWindowsOnTheInputEndComplete(t *testing.T) {
	inWorld(t, 4, func(w *world) {
		w.guarantee = kolk.AtLeastOnce
		r := w.start("app", func(b *topology.Builder) { countWindows(b.Stream(in)) }).Ready()
		w.rounds(1)
		w.grow(8, "in")
		w.rounds(2)
		w.ends(r, "from 4 to 8")
		w.start("app", windowsOfFour).Ready()
		w.expectLast(2)
	})
}

func TestWatermarksWaitForTheNewPartitionsOfAMatch(t *testing.T) {
	inBothModes(t, "windows", 4, func(w *world) {
		w.start("app", func(b *topology.Builder) {
			countWindows(b.StreamMatching(in, "in", 8).Repartition("keys", four))
		}).Ready()
		w.rounds(3)
		w.grow(8, "in")
		w.rounds(4)
		w.expect(2, 2, 2)
	})
}

func TestWindowsOnAMatchLoseNothing(t *testing.T) {
	inWorld(t, 4, func(w *world) {
		r := w.start("app", func(b *topology.Builder) { countWindows(b.StreamMatching(in, "in", 4)) }).Ready()
		w.rounds(3)
		w.grow(8, "in")
		w.rounds(4)
		w.Wait(15 * time.Second)
		w.saysOnce(fmt.Sprint(r.App.Health().Notices), "give StreamMatching 8 partitions")
		w.OK(r.Stop())
		w.start("app", func(b *topology.Builder) {
			countWindows(b.StreamMatching(in, "in", 8).Repartition("keys", four))
		}).Ready()
		w.expect(2, 2, 2)
	})
}

func windowsOfFour(b *topology.Builder) { countWindows(b.Stream(in).Repartition("keys", four)) }

// expectLast checks the last result of each key.
func (w *world) expectLast(n int64) {
	w.T.Helper()
	w.Wait(15 * time.Second)
	want := make(map[string]int64)
	for i := range keys {
		want[fmt.Sprint("k", i)] = n
	}
	w.Same("results", w.Counts("out"), want)
}

// expectOneFirstCount checks that no key has begun to count again, in a task without its state.
func (w *world) expectOneFirstCount() {
	w.T.Helper()
	firsts := 0
	for _, r := range w.Read("out") {
		if r.Value[7] == 1 {
			firsts++
		}
	}
	if firsts != keys {
		w.T.Errorf("%d keys have %d counts of 1", keys, firsts)
	}
}
