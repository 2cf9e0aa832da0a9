//go:build scenarios

package apptest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/testing/everystate"
	"github.com/kolkstreams/kolk/internal/testing/shoptest"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// pauseContext ends before a source stops waiting for a slow one.
func (w *World) pauseContext() context.Context {
	ctx, cancel := context.WithTimeout(w.T.Context(), 30*time.Second)
	w.T.Cleanup(cancel)
	return ctx
}

func (w *World) pauseClient(cable *Cable) *pause.Client { return w.pausesThrough(cable, "app") }

func TestWaitForTasksStopsNoNewMatchOfAPattern(t *testing.T) {
	t.Parallel()
	build := func() *topology.Builder {
		b := counting()
		b.StreamMatching(topology.NewTopic("logs", serde.String(), serde.String()), "log-.*", 1).To(texts)
		return b
	}
	Run(t, map[string]int32{"words": 1, "totals": 1, "texts": 1}, func(w *World) {
		first := w.Start(build(), w.Config("app")).Ready()
		w.Send("words", "a=1")
		w.Settled("app", "words")
		w.OK(first.Stop())
		cold := w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Fetch}, Topic: "app-counts-changelog", Count: -1,
			Err: kerr.OffsetNotAvailable})
		config := w.Config("app")
		config.StateDir = w.T.TempDir()
		w.Start(build(), config)
		w.Wait(5 * time.Second)
		c, ended := w.pauseClient(new(Cable)), make(chan error, 1)
		w.OK(c.Prepare(w.T.Context()))
		go func() { ended <- c.AwaitTasks(w.T.Context(), "test", func(string) {}) }()
		w.Wait(2 * time.Second)
		w.Create("log-a", 1)
		w.Send("log-a", "k=v")
		if !w.Until(time.Minute, func() bool { return len(w.Read("texts")) > 0 }) || len(ended) > 0 {
			t.Errorf("the new match stands still, or the wait has ended early: %t", len(ended) > 0)
		}
		cold.Remove()
		w.OK(<-ended)
	})
}

func TestTwoWaitsForTasksBothOutlastARestore(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		first := w.Start(counting(), w.Config("app")).Ready()
		w.Send("words", "a=1")
		w.Settled("app", "words")
		w.OK(first.Stop())
		cold := w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Fetch}, Topic: "app-counts-changelog", Count: -1,
			Err: kerr.OffsetNotAvailable})
		config := w.Config("app")
		config.StateDir = w.T.TempDir()
		w.Start(counting(), config)
		w.Wait(5 * time.Second)
		ended := make(chan error, 2)
		for _, holder := range []string{"backfill", "savepoint"} {
			c := w.pauseClient(new(Cable))
			w.OK(c.Prepare(w.T.Context()))
			go func() { ended <- c.AwaitTasks(w.T.Context(), holder, func(string) {}) }()
			w.Wait(5 * time.Second)
		}
		if len(ended) > 0 {
			t.Errorf("%d of the waits have ended while the task restores", len(ended))
		}
		cold.Remove()
		if !w.Until(time.Minute, func() bool { return len(ended) == 2 }) {
			t.Fatal("a wait goes on although the task runs")
		}
		w.OK(errors.Join(<-ended, <-ended))
	})
}

func TestNothingIsAwaitedBesideAMemberThatIsTooOld(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1}, func(w *World) {
		w.Fake.ControlKey(int16(kmsg.DescribeGroups), func(req kmsg.Request) (kmsg.Response, error, bool) {
			w.Fake.KeepControl()
			resp := req.ResponseKind().(*kmsg.DescribeGroupsResponse)
			resp.Groups = []kmsg.DescribeGroupsResponseGroup{{Group: "app", State: "Stable", ProtocolType: "consumer",
				Members: []kmsg.DescribeGroupsResponseGroupMember{{
					ProtocolMetadata: (&kmsg.ConsumerMemberMetadata{UserData: []byte{2, 1}}).AppendTo(nil)}}}}
			return resp, nil, true
		})
		c := w.pauseClient(new(Cable))
		w.Create("app-control-topic", 1)
		if err := c.AwaitTasks(w.pauseContext(), "test", func(string) {}); !errors.Is(err, cluster.ErrOldMember) {
			t.Errorf("got %v, want ErrOldMember", err)
		}
		if n := len(w.Read("app-control-topic")); n > 0 {
			t.Errorf("%d records were written, whose request that release would take for a pause", n)
		}
	})
}

// staysPaused checks that nothing is committed during f, and that only these topics grow.
func (w *World) staysPaused(f func(), inputs ...string) {
	w.T.Helper()
	look := func() map[string]string {
		all := make(map[string]string)
		ends, err := w.Admin.ListEndOffsets(w.T.Context())
		w.OK(err)
		offsets, err := w.Admin.FetchOffsets(w.T.Context(), "app")
		w.OK(err)
		ends.Each(func(o kadm.ListedOffset) {
			if o.Topic == "app-control-topic" || slices.Contains(inputs, o.Topic) {
				o.Offset = 0
			}
			all[fmt.Sprint(o.Topic, "/", o.Partition)] = fmt.Sprint(o.Offset, offsets[o.Topic][o.Partition])
		})
		return all
	}
	w.Wait(20 * time.Millisecond) // the client caches the list of topics
	before := look()
	f()
	w.Wait(25 * time.Second)
	if diff := cmp.Diff(before, look()); diff != "" {
		w.T.Fatalf("written during the pause:\n%s", diff)
	}
}

func (w *World) pauseSends(records ...[]*kgo.Record) []*kgo.Record {
	all := slices.Concat(records...)
	w.OK(w.Client.ProduceSync(w.T.Context(), all...).FirstErr())
	return all
}

// pauseResults compares the outputs with a batch, and its windows that end by an event.
func (w *World) pauseResults(input []*kgo.Record, closed int) {
	w.T.Helper()
	got, err := shoptest.Decode(w.Read("totals"), w.Read("hourly"))
	w.OK(err)
	want := shoptest.Shop{}.Batch(input)
	maps.DeleteFunc(want.Hourly, func(h shoptest.Hour, _ int64) bool { return h.Start >= shoptest.At(closed).UnixMilli() })
	if diff := cmp.Diff(want, got); diff != "" {
		w.T.Fatalf("-batch +output:\n%s", diff)
	}
}

func (r *Instance) pauseNotice(text string) bool {
	return slices.ContainsFunc(r.App.Health().Notices, func(n kolk.Notice) bool {
		return strings.Contains(n.Problem, text)
	})
}

func TestPauseHoldsThroughRestartsAndMoves(t *testing.T) {
	t.Parallel()
	var s shoptest.Shop
	for _, guarantee := range []kolk.Guarantee{kolk.ExactlyOnce, kolk.AtLeastOnce} {
		Run(t, s.Topics(2), func(w *World) {
			start := func() *Instance {
				c := w.Config("app")
				c.Guarantee, c.Standbys, c.Workers = guarantee, 1, 2
				return w.Start(s.Builder(), c).Ready()
			}
			input := w.pauseSends(s.Plans(), s.Events(0, 180))
			a := start()
			w.Wait(5 * time.Second)
			if all, err := w.Admin.ListTopics(w.T.Context()); err != nil || all.Has("app-control-topic") {
				t.Fatalf("there is a control topic before the first pause: %v", err)
			}
			w.OK(a.App.Pause(w.pauseContext(), "upgrade"))
			w.pauseResults(input, 120)
			var b *Instance
			w.staysPaused(func() {
				input = append(input, w.pauseSends(s.Events(180, 420))...)
				b = start()
				w.OK(a.Stop())
				w.OK(b.Stop())
				b = start()
			}, "events")
			h := b.App.Health()
			if !h.Ready || len(h.Notices) > 0 || len(h.Pauses) != 1 || h.Pauses[0].Stage != "paused" ||
				h.Pauses[0].Reason != "upgrade" || !strings.Contains(h.Reason, "paused") ||
				h.Tasks[0].Waiting != "the application is paused" {
				t.Errorf("health: %+v", h)
			}
			w.OK(a.App.Resume(w.T.Context()))
			w.Wait(5 * time.Second)
			w.pauseResults(input, 360)
		})
	}
}

func TestPauseAtOffsetsSendsWhatIsDueAndClosesNothingElse(t *testing.T) {
	t.Parallel()
	var s shoptest.Shop
	Run(t, s.Topics(2), func(w *World) {
		c := w.Config("app")
		c.CloseIdle = time.Second
		plans := w.pauseSends(s.Plans())
		w.Start(s.Builder(), c).Ready()
		l := w.Lease("app")
		events := w.pauseSends(s.Events(0, 660))
		at, taken := make(pause.Offsets), slices.Clone(plans)
		for _, p := range plans {
			at.Raise("plans", p.Partition, p.Offset+1)
		}
		for i, e := range events {
			if i < 180 {
				at.Raise("events", e.Partition, e.Offset+1)
				taken = append(taken, e)
			}
		}
		w.OK(l.Move(w.pauseContext(), pause.Request{Holder: "test", At: at}))
		w.pauseResults(taken, 120)
		w.staysPaused(func() { w.Wait(5 * time.Second) })
		w.Release(l)
		w.Wait(5 * time.Second)
		w.pauseResults(append(plans, events...), 600)
	})
}

// A command of 0.7.0 asks for offsets that do not exist yet, and waits for them.
func TestOperatorsPauseAtOffsetsIsReplacedByAPlainOne(t *testing.T) {
	t.Parallel()
	var s shoptest.Shop
	Run(t, s.Topics(1), func(w *World) {
		input := w.pauseSends(s.Plans(), s.Events(0, 20))
		r := w.Start(s.Builder(), w.Config("app")).Ready()
		w.Settled("app", "events")
		c := w.Pauses("app")
		w.OK(c.Prepare(w.T.Context()))
		p, err := c.Set(w.T.Context(), pause.Operator,
			pause.Request{Holder: pause.Operator, Reason: "audit", At: pause.Offsets{"events": {0: 50}}})
		w.OK(err)
		if _, err := c.Wait(w.pauseContext(), p); !errors.Is(err, pause.ErrEnded) {
			t.Errorf("the command has got %v, although the offsets are not reached", err)
		}
		w.Wait(5 * time.Second)
		if all := r.App.Health().Pauses; len(all) != 1 || all[0].Stage != "paused" || all[0].Reason != "audit" {
			t.Errorf("the pauses are %+v", all)
		}
		w.staysPaused(func() { input = append(input, w.pauseSends(s.Events(20, 90))...) }, "events")
		w.OK(r.App.Resume(w.T.Context()))
		w.Wait(5 * time.Second)
		w.pauseResults(input, 0)
	})
}

func TestPauseAtOffsetsWaitsForNoPausedSource(t *testing.T) {
	t.Parallel()
	var s shoptest.Shop
	Run(t, s.Topics(2), func(w *World) {
		w.Start(s.Builder(), w.Config("app")).Ready()
		l := w.Lease("app")
		w.SendN(11_002, func(i int) *kgo.Record {
			e := s.Record(shoptest.Event{ID: "same"}, shoptest.Start.Add(time.Duration(min(i, 9))*48*time.Hour))
			e.Partition = int32(min(i/2, 1))
			return e
		})
		w.OK(l.Move(w.pauseContext(), pause.Request{Holder: "test", At: pause.Offsets{"events": {0: 1, 1: 11_000}}}))
	})
}

func TestCloseIdleRestsInAPause(t *testing.T) {
	t.Parallel()
	var s shoptest.Shop
	Run(t, s.Topics(1), func(w *World) {
		c := w.Config("app")
		c.CloseIdle = time.Second
		input := w.pauseSends(s.Plans(), s.Events(0, 130)) // the first window closes 30 s later
		r := w.Start(s.Builder(), c).Ready()
		w.OK(r.App.Pause(w.pauseContext(), ""))
		w.staysPaused(func() { w.Wait(30 * time.Second) })
		w.OK(r.App.Resume(w.T.Context()))
		w.Wait(15 * time.Second)
		w.pauseResults(input, 0)
		w.Wait(20 * time.Second)
		w.pauseResults(input, 120)
	})
}

var pauseStarts = store.NewKeyValue("starts", serde.String(), serde.String(), store.FiniteKeys(1))

// pauseTicker writes its store in Init, and sends a record every 10 s.
type pauseTicker struct{}

func (pauseTicker) Init(c *processor.Context[string, string]) error {
	c.Store(pauseStarts).Put("at", c.WallTime().String())
	c.Every(10*time.Second, processor.WallTime, func(now time.Time) error {
		c.Forward(processor.Record[string, string]{Key: "tick", Time: now})
		return nil
	})
	return nil
}

func (pauseTicker) Process(*processor.Context[string, string], processor.Record[string, string]) error {
	return nil
}

func TestTimersAndInitWriteNothingInAPauseAndQueriesGoOn(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
		start := func() *Instance {
			b := topology.NewUnordered()
			b.Stream(words).Process("ticks", func() pauseTicker { return pauseTicker{} }, pauseStarts).To(texts)
			return w.Start(b, w.Config("app")).Ready()
		}
		read := func(r *Instance) string {
			v, _, err := r.App.Store(pauseStarts).Get(w.T.Context(), "at")
			w.OK(err)
			return v
		}
		r := start()
		w.Wait(2 * time.Second)
		first := read(r)
		w.OK(r.Stop())
		w.OK(r.App.Pause(w.pauseContext(), "")) // of an empty group
		w.staysPaused(func() { r = start() })
		if got := read(r); got != first || got == "" {
			t.Errorf("a query gives %q, want %q", got, first)
		}
		w.OK(r.App.Resume(w.T.Context()))
		for want := range 2 {
			if w.Wait(7 * time.Second); len(w.Read("texts")) != want {
				t.Errorf("%d ticks, want %d", len(w.Read("texts")), want)
			}
		}
		if read(r) == first {
			t.Error("what Init wrote is lost")
		}
	})
}

func TestPausesChangeNoResultOfAnyKindOfState(t *testing.T) {
	t.Parallel()
	run := func(pauses bool) (lines []string) {
		Run(t, nil, func(w *World) {
			d := everystate.NewDriver(w.T.Context(), w.T, "app", kgo.SeedBrokers(w.Fake.ListenAddrs()...),
				kgo.Dialer(w.Net.DialContext))
			d.CreateTopics()
			d.FillGlobal()
			w.Start(everystate.Topology("app", func(_, _ string) {}), w.Config("app")).Ready()
			c := w.pauseClient(new(Cable))
			w.OK(c.Prepare(w.T.Context()))
			for step := range 12 {
				if d.Send(step); pauses {
					l, err := c.Take(w.pauseContext(), pause.Request{Holder: "test", NoDrain: step%3 == 0})
					w.OK(err)
					w.Wait(time.Second)
					w.OK(l.Check(w.T.Context()))
					inputs := slices.DeleteFunc(l.Offsets.Topics(), func(t string) bool { return graph.IsInternalName("app", t) })
					ends, err := c.Ends(w.T.Context(), inputs)
					w.OK(err)
					w.OK(l.Move(w.pauseContext(), pause.Request{Holder: "test", At: ends}))
					d.Settle() // all is drained, the loop of the foreign-key join too
					w.Release(l)
				}
				d.Settle()
			}
			w.Wait(10 * time.Second)
			lines = d.Output()
		})
		return lines
	}
	want := run(false)
	if diff := cmp.Diff(want, run(true)); diff != "" || len(want) == 0 {
		t.Errorf("-without +with pauses:\n%s", diff)
	}
}

func TestPauseHoldsThoughAnOutageOrALoopNeverDrains(t *testing.T) {
	t.Parallel()
	var isOut atomic.Bool
	for _, declare := range []func(*topology.Builder){
		func(b *topology.Builder) {
			b.Stream(words).Peek(func(_, _ string) { <-time.After(50 * time.Millisecond) }).To(words)
		},
		func(b *topology.Builder) {
			b.Stream(words).Repartition("again").TryMapValues(func(v string) (string, error) {
				if isOut.Load() {
					return "", &serde.Outage{Err: errors.New("away")}
				}
				return v, nil
			}).To(texts)
		},
	} {
		Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
			b := topology.NewUnordered()
			declare(b)
			isOut.Store(true)
			w.Send("words", "a=1")
			w.Start(b, w.Config("app")).Ready()
			l, err := w.pauseClient(new(Cable)).Take(w.T.Context(), pause.Request{Holder: "test"})
			if w.OK(err); l.Unread == 0 {
				t.Error("no record counts as unread")
			}
			w.staysPaused(func() { isOut.Store(false) })
		})
	}
}

func TestPauseOfPatternsAndAwaitedRows(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words-a": 1, "rows": 1, "texts": 1}, func(w *World) {
		b := topology.NewUnordered()
		text := serde.String()
		rows := b.Table("rows", topology.NewTopic("rows", text, text).Repartitioned(), store.FiniteKeys(9))
		b.StreamMatching(words, "words-.*", 1).JoinTable(rows, func(v, row string) string { return v + row }).To(texts)
		r := w.Start(b, w.Config("app")).Ready()
		l := w.Lease("app")
		w.Send("rows", "a=A", "b=B")
		w.Send("words-a", "x=0", "a=1", "b=2")
		joined := func(want string) {
			t.Helper()
			got := ""
			for _, k := range w.Read("texts") {
				got += string(k.Value)
			}
			if got != want {
				t.Fatalf("joined %q, want %q", got, want)
			}
		}
		w.OK(l.Move(w.pauseContext(), pause.Request{Holder: "test", At: pause.Offsets{"rows": {0: 1}, "words-a": {0: 2}}}))
		joined("1A")
		w.Release(l)
		w.Wait(3 * time.Second)
		joined("1A2B")
		w.OK(r.App.Pause(w.pauseContext(), ""))
		w.Create("words-b", 1)
		w.staysPaused(func() { w.Send("words-b", "a=3"); w.Wait(time.Minute) }, "words-b")
		w.OK(r.App.Resume(w.T.Context()))
		w.Wait(3 * time.Second)
		joined("1A2B3A")
	})
}

func TestLeaseEndsWithItsHolderAndLeavesOtherPauses(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2, "totals": 1}, func(w *World) {
		ctx, cable := w.T.Context(), new(Cable)
		r, c := w.Start(countingValues(), w.Config("app")).Ready(), w.pauseClient(cable)
		w.OK(r.App.Pause(w.pauseContext(), ""))
		var l *pause.Lease
		w.staysPaused(func() {
			w.Send("words", "1=a")
			first, err := c.Take(ctx, pause.Request{Holder: "test"})
			w.OK(err)
			_, err = first.Release(ctx)
			w.OK(err)
			w.Wait(time.Second)
			l, err = c.Take(ctx, pause.Request{Holder: "test"})
			w.OK(err)
			w.OK(r.App.Resume(ctx))
		}, "words")
		w.OK(l.Check(ctx))
		cable.Unplug()
		w.Wait(pause.LeaseTime + 2*time.Second)
		w.Same("after the lease", w.Counts("totals"), map[string]int64{"a": 1})
		cable.Plug()
		if err := l.Check(ctx); !errors.Is(err, pause.ErrEnded) {
			t.Errorf("Check after the lease: %v", err)
		}
		w.Send("words", "2=a")
		l, err := w.pauseClient(cable).Take(ctx, pause.Request{Holder: "test"})
		w.OK(err)
		if took, err := l.Release(ctx); err != nil || took > 500*time.Millisecond || l.Unread > 0 {
			t.Errorf("a pause took %v of virtual time, and left %d offsets: %v", took, l.Unread, err)
		}
	})
}

func TestPauseKnowsMembersOfAnEarlierRelease(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		var isOld atomic.Bool
		w.Fake.ControlKey(int16(kmsg.DescribeGroups), func(req kmsg.Request) (kmsg.Response, error, bool) {
			w.Fake.KeepControl()
			resp := req.ResponseKind().(*kmsg.DescribeGroupsResponse)
			resp.Groups = []kmsg.DescribeGroupsResponseGroup{{Group: "app", State: "Stable", ProtocolType: "consumer",
				Members: []kmsg.DescribeGroupsResponseGroupMember{{
					ProtocolMetadata: (&kmsg.ConsumerMemberMetadata{UserData: []byte{1, 1}}).AppendTo(nil)}}}}
			return resp, nil, isOld.Load()
		})
		r := w.Start(counting(), w.Config("app")).Ready()
		isOld.Store(true)
		if err := r.App.Pause(w.pauseContext(), ""); !errors.Is(err, cluster.ErrOldMember) || r.App.Health().Pauses != nil {
			t.Fatalf("with an old member: %v", err)
		}
		isOld.Store(false)
		l, err := w.pauseClient(new(Cable)).Take(w.T.Context(), pause.Request{Holder: "test"})
		w.OK(err)
		isOld.Store(true)
		if err := l.Check(w.T.Context()); !errors.Is(err, cluster.ErrOldMember) {
			t.Errorf("after an old member has joined: %v", err)
		}
	})
}

func TestInstanceThatCannotReadThePauseSaysSo(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		fault  kfake.Fault
		notice string
		runs   bool
	}{
		{kfake.Fault{Keys: []kmsg.Key{kmsg.Metadata}, Err: kerr.TopicAuthorizationFailed}, "may not look", true},
		{kfake.Fault{Keys: []kmsg.Key{kmsg.Fetch}, Err: kerr.TopicAuthorizationFailed}, "cannot tell", false},
		{kfake.Fault{Keys: []kmsg.Key{kmsg.ListOffsets}, Err: kerr.LeaderNotAvailable}, "cannot tell", false},
	} {
		Run(t, map[string]int32{"words": 1, "totals": 1, "app-control-topic": 1}, func(w *World) {
			w.Send("app-control-topic", "other=")
			w.Send("words", "a=")
			c.fault.Topic, c.fault.Count = "app-control-topic", -1
			fault := w.Fake.Fault(c.fault)
			r := w.Start(counting(), w.Config("app"))
			if w.Wait(45 * time.Second); !r.pauseNotice(c.notice) || len(w.Counts("totals")) > 0 != c.runs {
				t.Errorf("with %v: %+v", c.fault.Err, r.App.Health())
			}
			fault.Remove()
			if w.Wait(30 * time.Second); r.App.Health().Degraded() || len(w.Counts("totals")) == 0 {
				t.Errorf("after %v: %+v", c.fault.Err, r.App.Health())
			}
		})
	}
}
