//go:build scenarios

package apptest

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/testing/tier"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
	"github.com/twmb/franz-go/pkg/kgo"
)

type dueStream = topology.Stream[string, string]

func hourlyFinals(name string, s dueStream) dueStream {
	return s.GroupByKey().Windowed(window.Tumbling(time.Hour)).Reduce(name, func(a, b string) string { return a + b }).
		Final().ByKey(func(_ window.Key[string], v string) string { return v }).WithValue(serde.String())
}

func expiredRows(name string, s dueStream) dueStream {
	return s.GroupByKey().Reduce(name, store.TTL(time.Hour), func(_, v string) string { return v }).
		Changes(func(_ string, c topology.Change[string]) string { return fmt.Sprint(c.New == nil) }).
		Filter(func(_, isDelete string) bool { return isDelete == "true" })
}

// sendKeys sends n records with different keys to partition 0, at the end of an hour.
func (w *World) sendKeys(n, hour int) {
	at := time.Date(1999, 12, 31, hour, 59, 59, 0, time.UTC)
	w.SendN(n, func(i int) *kgo.Record {
		return &kgo.Record{Topic: "words", Key: fmt.Append(nil, hour, "-", i), Value: []byte("x"), Timestamp: at}
	})
}

// slowResults takes 50 ms for each record. So 600 of them take three times the transaction timeout.
func slowResults(s dueStream) dueStream {
	return s.Peek(func(_, _ string) { <-time.After(50 * time.Millisecond) })
}

// What is due at one time spans many transactions. The instance dies in between, and one with an
// empty disk sends the rest without a further record.
func TestDueWorkSpansTransactions(t *testing.T) {
	t.Parallel()
	for name, due := range map[string]func(string, dueStream) dueStream{
		"final": hourlyFinals, "expiry": expiredRows, "idle": hourlyFinals,
		"watermark": func(name string, s dueStream) dueStream {
			return hourlyFinals(name, s.Repartition("all", topology.Partitions(1)))
		},
	} {
		Run(t, map[string]int32{"words": 2, "texts": 1}, func(w *World) {
			start := func() *Instance {
				b := topology.NewUnordered()
				slowResults(due("due", b.Stream(words))).To(texts)
				c := w.Config("app")
				if name == "idle" {
					c.CloseIdle = time.Second
				}
				return w.Start(b, c).Ready()
			}
			r := start()
			w.sendKeys(600, 1)
			if name != "idle" {
				w.sendKeys(1, 9)
			}
			w.Wait(15 * time.Second)
			r.Cable.Unplug()
			if n := len(w.Read("texts")); n < 100 || n > 300 {
				t.Errorf("%s: %d results after half of the time", name, n)
			}
			start()
			w.Wait(90 * time.Second)
			w.wantTexts(name, 600)
			keys := make(map[string]bool)
			for _, r := range w.Read("texts") {
				keys[string(r.Key)] = true
			}
			if len(keys) != 600 {
				t.Errorf("%s: %d different keys", name, len(keys))
			}
		})
	}
}

// OnCommit moves the work into the commit. After a timeout the steps are shorter.
func TestStepsShrinkAfterATimeout(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
		b := topology.NewUnordered()
		last := hourlyFinals("due", b.Stream(words)).GroupByKey().
			Reduce("last", store.FiniteKeys(1000), func(_, v string) string { return v })
		slowResults(last.OnCommit().Stream()).To(texts)
		w.Start(b, w.Config("app")).Ready()
		w.sendKeys(300, 1)
		w.sendKeys(1, 9)
		w.Wait(2 * time.Minute)
		w.wantTexts("in the end", 300)
	})
}

// Windows downstream of a repartition topic wait for the results of later steps.
func TestWatermarkWaitsForSteps(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2, "texts": 1}, func(w *World) {
		b := topology.NewUnordered()
		all := slowResults(hourlyFinals("first", b.Stream(words))).SelectKey(func(_, _ string) string { return "all" })
		hourlyFinals("second", all).To(texts)
		c := w.Config("app")
		c.MaxIdle = -1
		w.Start(b, c).Ready()
		w.sendKeys(600, 1)
		w.sendKeys(1, 9)
		w.Wait(3 * time.Second)
		w.SendN(2, func(i int) *kgo.Record {
			return &kgo.Record{Topic: "words", Partition: 1, Key: []byte("k"), Value: []byte("y"),
				Timestamp: time.Date(1999, 12, 31, 6+3*i, 0, 0, 0, time.UTC)}
		})
		w.Wait(time.Minute)
		w.wantTexts("in the end", 2)
		if n := len(w.Read("texts")[0].Value); n != 600 {
			t.Errorf("the window has %d of 600 results", n)
		}
	})
}

// The next owner may be a version that cannot go on between two steps.
func TestStopFinishesSteps(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
		b := topology.NewUnordered()
		slowResults(hourlyFinals("due", b.Stream(words))).To(texts)
		c := w.Config("app")
		c.CloseTimeout = time.Minute
		r := w.Start(b, c).Ready()
		w.sendKeys(300, 1)
		w.sendKeys(1, 9)
		w.Wait(2 * time.Second)
		w.OK(r.Stop())
		w.wantTexts("after the stop", 300)
	})
}

// slowTimers has n timers. Each sends a record, and then takes six seconds for each of its parts.
func slowTimers(clock processor.Clock, n int, parts time.Duration) *topology.Builder {
	return calling{init: func(ctx *callContext) error {
		for range n {
			ctx.Every(time.Minute, clock, func(now time.Time) error {
				ctx.Forward(processor.Record[string, string]{Key: "k", Value: "tick", Time: now})
				<-time.After(parts * 6 * time.Second)
				return nil
			})
		}
		return nil
	}}.build()
}

func TestTimersSpanTransactions(t *testing.T) {
	t.Parallel()
	for _, clock := range []processor.Clock{processor.StreamTime, processor.WallTime} {
		Run(t, map[string]int32{"words": 2, "texts": 1}, func(w *World) {
			w.Start(slowTimers(clock, 3, 1), w.Config("app")).Ready()
			w.sendToEach(2)
			w.Wait(110 * time.Second)
			w.wantTexts(fmt.Sprint("clock ", clock), 2+2*3)
		})
	}
}

// The timers take longer than their interval, so some are always due.
func TestTimersLeaveTimeForRecords(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
		w.Start(slowTimers(processor.WallTime, 21, 1), w.Config("app")).Ready()
		w.Wait(70 * time.Second)
		w.sendToEach(1)
		w.Settled("app", "words")
	})
}

// One call cannot be divided. The notice says so, and its remedy works.
func TestTimerThatTimesOutIsNamed(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
		c := w.Config("app")
		r := w.Start(slowTimers(processor.StreamTime, 1, 2), c).Ready()
		w.sendToEach(1)
		w.Wait(time.Minute)
		if notices := fmt.Sprint(r.App.Health().Notices); !strings.Contains(notices, "a timer of task 0_0") {
			t.Errorf("notices: %s", notices)
		}
		w.OK(r.Stop())
		c = w.Config("app") // kfake keeps the first timeout of a transactional id
		c.TransactionTimeout = 20 * time.Second
		w.Start(slowTimers(processor.StreamTime, 1, 2), c).Ready()
		w.Settled("app", "words")
		w.wantTexts("with a longer timeout", 2)
	})
}

// 80 MB of state become due at once, with 16 MiB of Memory.
func TestDueWorkStaysWithinMemory(t *testing.T) {
	const keys = 10_000
	for name, due := range map[string]func(string, dueStream) dueStream{"final": hourlyFinals, "expiry": expiredRows} {
		if !tier.IsLong() && name == "final" {
			continue
		}
		Run(t, map[string]int32{"words": 1}, func(w *World) {
			var results, peak atomic.Int64
			b := topology.NewUnordered()
			large := b.Stream(words).MapValues(func(v string) string { return strings.Repeat(v, 8000) })
			due("due", large.WithValue(serde.String())).Peek(func(_, _ string) {
				if results.Add(1)%2000 == 0 {
					peak.Store(max(peak.Load(), heapMiB()))
				}
			})
			c := w.Config("app")
			c.Memory = 16 << 20
			w.Start(b, c).Ready()
			w.sendKeys(keys, 1)
			w.Wait(20 * time.Second)
			before := heapMiB()
			w.sendKeys(1, 9)
			w.Wait(20 * time.Second)
			t.Logf("%s: %d results, and the live heap grew by %d MiB", name, results.Load(), peak.Load()-before)
			if results.Load() != keys || peak.Load()-before > 32 {
				t.Fail()
			}
		})
	}
}
