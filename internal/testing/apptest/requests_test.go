//go:build scenarios

package apptest

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.opentelemetry.io/otel/propagation"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/instance/host"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/tracing"
	"github.com/kolkstreams/kolk/window"
)

// threeHops counts the values of words, once for each key, behind three repartition topics.
func threeHops() (*topology.Builder, store.KeyValueHandle[string, int64]) {
	b := topology.NewUnordered()
	return b, b.Stream(words).Deduplicate("seen", time.Hour, func(k, _ string) string { return k }).
		SelectKey(func(k, _ string) string { return k + "1" }).Repartition("one").
		SelectKey(func(k, _ string) string { return k + "2" }).Repartition("two").
		GroupBy(func(_, v string) string { return v }).Count("counts", store.FiniteKeys(1000)).Store()
}

// serving starts an instance of threeHops that seldom commits by itself.
func (w *World) serving(port int) (*Instance, store.KeyValueReader[string, int64]) {
	b, counts := threeHops()
	c := w.Config("app")
	c.CommitEvery, c.Workers = 3*time.Second, 2
	r := w.Reached(b, c, port).Ready()
	return r, r.App.Store(counts)
}

// sent sends a word, and returns a context with its token.
func (r *Instance) sent(key, value string) context.Context {
	r.w.T.Helper()
	token, err := r.App.Send(r.w.T.Context(), words, key, value)
	r.w.OK(err)
	return store.After(r.w.T.Context(), token)
}

func (w *World) reads(ctx context.Context, r store.KeyValueReader[string, int64], key string, want int) {
	w.T.Helper()
	if got, _, err := r.Get(ctx, key); got != int64(want) || err != nil {
		w.T.Fatalf("%s is %d, %v; want %d", key, got, err, want)
	}
}

func TestCallersReadTheirWritesBeforeTheCommitInterval(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 4}, func(w *World) {
		a, _ := w.serving(8001)
		b, counts := w.serving(8002)
		w.Wait(time.Minute)
		for i := range 20 {
			for k := range 8 { // these keep transactions of all workers open
				a.sent(fmt.Sprint(i, "/", k), fmt.Sprint(k))
			}
			w.Wait(50 * time.Millisecond)
			began := time.Now()
			if w.reads(a.sent(fmt.Sprint(i), "x"), counts, "x", i+1); time.Since(began) > time.Second {
				t.Fatalf("call %d took %v", i, time.Since(began))
			}
		}
		commits := b.App.Health().Commits
		for i := range 100 {
			a.sent(fmt.Sprint("unawaited", i), "y")
			w.Wait(30 * time.Millisecond)
		}
		if n := b.App.Health().Commits - commits; n > 4 {
			t.Errorf("%d commits of two workers in one interval without a caller", n)
		}
	})
}

func TestDroppedRetryWaitsForTheFirstAttemptOfAFormerOwner(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2}, func(w *World) {
		a, _ := w.serving(8001)
		w.Wait(time.Second)
		a.sent("id", "x")
		w.Wait(100 * time.Millisecond)
		w.OK(a.Stop())
		if _, err := a.App.Send(w.T.Context(), words, "k", "v"); !errors.Is(err, kolk.ErrClosed) {
			t.Errorf("Send after the stop: %v", err)
		}
		b, counts := w.serving(8002)
		w.reads(b.sent("id", "x"), counts, "x", 1)
	})
}

func TestBadTokensAreRefusedAtOnce(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1}, func(w *World) {
		a, counts := w.serving(8001)
		a.sent("k", "x")
		w.reads(store.After(w.T.Context(), " words::0:0\r\n"), counts, "x", 1)
		for token, want := range map[store.Token]string{
			"words":                              "does not have the form",
			"words::0:-1":                        "does not have the form",
			"words::0:9223372036854775807":       "does not have the form",
			"words:BAAAAAAAAAAAAAAAAAAAAA:0:0":   "has another id",
			"words:BAAAAAAAAAAAAAAAAAAAAA==:0:0": "has another id",
			"words::1:0":                         "no partition 1",
			"words::0:1":                         "beyond the end",
			"app-one-repartition::0:0":           "is no input",
		} {
			began := time.Now()
			_, _, err := counts.Get(store.After(w.T.Context(), token.And("words::0:0")), "x")
			if !errors.Is(err, store.ErrToken) || !strings.Contains(err.Error(), want) || time.Since(began) > time.Second {
				t.Errorf("%s, after %v: %v", token, time.Since(began), err)
			}
		}
	})
}

func TestTokensFollowCallsAndOwnTopicsButNotEventTime(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2, "totals": 2}, func(w *World) {
		b, few := topology.NewUnordered(), store.FiniteKeys(10)
		in, answers := b.Stream(words), make(chan string, 1)
		in.LookUpAsync("slow", topology.Calls{AtOnce: 2, Timeout: time.Hour},
			func(ctx context.Context, _, _ string) (string, error) {
				select {
				case v := <-answers:
					return v, nil
				case <-ctx.Done():
					return "", ctx.Err()
				}
			}).GroupByKey().Count("counts", few).OnCommit().To(totals)
		global := b.GlobalTable("all", totals, few).Store()
		ordered := in.InOrder("sorted", time.Minute).GroupByKey().Count("ordered", few).Store()
		a := w.Start(b, w.Config("app")).Ready()
		ctx := a.sent("k", "v")
		if _, _, err := a.App.Store(ordered).Get(ctx, "k"); err == nil || !strings.Contains(err.Error(), "until event time") {
			t.Errorf("behind InOrder: %v", err)
		}
		if _, _, err := a.App.Store(global).Get(ctx, "k"); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("while the call is under way: %v", err)
		}
		answers <- "v"
		w.reads(ctx, a.App.Store(global), "k", 1)
	})
}

func TestSendHasPartitionerHeadersAndTrace(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 4, "totals": 1}, func(w *World) {
		provider, c := sdktrace.NewTracerProvider(), w.Config("app")
		c.Kafka = []kgo.Opt{kgo.WithHooks(tracing.New(provider, propagation.TraceContext{}))}
		a := w.Start(counting(), c).Ready()
		ctx, span := provider.Tracer("").Start(w.T.Context(), "request")
		r := processor.Record[string, string]{Key: "k", Time: time.UnixMilli(7), Headers: processor.Headers{}.With("h", nil)}
		if _, err := a.App.SendRecords(ctx, words, r, r.WithValue(strings.Repeat("x", 2<<20))); err == nil {
			t.Error("a huge record is accepted")
		}
		if _, err := a.App.Send(ctx, totals, "k", 1); err == nil {
			t.Error("an output is accepted")
		}
		token, err := a.App.SendRecords(ctx, words.PartitionedByKey(func(string, int) int { return 3 }), r, r)
		got := w.Read("words")
		if !strings.HasSuffix(string(token), ":3:1") || len(got) != 2 || got[0].Timestamp.UnixMilli() != 7 {
			t.Fatalf("token %s, %v; records %v", token, err, got)
		}
		if h := fmt.Sprintf("%s", got[0].Headers); !strings.HasPrefix(h, "[{h } {traceparent 00-"+span.SpanContext().TraceID().String()) {
			t.Errorf("headers %s", h)
		}
		w.Wait(time.Second)
	})
}

func TestWatchFollowsAKeyOverMoves(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2}, func(w *World) {
		a, counts := w.serving(8001)
		b, _ := w.serving(8002)
		w.Wait(time.Minute)
		key := "k"
		for o, _ := counts.Owner(w.T.Context(), key); o.IsHere && len(key) < 50; o, _ = counts.Owner(w.T.Context(), key) {
			key += "k"
		}
		next, stop := iter.Pull2(store.Watch(w.T.Context(), counts, key))
		defer stop()
		expect := func(want int64, within time.Duration) {
			t.Helper()
			began := time.Now()
			if got, err, _ := next(); got.Value != want || got.Exists != (want > 0) || err != nil || time.Since(began) > within {
				w.T.Fatalf("%v, %v after %v; want %d", got, err, time.Since(began), want)
			}
		}
		expect(0, time.Second)
		time.AfterFunc(time.Second, func() { counts.Get(a.sent("1", key), key) })
		expect(1, 3*time.Second)
		w.reads(a.sent("2", key), counts, key, 2)
		w.reads(a.sent("3", key), counts, key, 3)
		expect(3, time.Second)
		b.Cable.Unplug()
		a.sent("4", key)
		expect(4, 2*time.Minute)
		b.Cable.Plug()
		w.OK(a.Stop())
		if _, err, _ := next(); !errors.Is(err, kolk.ErrClosed) {
			t.Errorf("after the stop: %v", err)
		}
	})
}

func TestWatchersOfOtherInstancesEndWithTheirApp(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2}, func(w *World) {
		a, counts := w.serving(8001)
		w.serving(8002)
		w.Wait(time.Minute)
		var ended atomic.Int64
		for i := range 10 {
			go func() {
				for _, err := range store.Watch(w.T.Context(), counts, fmt.Sprint(i)) {
					if errors.Is(err, kolk.ErrClosed) {
						ended.Add(1)
					}
				}
			}()
			w.Wait(500 * time.Millisecond)
		}
		w.OK(a.Stop())
		if w.Wait(time.Second); ended.Load() != 10 {
			t.Errorf("%d of 10 have ended", ended.Load())
		}
	})
}

// changes checks that a watcher gets one value, and then another as soon as send is committed.
func changes[V any](w *World, watch iter.Seq2[store.Watched[V], error], send func()) {
	w.T.Helper()
	began := time.Now()
	time.AfterFunc(time.Second, send)
	for v, err := range watch {
		if w.OK(err); v.Exists {
			break
		}
	}
	if took := time.Since(began); took < time.Second || took > 3*time.Second {
		w.T.Errorf("the change came after %v", took)
	}
}

func TestWatchOfEveryKindOfStore(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1, "values": 1, "names": 1}, func(w *World) {
		b, k := everyKind()
		a := w.Start(b, w.Config("app")).Ready().App
		ctx, cancel := context.WithTimeout(w.T.Context(), time.Minute)
		defer cancel()
		changes(w, store.Watch(ctx, a.Store(k.names), "k"), func() { w.Send("names", "k=v") })
		changes(w, store.Watch(ctx, a.Store(k.versions), "k"), func() { w.Send("values", "k=v") })
		at := time.Now().Truncate(time.Second)
		changes(w, store.Watch(ctx, a.Store(k.windows), window.Of("k", at, at.Add(time.Second))), func() {
			for _, key := range []string{"other", "k"} {
				a.SendRecords(ctx, words, processor.Record[string, string]{Key: key, Time: at})
				<-time.After(time.Second)
			}
		})
		w.Wait(time.Second)
	})
}

func TestWatchersAndWaitersHaveLimits(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1}, func(w *World) {
		a, counts := w.serving(8001)
		w.Wait(time.Second)
		after := a.sent("k", "v")
		a.Cable.Unplug()
		defer a.Cable.Plug()
		watch := func(ctx context.Context) (err error) {
			for _, err = range store.Watch(ctx, counts, "v") {
			}
			return err
		}
		get := func(ctx context.Context) error {
			_, _, err := counts.Get(ctx, "v")
			return err
		}
		for ctx, wait := range map[context.Context]func(context.Context) error{w.T.Context(): watch, after: get} {
			for _, n := range []int{4097, 1} { // the second round finds the places free again
				ctx, cancel := context.WithTimeout(ctx, time.Second)
				results, busy := make(chan error), 0
				for range n {
					go func() { results <- wait(ctx) }()
				}
				for range n {
					if errors.Is(<-results, store.ErrBusy) {
						busy++
					}
				}
				if cancel(); busy != n/4097 {
					t.Errorf("%d of %d are refused", busy, n)
				}
			}
		}
	})
}

func TestTokensGoRoundAForeignKeyJoin(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2, "totals": 3}, func(w *World) {
		b, few := topology.NewUnordered(), store.FiniteKeys(10)
		joined := b.Table("left", words, few).JoinForeign("fk", b.Table("right", totals, few),
			func(_, v string) (string, bool) { return v, true }, func(_ string, n int64) int64 { return n }).
			Stored("joined").Store()
		a := w.Start(b, w.Config("app")).Ready()
		for i := range 6 {
			left, right := fmt.Sprint("l", i), fmt.Sprint("r", i)
			w.reads(a.sent(left, right), a.App.Store(joined), left, 0)
			token, err := a.App.Send(w.T.Context(), totals, right, 7)
			w.OK(err)
			w.reads(store.After(w.T.Context(), token), a.App.Store(joined), left, 7)
			w.reads(a.sent(left+"b", right), a.App.Store(joined), left+"b", 7)
		}
	})
}

func TestSendFollowsAGlobalTopicThatGrows(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1, "values": 1}, func(w *World) {
		b := counting()
		all := b.GlobalTable("all", values, store.FiniteKeys(10)).Store()
		a := w.Start(b, w.Config("app")).Ready().App
		for p := range 2 {
			key := fmt.Sprint(p)
			token, err := a.Send(w.T.Context(), values.PartitionedByKey(func(_ string, n int) int { return n - 1 }), key, "v")
			w.OK(err)
			if v, _, err := a.Store(all).Get(store.After(w.T.Context(), token), key); v != "v" ||
				!strings.HasSuffix(string(token), key+":0") {
				t.Errorf("%s: %q, %v", token, v, err)
			}
			_, err = w.Admin.CreatePartitions(w.T.Context(), 1, "values")
			w.OK(err)
			w.Wait(2 * time.Minute)
		}
	})
}

// The first attempt writes 1, and its transaction times out.
func TestNobodySeesAnAbortedWrite(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		var attempts atomic.Int64
		b, c := topology.NewUnordered(), w.Config("app")
		table := b.Stream(words).MapValues(func(string) int64 { return attempts.Add(1) }).ToTable("t", store.FiniteKeys(9))
		table.To(totals)
		handle := table.Store()
		c.CommitEvery = 2 * time.Second
		a := w.Start(b, c).Ready()
		w.Wait(time.Second)
		ctx, r := a.sent("k", "v"), a.App.Store(handle)
		w.Wait(100 * time.Millisecond)
		a.Cable.Unplug()
		time.AfterFunc(20*time.Second, a.Cable.Plug)
		if _, _, err := r.Get(withTimeout(w, ctx), "k"); !errors.Is(err, context.DeadlineExceeded) || attempts.Load() != 1 {
			t.Errorf("%v after %d attempts", err, attempts.Load())
		}
		for v, err := range store.Watch(w.T.Context(), r, "k") {
			if w.OK(err); v.Value == 1 {
				t.Error("the watcher has seen the aborted write")
			}
			if v.Exists {
				w.reads(ctx, r, "k", int(attempts.Load()))
				break
			}
		}

		// An owner refuses those who know more than it does.
		in, seen := host.Of(a.App).Instance(), new(state.Seen)
		ask := func(q state.Question) error {
			q.Op, q.Key = state.OpGet, []byte("k")
			_, err := in.Ask(ctx, in.Graph().Subs[0], 0, 0, &q, func(state.Found) bool { return true })
			return err
		}
		w.OK(ask(state.Question{Seen: seen}))
		seen.Position++
		for _, q := range []state.Question{{Seen: seen}, {After: []state.Mark{{Topic: "words", Next: 2}}}} {
			if err := ask(q); !errors.Is(err, store.ErrUnreachable) {
				t.Errorf("%+v: %v", q, err)
			}
		}
	})
}

func withTimeout(w *World, ctx context.Context) context.Context {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	w.T.Cleanup(cancel)
	return ctx
}

func TestSendAtTheFirstStartFromLatest(t *testing.T) {
	t.Parallel()
	for _, isPattern := range []bool{false, true} {
		Run(t, map[string]int32{"words": 2}, func(w *World) {
			b, s := topology.NewUnordered(), topology.Stream[string, string]{}
			if from := topology.From(topology.Latest); isPattern {
				s = b.StreamMatching(words, "words", 2, from)
			} else {
				s = b.Stream(words, from)
			}
			counts := s.GroupByKey().Count("counts", store.FiniteKeys(9)).Store()
			w.Slow(kmsg.ListOffsets, 500*time.Millisecond)
			a := w.Start(b, w.Config("app")).App
			token, err := a.Send(w.T.Context(), words, "k", "v")
			for ; errors.Is(err, store.ErrRestoring); token, err = a.Send(w.T.Context(), words, "k", "v") {
				w.Wait(time.Millisecond)
			}
			w.OK(err)
			w.reads(store.After(w.T.Context(), token), a.Store(counts), "k", 1)
		})
	}
}

func TestTokensOfMatchesThatComeAndGo(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1}, func(w *World) {
		b := topology.NewUnordered()
		counts := b.StreamMatching(words, "words.*", 1).GroupByKey().Count("counts", store.FiniteKeys(9)).Store()
		a := w.Start(b, w.Config("app")).Ready()
		first := a.sent("k", "v")
		w.reads(first, a.App.Store(counts), "k", 1)
		w.Create("words2", 1)
		w.Send("words2", "k=v")
		w.reads(store.After(w.T.Context(), "words2::0:0"), a.App.Store(counts), "k", 2)

		old, err := a.App.Send(w.T.Context(), words, "other", "v")
		w.OK(err)
		w.Wait(time.Second)
		_, err = w.Admin.DeleteTopic(w.T.Context(), "words")
		w.OK(err)
		w.Wait(time.Minute)
		if _, _, err := a.App.Store(counts).Get(store.After(w.T.Context(), old), "k"); !errors.Is(err, store.ErrToken) {
			t.Errorf("of a deleted topic: %v", err)
		}
		w.Create("words", 1)
		w.Wait(time.Minute)
		w.reads(a.sent("k", "v"), a.App.Store(counts), "k", 3)
	})
}

func TestOldTokenDoesNotWaitForLaterRecords(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1}, func(w *World) {
		b, release := topology.NewUnordered(), make(chan struct{})
		defer close(release)
		counts := b.Stream(words).Repartition("one").FilterValues(func(v string) bool {
			if v == "slow" {
				<-release
			}
			return true
		}).Repartition("two").GroupByKey().Count("counts", store.FiniteKeys(9)).Store()
		c := w.Config("app")
		c.Workers = 3
		a := w.Start(b, c).Ready()
		token, err := a.App.Send(w.T.Context(), words, "k", "v")
		w.OK(err)
		w.reads(store.After(w.T.Context(), token), a.App.Store(counts), "k", 1)
		a.sent("k", "slow")
		w.Wait(time.Second)
		w.reads(store.After(w.T.Context(), token), a.App.Store(counts), "k", 1)
	})
}

func TestCommitLatencyCountsFromTheTimeOfTheRecord(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1}, func(w *World) {
		b := topology.NewUnordered()
		counts := b.Stream(words).GroupByKey().Count("counts", store.FiniteKeys(9)).Store()
		a := w.Start(b, w.Config("app")).Ready().App
		token, err := a.SendRecords(w.T.Context(), words, processor.Record[string, string]{Key: "k", Time: time.Now().Add(-7 * time.Second)})
		w.OK(err)
		w.reads(store.After(w.T.Context(), token), a.Store(counts), "k", 1)
		w.Wait(time.Minute)
		got := ""
		for _, f := range a.Metrics().Families {
			if f.Name == "kolk_commit_latency_seconds" {
				got = fmt.Sprintf("%d of %.0f s", f.Series[0].Distribution.Count, f.Series[0].Distribution.Sum)
			}
		}
		if got != "1 of 7 s" {
			t.Errorf("got %q", got)
		}
	})
}

type lastWords struct {
	store.KeyValueHandle[string, string]
}

func (p lastWords) Process(ctx *processor.Context[string, string], r processor.Record[string, string]) error {
	ctx.Store(p.KeyValueHandle).Put(r.Key, r.Value)
	return nil
}

func TestWatchFindsANewKeyInAnyPartition(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 6}, func(w *World) {
		h := store.NewKeyValue("last", serde.String(), serde.String(), store.FiniteKeys(99))
		var a *Instance
		for port := range 2 {
			b := topology.NewUnordered()
			b.Stream(words).Process("p", func() lastWords { return lastWords{h} }, h)
			a = w.Reached(b, w.Config("app"), 8001+port).Ready()
		}
		w.Wait(time.Minute)
		for i := range 20 {
			key := fmt.Sprint(i)
			changes(w, store.Watch(w.T.Context(), a.App.Store(h), key), func() { w.Send("words", key+"=v") })
		}
	})
}
