//go:build scenarios

package eventtime

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// service answers after the duration that a value begins with, and counts its calls.
type service struct {
	mu    sync.Mutex
	calls map[string]int
}

func (s *service) ask(ctx context.Context, _, v string) ([]string, error) {
	s.mu.Lock()
	s.calls[v]++
	s.mu.Unlock()
	text, _, _ := strings.Cut(v, "#")
	takes, _ := time.ParseDuration(text)
	select {
	case <-time.After(takes):
	case <-ctx.Done():
	}
	return []string{text}, ctx.Err()
}

// declare sends each answer with the number of earlier values, which another branch counts after
// the call. So the calls block. The operator behind them changes the answer in place.
func (s *service) declare(mark func(string) string) func(*topology.Builder) {
	s.calls = make(map[string]int)
	return func(b *topology.Builder) {
		values := b.Stream(in).FlatMapValues(func(v string) iter.Seq[string] { return strings.SplitSeq(mark(v), ",") })
		values.LookUpAsync("ask", topology.Calls{AtOnce: 1, Timeout: 3 * time.Minute}, s.ask,
			topology.OnError(topology.Skip)).
			MapValues(func(answer []string) string {
				answer[0] += "/"
				return answer[0]
			}).
			LeftJoinTable(values.GroupByKey().Count("earlier", many), func(v string, n *int64) string {
				if n == nil {
					return v + "0"
				}
				return fmt.Sprint(v, *n)
			}).To(out)
		b.Stream(other).To(out)
	}
}

func asItIs(v string) string { return v }

// valuesOf returns the committed values of a key in the topic out.
func (w world) valuesOf(key string) string {
	var all []string
	for _, r := range w.Read("out") {
		if string(r.Key) == key {
			all = append(all, string(r.Value))
		}
	}
	return strings.Join(all, " ")
}

// One call times out, and the calls of one record take longer than a transaction together.
func TestSlowBlockingCallsKeepTheirOrder(t *testing.T) {
	inWorld(t, 2, func(w world) {
		var s service
		for _, v := range []string{"1ms", "1h", "2ms", "3s,3s,4s,20s,3s", "7s"} {
			w.SendAtOnce(record("in", keyIn(0), v, past), record("in", keyIn(1), "6s", past))
		}
		c := w.Config("app")
		c.Workers = 1
		r := w.Start(builder(s.declare(asItIs)), c).Ready()
		w.Wait(time.Minute)
		w.SendAtOnce(record("other", "other task", "commits", past))
		if w.Wait(5 * time.Second); w.valuesOf("other task") != "commits" || !strings.HasSuffix(w.valuesOf(keyIn(1)), "/4") {
			t.Errorf("during the long call, the output has %v", w.results(0))
		}
		w.Wait(5 * time.Minute)
		for p, want := range []string{"1ms/0 2ms/2 3s/3 3s/4 4s/5 20s/6 3s/7 7s/8", "6s/0 6s/1 6s/2 6s/3 6s/4"} {
			if got := w.valuesOf(keyIn(int32(p))); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		}
		for v, want := range map[string]int{"1h": 1, "3s": 3, "4s": 1, "20s": 1, "7s": 1, "6s": 5} {
			if got := s.calls[v]; got != want {
				t.Errorf("%d calls for %s, want %d", got, v, want)
			}
		}
		if all := r.App.Health().Notices; len(all) > 0 {
			t.Errorf("notices: %v", all)
		}
	})
}

// An abort would send earlier results twice. So a call gives up its order if it blocks too long,
// alone or together with the call before it.
func TestSlowBlockingCallsAbortNothingAtLeastOnce(t *testing.T) {
	inWorld(t, 1, func(w world) {
		var s service
		c := w.Config("app")
		c.Guarantee = kolk.AtLeastOnce
		w.SendAtOnce(record("in", "ada", "1ms,40s", past), record("in", "ada", "45s,44s", past),
			record("in", "ada", "2m", past))
		w.Start(builder(s.declare(asItIs)), c).Ready()
		if w.Wait(10 * time.Minute); w.valuesOf("ada") != "1ms/0 40s/1 45s/2 44s/4 2m/5" {
			t.Errorf("got %s", w.valuesOf("ada"))
		}
	})
}

func TestSlowCallThatIsNeverTheSameGivesUpItsOrder(t *testing.T) {
	inWorld(t, 1, func(w world) {
		var s service
		w.SendAtOnce(record("in", "ada", "20s", past), record("in", "ada", "1ms", past))
		r := w.start(0, s.declare(func(v string) string { return fmt.Sprint(v, "#", time.Now().UnixNano()) }))
		if w.Wait(2 * time.Minute); w.valuesOf("ada") != "20s/1 1ms/1" {
			t.Errorf("got %s", w.valuesOf("ada"))
		}
		hasCount := func(n kolk.Notice) bool { return strings.HasPrefix(n.Problem, "1 calls took too long to block") }
		if all := r.App.Health().Notices; !slices.ContainsFunc(all, hasCount) {
			t.Errorf("no notice counts the calls: %v", all)
		}
		if w.Wait(11 * time.Minute); len(r.App.Health().Notices) > 0 {
			t.Errorf("notices stay: %v", r.App.Health().Notices)
		}
	})
}

func (w world) startOneWorker(declare func(*topology.Builder)) *apptest.Instance {
	c := w.Config("app")
	c.Workers = 1
	return w.Start(builder(func(b *topology.Builder) {
		b.Default(serde.String())
		declare(b)
	}), c).Ready()
}

// blocking sends the text of each answer with the number of earlier values, like service.declare.
func blocking[R any](values stream, name string, ask func(context.Context, string, string) (R, error),
	text func(R) string) {
	values.LookUpAsync(name, topology.Calls{AtOnce: 64, Timeout: time.Hour}, ask).MapValues(text).
		LeftJoinTable(values.GroupByKey().Count(name+"-earlier", many), func(v string, n *int64) string {
			if n == nil {
				return v + "/0"
			}
			return fmt.Sprint(v, "/", *n)
		}).To(out)
}

func firstOf(answer []string) string { return answer[0] }

// The calls of each task fit into a transaction, but not those of all.
func TestBlockingCallsOfManyTasksAtACommit(t *testing.T) {
	for name, mark := range map[string]func(string) string{
		"same": asItIs, "never the same": func(v string) string { return fmt.Sprint(v, "#", time.Now().UnixNano()) },
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 8, func(w world) {
				s := service{calls: make(map[string]int)}
				var all []*kgo.Record
				for i := range 240 {
					all = append(all, record("in", fmt.Sprint(i), "100ms", past))
				}
				w.SendAtOnce(all...)
				w.startOneWorker(func(b *topology.Builder) {
					rows := b.Table("rows", in, many)
					rows.OnCommit().Stream().MapValues(mark).
						LookUpAsync("ask", topology.Calls{AtOnce: 8, Timeout: time.Minute}, s.ask).MapValues(firstOf).
						JoinTable(rows, func(answer, _ string) string { return answer }).To(out)
				})
				if w.Wait(3 * time.Minute); len(w.Read("out")) != 240 || name == "same" && s.calls["100ms"] != 240 {
					t.Errorf("%d results of %d calls, want 240", len(w.Read("out")), s.calls["100ms"])
				}
			})
		})
	}
}

// ticks passes records on, and sends one of its own each second.
type ticks struct{}

func (ticks) Init(ctx *processor.FixedKeyContext[string, string]) error {
	ctx.Every(time.Second, processor.WallTime, func(now time.Time) error {
		ctx.Forward(ctx.Record("tick", "1ms", now))
		return nil
	})
	return nil
}

func (ticks) Process(ctx *processor.FixedKeyContext[string, string], r processor.FixedKeyRecord[string, string]) error {
	ctx.Forward(r)
	return nil
}

func TestTimersWaitForAKeptCall(t *testing.T) {
	inWorld(t, 1, func(w world) {
		s := service{calls: make(map[string]int)}
		w.SendAtOnce(record("in", "ada", "2m", past))
		w.startOneWorker(func(b *topology.Builder) {
			blocking(b.Stream(in).ProcessValues("ticks", func() ticks { return ticks{} }).Stream, "ask", s.ask, firstOf)
			b.Stream(other).MapValues(func(v string) string {
				s.ask(context.Background(), "", v)
				return v
			}).To(out)
		})
		w.Wait(20 * time.Second)
		for range 100 {
			w.SendAtOnce(record("other", "other task", "70ms", past))
		}
		if w.Wait(time.Minute); len(strings.Fields(w.valuesOf("other task"))) != 100 || s.count("70ms") != 100 {
			t.Errorf("the other task has sent %q after %d calls", w.valuesOf("other task"), s.count("70ms"))
		}
		if w.Wait(time.Minute); w.valuesOf("ada") != "2m/0" || w.valuesOf("tick") == "" {
			t.Errorf("got %v", w.results(0))
		}
	})
}

func (s *service) count(v string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.calls[v]
}

func splitValues(b *topology.Builder) stream {
	return b.Stream(in).FlatMapValues(func(v string) iter.Seq[string] { return strings.SplitSeq(v, ",") })
}

func TestResultThatCannotBeCopiedIsNotSentAgain(t *testing.T) {
	inWorld(t, 1, func(w world) {
		s := service{calls: make(map[string]int)}
		w.SendAtOnce(record("in", "ada", "1ms,20s", past))
		w.startOneWorker(func(b *topology.Builder) {
			blocking(splitValues(b), "ask", func(ctx context.Context, k, v string) (map[string]any, error) {
				answer, err := s.ask(ctx, k, v)
				return map[string]any{"text": answer[0]}, err
			}, func(answer map[string]any) string {
				answer["text"] = fmt.Sprint(answer["text"], "!")
				return answer["text"].(string)
			})
		})
		if w.Wait(time.Minute); w.valuesOf("ada") != "1ms!/0 20s!/1" {
			t.Errorf("got %s", w.valuesOf("ada"))
		}
	})
}

// Each call is fast until a later one has aborted its record.
func TestSlowCallsOfEarlierRecordsKeepTheirOrder(t *testing.T) {
	inWorld(t, 1, func(w world) {
		s := service{calls: make(map[string]int)}
		slowAt := map[string]int{"a": 3, "b": 2, "c": 1}
		w.SendAtOnce(record("in", "ada", "a", past), record("in", "ada", "b", past), record("in", "ada", "c", past))
		c := w.Config("app")
		c.CommitEvery = 7 * time.Second // so the three share a transaction
		w.Start(builder(func(b *topology.Builder) {
			blocking(splitValues(b), "ask", func(ctx context.Context, k, v string) (any, error) {
				if s.ask(ctx, k, v); s.count(v) == slowAt[v] {
					s.ask(ctx, k, "20s")
				}
				return v, nil
			}, func(answer any) string { return answer.(string) })
		}), c).Ready()
		if w.Wait(3 * time.Minute); w.valuesOf("ada") != "a/0 b/1 c/2" {
			t.Errorf("got %s", w.valuesOf("ada"))
		}
	})
}

func TestResultsOutlastTheKeptCallOfAnotherLookUp(t *testing.T) {
	inWorld(t, 1, func(w world) {
		s := service{calls: make(map[string]int)}
		w.SendAtOnce(record("in", "ada", "11m", past))
		w.startOneWorker(func(b *topology.Builder) {
			values := splitValues(b)
			blocking(values, "first", s.ask, firstOf)
			blocking(values, "second", s.ask, firstOf)
			b.Stream(other).To(out)
		})
		for range 50 {
			w.SendAtOnce(record("other", "other task", "commits", past))
			w.Wait(30 * time.Second)
		}
		if w.valuesOf("ada") != "11m/0 11m/0" || s.count("11m") != 2 {
			t.Errorf("got %q after %d calls", w.valuesOf("ada"), s.count("11m"))
		}
	})
}

// The service is down for ten minutes, and each call takes eight seconds to find that out.
func TestSlowOutageDoesNotChangeTheOrder(t *testing.T) {
	inWorld(t, 1, func(w world) {
		w.SendAtOnce(record("in", "ada", "x", past))
		back := time.Now().Add(10 * time.Minute)
		w.startOneWorker(func(b *topology.Builder) {
			blocking(b.Stream(in), "ask", func(_ context.Context, _, v string) ([]string, error) {
				if time.Now().After(back) {
					return []string{v}, nil
				}
				<-time.After(8 * time.Second)
				return nil, &serde.Outage{Err: context.DeadlineExceeded}
			}, firstOf)
		})
		if w.Wait(12 * time.Minute); w.valuesOf("ada") != "x/0" {
			t.Errorf("got %s", w.valuesOf("ada"))
		}
	})
}

// The record of 4 s puts the timer of 6 s off, and must come before the one of 10 s makes it due.
func TestTimersWaitForResultsOfTwoCallsInARow(t *testing.T) {
	inWorld(t, 1, func(w world) {
		w.start(0, func(b *topology.Builder) {
			b.Default(serde.String())
			calls := topology.Calls{AtOnce: 1, Timeout: time.Minute}
			timeOut(b.Stream(in).LookUpAsync("first", calls, slowCall).LookUpAsync("second", calls, slowCall),
				5*time.Second).To(out)
		})
		w.SendAtOnce(record("in", "a", "x", second(1)), record("in", "a", "x", second(4)),
			record("in", "b", "x", second(10)))
		if w.Wait(5 * time.Minute); len(w.Read("out")) != 1 {
			w.T.Errorf("%d timers have fired, want that of 9 s", len(w.Read("out")))
		}
	})
}

// echo sends each record on. Nine seconds later it sends it again, with its first time.
type echo struct{ timers *store.Timers[string] }

var echoes = store.NewTimers("echoes", serde.String())

func (p *echo) Init(ctx *processor.FixedKeyContext[string, string]) error {
	p.timers = ctx.Timers(echoes, processor.StreamTime, func(key, _ string, at time.Time) error {
		ctx.Forward(ctx.Record(key, "x", at.Add(-9*time.Second)))
		return nil
	})
	return nil
}

func (p *echo) Process(ctx *processor.FixedKeyContext[string, string], r processor.FixedKeyRecord[string, string]) error {
	p.timers.Set(r.Key(), "", r.Time.Add(9*time.Second))
	ctx.Forward(r)
	return nil
}

// The timer of 6 s fires before the echo of 10 s sets it again.
func TestResultOfATimerComesAtTheTimeOfItsClock(t *testing.T) {
	inWorld(t, 1, func(w world) {
		w.start(0, func(b *topology.Builder) {
			b.Default(serde.String())
			s := b.Stream(in).ProcessValues("echo", func() *echo { return new(echo) }, echoes).Stream
			timeOut(s.LookUpAsync("ask", topology.Calls{AtOnce: 1, Timeout: time.Minute}, slowCall), 5*time.Second).To(out)
		})
		w.SendAtOnce(record("in", "a", "x", second(1)), record("in", "b", "x", second(12)))
		if w.Wait(5 * time.Minute); w.valuesOf("a") != "1 1" {
			w.T.Errorf("the timers of a have sent %q, want two results", w.valuesOf("a"))
		}
	})
}

// A tick begins a call of 3 s each second. The other input meets their results, and waits for them.
func TestRecordsAndCallsOfAWallTimerTakeTurns(t *testing.T) {
	t.Run("calls overlap", func(t *testing.T) { takeTurns(t, 8, true) })
	t.Run("the queue is full", func(t *testing.T) { takeTurns(t, 1, true) })
	t.Run("the queue is full, and feeds no state", func(t *testing.T) { takeTurns(t, 1, false) })
}

func takeTurns(t *testing.T, atOnce int, feedsState bool) {
	ask := func(ctx context.Context, _, v string) (string, error) {
		select {
		case <-time.After(3 * time.Second):
		case <-ctx.Done():
		}
		return v, nil
	}
	inWorld(t, 1, func(w world) {
		w.start(0, func(b *topology.Builder) {
			b.Default(serde.String())
			all := b.Stream(in).ProcessValues("ticks", func() ticks { return ticks{} }).Stream.
				LookUpAsync("ask", topology.Calls{AtOnce: atOnce, Timeout: time.Minute}, ask).Merge(b.Stream(other))
			if feedsState {
				all = all.Process("both", func() passes { return passes{} }, shared).Stream
			}
			all.To(out)
		})
		w.Wait(10 * time.Second)
		w.SendAtOnce(record("other", "k", "read", second(1)))
		w.Wait(40 * time.Second)
		before := len(w.Read("out"))
		if w.Wait(20 * time.Second); w.valuesOf("k") != "read" || len(w.Read("out")) < before+6 {
			w.T.Errorf("the input has sent %q, and %d ticks have followed", w.valuesOf("k"), len(w.Read("out"))-before)
		}
	})
}

// One record comes through the call and beside it, or the next one comes from another topic.
func TestInputsOfACogroupKeepTheirOrderWithACall(t *testing.T) {
	add := func(mark string) func(_, v, all string) string {
		return func(_, v, all string) string { return all + mark + v }
	}
	for name, c := range map[string]struct {
		beside topology.Topic[string, string]
		topic  string
		want   string
	}{"one topic": {in, "in", "?1!1?2!2"}, "two topics": {other, "other", "?1!2"}} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 1, func(w world) {
				w.SendAtOnce(record("in", "k", "1", second(1)), record(c.topic, "k", "2", second(2)))
				w.start(0, func(b *topology.Builder) {
					b.Default(serde.String())
					s := b.Stream(in)
					asked := s.LookUpAsync("ask", topology.Calls{AtOnce: 4, Timeout: time.Minute},
						func(_ context.Context, _, v string) (string, error) {
							<-time.After(time.Second)
							return v, nil
						}).GroupByKey()
					if c.topic != "in" {
						s = b.Stream(c.beside)
					}
					asked.Cogroup(add("?")).And(s.GroupByKey(), add("!")).Aggregate("all", serde.String(), many).To(out)
				})
				if got := w.results(time.Minute)["k"]; got != c.want {
					w.T.Errorf("got %q, want %q", got, c.want)
				}
			})
		})
	}
}

func TestCogroupDeletesARowBeforeTheResultOfALaterRecord(t *testing.T) {
	inWorld(t, 1, func(w world) {
		w.SendAtOnce(record("other", "old", "x", second(0)), record("in", "a", "x", second(1)),
			record("in", "b", "x", second(100)), record("in", "b", "x", second(101)))
		w.start(0, func(b *topology.Builder) {
			b.Default(serde.String())
			add := func(_, v, all string) string { return all + v }
			asked := b.Stream(in).LookUpAsync("ask", topology.Calls{AtOnce: 4, Timeout: time.Minute}, slowCall)
			b.Stream(other).GroupByKey().Cogroup(add).And(asked.GroupByKey(), add).
				Aggregate("all", serde.String(), store.TTL(10*time.Second)).To(out)
		})
		w.Wait(5 * time.Minute)
		var keys []string
		for _, r := range w.Read("out") {
			keys = append(keys, string(r.Key))
		}
		if got := strings.Join(keys, " "); len(keys) != 6 || !strings.HasSuffix(got, " b b") {
			w.T.Errorf("the updates are of %q, want the deletes of old and a before those of b", got)
		}
	})
}
