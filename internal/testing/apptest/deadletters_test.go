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

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

type textStream = topology.Stream[string, string]

func lastHeader(r *kgo.Record, key string) (value string) {
	for _, h := range r.Headers {
		if h.Key == key {
			value = string(h.Value)
		}
	}
	return value
}

func panicAtBad(v string) string {
	if v == "bad" {
		panic("poison")
	}
	return v
}

func keepLater(_, v string) string { return v }

func windowValue(_ window.Key[string], v string) string { return v }

// sendsInTimer forwards its records when stream time has moved on.
type sendsInTimer struct {
	waiting []processor.Record[string, string]
	err     error
}

func (p *sendsInTimer) Init(ctx *processor.Context[string, string]) error {
	ctx.Every(time.Second, processor.StreamTime, func(time.Time) error {
		for _, r := range p.waiting {
			ctx.Forward(r)
		}
		p.waiting = nil
		return p.err
	})
	return nil
}

func (p *sendsInTimer) Process(_ *processor.Context[string, string], r processor.Record[string, string]) error {
	p.waiting = append(p.waiting, r)
	return nil
}

// A record that has waited in an operator fails downstream. Under Stop the error blames no input
// record. Under DeadLetter, which it advises, the record is written.
func TestRecordsThatWaitedBecomeDeadLetters(t *testing.T) {
	t.Parallel()
	seconds, few := window.Tumbling(time.Second), store.FiniteKeys(10)
	start := time.UnixMilli(1_700_000_001_000)
	inWindow, _ := window.KeySerde(serde.String(), seconds).Encode(nil, window.Of("a", start, start.Add(time.Second)))
	others := topology.NewTopic("others", serde.String(), serde.String())
	for name, c := range map[string]struct {
		hold func(*topology.Builder, textStream) textStream
		want string
	}{
		"InOrder": {func(_ *topology.Builder, s textStream) textStream { return s.InOrder("held", time.Second) }, "a=bad"},
		"Final": {func(_ *topology.Builder, s textStream) textStream {
			return s.GroupByKey().Windowed(seconds).Reduce("held", keepLater).Final().ByKey(windowValue)
		}, string(inWindow) + "=bad"},
		"Suppress": {func(_ *topology.Builder, s textStream) textStream {
			return s.ToTable("rows", few).Suppress("held", topology.UntilTimeLimit(time.Second), topology.MaxRecords(10)).Stream()
		}, "a=bad"},
		"Throttle": {func(_ *topology.Builder, s textStream) textStream {
			return s.ToTable("rows", few).Throttle("held", time.Second).Stream()
		}, "a=bad"},
		"WaitFor": {func(b *topology.Builder, s textStream) textStream {
			return s.LeftJoinAsOf(b.VersionedTable("rows", others, few, time.Hour),
				func(v string, _ *string) string { return panicAtBad(v) }, topology.WaitFor("held", time.Second))
		}, "a=bad"},
		"OnCommit": {func(_ *topology.Builder, s textStream) textStream { return s.ToTable("rows", few).OnCommit().Stream() }, "a=bad"},
		"expiry": {func(_ *topology.Builder, s textStream) textStream {
			return s.ToTable("rows", store.TTL(time.Second)).Changes(func(_ string, c topology.Change[string]) string {
				if c.New == nil {
					return *c.Old
				}
				return "new"
			})
		}, "a="},
		"LeftJoin": {func(b *topology.Builder, s textStream) textStream {
			return s.LeftJoin("held", b.Stream(others), window.Within(time.Second), func(v string, _ *string) string { return panicAtBad(v) })
		}, "a=bad"},
		"Sequence": {func(_ *topology.Builder, s textStream) textStream {
			isBad := func(v string) bool { return v == "bad" }
			return s.Sequence("held", topology.First("once", isBad).ThenNot("again", isBad).Within(time.Second),
				func(string, topology.Match[string]) string { return "bad" })
		}, "a=bad"},
		"timer": {func(_ *topology.Builder, s textStream) textStream {
			return s.Process("held", func() *sendsInTimer { return new(sendsInTimer) }).Stream
		}, "a=bad"},
		"no serde that works": {func(_ *topology.Builder, s textStream) textStream {
			return s.Process("held", func() *sendsInTimer { return new(sendsInTimer) }).WithValue(cannotEncode{serde.String()})
		}, `a="bad"`},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, map[string]int32{"words": 1, "others": 1, "texts": 1, "dead": 1}, func(w *World) {
				b := topology.NewUnordered()
				c.hold(b, b.Stream(words)).MapValues(panicAtBad).To(texts)
				w.Send("words", "a=bad", "b=x", "c=x", "d=x", "e=x")
				config := w.Config("app")
				err := w.Start(b, config).Failed()
				if e, ok := errors.AsType[*kolk.RecordError](err); !ok || e.Skip != "" || strings.Contains(err.Error(), "SkipRecords") {
					t.Errorf("under Stop: %v", err)
				}
				if !strings.Contains(err.Error(), "set Config.OnProcessError to topology.DeadLetter") {
					t.Errorf("the error does not name the setting: %v", err)
				}
				var told atomic.Int64
				config.OnProcessError = topology.DeadLetter("dead")
				config.Hooks = &kolk.Hooks{OnDeadLetter: func(string, error) { told.Add(1) }}
				w.version(b, config)
				dead := w.Read("dead")
				if len(dead) != 1 || told.Load() != 1 {
					t.Fatalf("%d dead letters, %d reported, want 1", len(dead), told.Load())
				}
				if got := fmt.Sprintf("%s=%s", dead[0].Key, dead[0].Value); got != c.want {
					t.Errorf("dead letter %q, want %q", got, c.want)
				}
				if lastHeader(dead[0], "kolk.sender") == "" || lastHeader(dead[0], "__streams.errors.topic") != "" {
					t.Errorf("headers %s", dead[0].Headers)
				}
			})
		})
	}
}

type cannotEncode struct{ serde.Serde[string] }

func (cannotEncode) Encode([]byte, string) ([]byte, error) { panic("cannot encode") }

func TestFailedTimerCountsAsDroppedAndNotAsDeadLetter(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "texts": 1, "dead": 1}, func(w *World) {
		b := topology.NewUnordered()
		b.Stream(words).Process("p", func() *sendsInTimer { return &sendsInTimer{err: errors.New("no")} }).To(texts)
		var letters, drops atomic.Int64
		c := w.Config("app")
		c.OnProcessError = topology.DeadLetter("dead")
		c.Hooks = &kolk.Hooks{OnDeadLetter: func(string, error) { letters.Add(1) }, OnDrop: func(kolk.Drop) { drops.Add(1) }}
		w.version(b, c, "a=x")
		if n := len(w.Read("dead")); n != 0 || letters.Load() != 0 || drops.Load() != 1 {
			t.Errorf("%d dead letters, %d reported, %d drops", n, letters.Load(), drops.Load())
		}
	})
}

// countingChecked counts distinct keys by value. check runs downstream of the repartition topic.
func countingChecked(check func(string) string) *topology.Builder {
	b := topology.NewUnordered()
	b.Stream(words).Deduplicate("seen", time.Hour, func(k, _ string) string { return k }).
		SelectKey(keepLater).Repartition("by-value").MapValues(check).
		GroupByKey().Count("counts", store.FiniteKeys(10)).To(totals)
	return b
}

func TestSkipRecordsLosesOnlyThePoisonRecord(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2, "totals": 1}, func(w *World) {
		w.Send("words", "1=a", "2=b", "3=c", "4=d", "5=bad", "6=a", "7=b", "8=c", "9=d")
		b, c := countingChecked(panicAtBad), w.Config("app")
		err := w.Start(b, c).Failed()
		e, ok := errors.AsType[*kolk.RecordError](err)
		if !ok || !strings.Contains(err.Error(), fmt.Sprintf("add %q to Config.SkipRecords", e.Skip)) {
			t.Fatalf("got %v", err)
		}
		c.SkipRecords = []string{e.Skip}
		r := w.Start(b, c).Ready()
		w.Settled("app", "words", "app-by-value-repartition")
		w.Wait(2 * time.Second)
		w.Same("counts", w.Counts("totals"), map[string]int64{"a": 2, "b": 2, "c": 2, "d": 2})
		w.Same("dropped", r.droppedByReason(), map[string]int64{"skipped": 1})

		top, _ := b.Build()
		for _, wrong := range []string{"", "words", "words/0", "words/0@-1", "words/x@1", "by-value/0@1", "totals/0@1"} {
			c.SkipRecords = []string{wrong}
			if _, err := kolk.New(top, c); err == nil || !strings.Contains(err.Error(), "SkipRecords") {
				t.Errorf("%q: got %v", wrong, err)
			}
		}
	})
}

func (r *Instance) droppedByReason() map[string]int64 {
	sum := make(map[string]int64)
	for _, task := range r.App.Health().Tasks {
		for reason, n := range task.Dropped {
			if n > 0 {
				sum[reason] += n
			}
		}
	}
	return sum
}

// The steps of docs/errors.md.
func TestDeadLettersAreReplayedToThePartitionInTheirHeaders(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2, "totals": 1, "dead": 1}, func(w *World) {
		c := w.Config("app")
		c.OnProcessError = topology.DeadLetter("dead")
		w.Send("words", "1=bad", "2=a", "3=bad", "4=bad")
		r := w.Start(countingChecked(panicAtBad), c).Ready()
		w.Settled("app", "words", "app-by-value-repartition")
		w.OK(r.Stop())

		w.Start(countingChecked(strings.Clone), c).Ready()
		dead := w.Read("dead")
		w.SendN(len(dead), func(i int) *kgo.Record {
			d := dead[i]
			return &kgo.Record{Topic: lastHeader(d, "__streams.errors.topic"), Key: d.Key, Value: d.Value, Timestamp: d.Timestamp,
				Partition: int32(slices.Index([]string{"0", "1"}, lastHeader(d, "__streams.errors.partition")))}
		})
		w.Settled("app", "words", "app-by-value-repartition")
		w.Same("counts", w.Counts("totals"), map[string]int64{"a": 1, "bad": 3})
	})
}

// Five records are late. HotKeys has made two of them, and their letters count as five again.
func TestDeadLettersOfHotKeysKeepTheirNumber(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1, "dead": 1}, func(w *World) {
		const repartition = "app-counts-repartition"
		b := topology.NewUnordered()
		b.Stream(words).GroupBy(keepLater, topology.HotKeys()).Windowed(window.Tumbling(time.Hour)).
			Count("counts", topology.OnDrop(topology.DeadLetter("dead"))).Stream().
			ByKey(func(_ window.Key[string], n int64) int64 { return n }).To(totals)
		w.Start(b, w.Config("app")).Ready()
		w.SendN(1, func(int) *kgo.Record {
			return &kgo.Record{Topic: repartition, Key: []byte("new"), Value: []byte("new")}
		})
		w.sendKeys(5, 1)
		w.Settled("app", "words", repartition)
		dead := w.Read("dead")
		if len(dead) != 2 {
			t.Fatalf("%d dead letters, want 2", len(dead))
		}
		w.SendN(2, func(i int) *kgo.Record {
			return &kgo.Record{Topic: repartition, Key: dead[i].Key, Value: dead[i].Value, Headers: dead[i].Headers}
		})
		w.Settled("app", repartition)
		w.Same("counts", w.Counts("totals"), map[string]int64{"new": 1, "x": 5})
	})
}

func TestRecordThatHotKeysCannotCombineBecomesADeadLetter(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "texts": 1, "dead": 1}, func(w *World) {
		b, c := topology.NewUnordered(), w.Config("app")
		b.Stream(words).GroupBy(func(_, _ string) string { return "all" }, topology.HotKeys()).
			Reduce("sums", store.FiniteKeys(10), func(sum, v string) string { return sum + panicAtBad(v) }).To(texts)
		c.OnProcessError = topology.DeadLetter("dead")
		// After a commit, "bad" would begin a new partial, and the function would never get it alone.
		// So the records come in one batch, while no commit is due.
		c.CommitEvery = 5 * time.Second
		w.Start(b, c).Ready()
		w.Wait(time.Second)
		w.SendN(4, func(i int) *kgo.Record {
			return &kgo.Record{Topic: "words", Key: fmt.Append(nil, i+1), Value: []byte([]string{"a", "b", "bad", "c"}[i])}
		})
		w.Settled("app", "words", "app-sums-repartition")
		w.wantAppended("all:abc")
		if dead := w.Read("dead"); len(dead) != 1 || string(dead[0].Key) != "3" || string(dead[0].Value) != "bad" {
			t.Errorf("dead letters %v, want 3=bad", dead)
		}
	})
}

// A result is too large for its topic, and for the dead letter topic.
func TestResultThatNoTopicTakesCountsAsDropped(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "dead": 1, "texts": 1}, func(w *World) {
		b, c, part := topology.NewUnordered(), w.Config("app"), strings.Repeat("x", 150_000)
		hourlyFinals("sums", b.Stream(words)).To(texts)
		c.OnProduceError, c.InternalTopics.Config["max.message.bytes"] = topology.DeadLetter("dead"), "1000000"
		c.Kafka = []kgo.Opt{kgo.ProducerBatchCompression(kgo.NoCompression())}
		r := w.Start(b, c).Ready()
		w.Send("words", "a="+part, "a="+part, "b=small")
		w.produce("words", []byte("c"), []byte("x"), 1_700_010_000_000)
		w.Wait(5 * time.Second)
		if r.droppedByReason()["skipped"] == 0 {
			t.Error("no drop was counted")
		}
		w.OK(r.Stop())
		w.wantAppended("b:small")
	})
}

func TestInputRecordWhoseLetterIsTooLargeIsNamed(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
		w.Create("dead", 1, "max.message.bytes", "25000")
		b, c := topology.NewUnordered(), w.Config("app")
		b.Stream(words).MapValues(panicAtBad).To(texts)
		c.OnProcessError = topology.DeadLetter("dead")
		c.Kafka = []kgo.Opt{kgo.ProducerBatchCompression(kgo.NoCompression())}
		w.Send("words", strings.Repeat("k", 30_000)+"=bad")
		err := w.Start(b, c).Failed()
		if e, ok := errors.AsType[*kolk.RecordError](err); !ok || !strings.HasPrefix(e.Skip, "words/0@0:") {
			t.Fatalf("got %v", err)
		}
		c.SkipRecords = []string{"words/0@0"}
		w.version(b, c, "b=good")
		w.wantAppended("b:good")
	})
}
