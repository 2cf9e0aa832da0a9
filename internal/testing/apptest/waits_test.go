//go:build scenarios

package apptest

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// wantWaiting fails the test unless the first task gives a reason to wait that has a part. For an
// empty part there must be no reason.
func (r *Instance) wantWaiting(part string) {
	r.w.T.Helper()
	if got := r.App.Health().Tasks[0].Waiting; !strings.Contains(got, part) || part == "" && got != "" {
		r.w.T.Errorf("the task is waiting because of %q, want %q", got, part)
	}
}

func TestHealthNamesAnOpenTransactionUpstream(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		up, err := kgo.NewClient(kgo.SeedBrokers(w.Fake.ListenAddrs()...), kgo.Dialer(w.Net.DialContext),
			kgo.TransactionalID("upstream"), kgo.TransactionTimeout(10*time.Minute), kgo.DefaultProduceTopic("words"))
		w.OK(err)
		defer up.Close()
		w.Send("words", "a=")
		w.OK(up.BeginTransaction())
		open, err := up.ProduceSync(w.T.Context(), kgo.KeyStringRecord("a", "v")).First()
		w.OK(err)
		w.Send("words", "a=", "a=")
		r := w.Start(counting(), w.Config("app")).Ready()
		w.Wait(25 * time.Second)
		r.wantWaiting("input words/0: a transaction")
		r.wantNoNoticeOf("")
		for _, f := range r.App.Metrics().Families {
			if lag := r.App.Health().Tasks[0].Lag; f.Name == "kolk_input_lag_records" && (f.Series[0].Value != 3 || lag != 3) {
				w.T.Errorf("the lag is %d, and its metric %v; want 3", lag, f.Series)
			}
		}
		w.Wait(time.Minute)
		r.wantNotice("input words/0", fmt.Sprint("producer ", open.ProducerID), "offsets 1 to 3")

		w.OK(up.EndTransaction(w.T.Context(), kgo.TryCommit))
		w.Wait(2 * time.Second)
		w.Same("counts", w.Counts("totals"), map[string]int64{"a": 4})
		r.wantWaiting("")
		r.wantNoNoticeOf("")
	})
}

func TestHealthSaysThatNoBrokerAnswers(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		r := w.Start(counting(), w.Config("app")).Ready()
		w.Wait(time.Second)
		r.Cable.Unplug()
		for _, d := range []time.Duration{20 * time.Second, time.Minute} {
			w.Wait(d)
			r.wantNotice("brokers: no broker answers", "unplugged")
			if h := r.App.Health(); h.Reason != "no broker answers" {
				w.T.Errorf("the state is %v: %s", h.State, h.Reason)
			}
		}
		r.Cable.Plug()
		w.Send("words", "a=")
		w.Wait(30 * time.Second)
		w.Same("counts", w.Counts("totals"), map[string]int64{"a": 1})
		r.wantNoNoticeOf("")
	})
}

func TestHealthNamesTheInputThatATaskWaitsFor(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
		b, c, until := topology.NewUnordered(), w.Config("app"), time.Now().Add(22*time.Second)
		b.Stream(words).Merge(b.Stream(texts)).Peek(func(_, _ string) {})
		c.MaxIdle = 30 * time.Second
		w.Send("words", "a=")
		w.Fake.ControlKey(int16(kmsg.Fetch), func(kmsg.Request) (kmsg.Response, error, bool) {
			w.Fake.KeepControl()
			if left := time.Until(until); left > 0 {
				w.Fake.SleepControl(func() { <-time.After(left) })
			}
			return nil, nil, false
		})
		r := w.Start(b, c).Ready()
		w.Wait(18 * time.Second)
		r.wantNotice("inputs of task 0_0", "words/0 that the broker has not delivered")
		w.Wait(27 * time.Second)
		r.wantWaiting("texts/0, for Config.MaxIdle")
		r.wantNoNoticeOf("")
		w.Wait(15 * time.Second)
		r.wantWaiting("")
	})
}

// A function that returns serde.Outage holds its task until the service is back.
func TestFunctionWaitsForItsService(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
		var isBack atomic.Bool
		var calls atomic.Int64
		b := topology.NewUnordered()
		b.Stream(words).TryMapValues(func(v string) (string, error) {
			if v == "dear" && !isBack.Load() {
				calls.Add(1)
				return "", &serde.Outage{Err: errors.New("the price service is down")}
			}
			return v, nil
		}, topology.OnError(topology.Skip)).To(texts)
		w.Send("words", "a=free", "a=dear")
		r := w.Start(b, w.Config("app")).Ready()
		w.Wait(40 * time.Second)
		r.wantNotice("task 0_0", "the price service is down", "a service that a function calls")
		r.wantWaiting("outage")
		if n := calls.Load(); n > 12 {
			w.T.Errorf("%d calls in 40 s: the pauses do not grow", n)
		}
		isBack.Store(true)
		w.Wait(15 * time.Second)
		if got := w.Read("texts"); len(got) != 2 {
			w.T.Errorf("%d records came out, want 2", len(got))
		}
		r.wantNoNoticeOf("")
	})
}

// The leader returns at different times between two looks at the inputs.
func TestTaskThatWaitedForALeaderBeginsWithoutANotice(t *testing.T) {
	t.Parallel()
	for _, outage := range []time.Duration{120, 127, 134, 141} {
		Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
			away := w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.ListOffsets}, Topic: "words", Err: kerr.NotLeaderForPartition, Count: -1})
			r := w.Start(shouting(), w.Config("app"))
			w.Wait(outage * time.Second)
			away.Remove()
			r.Ready()
			for range 10 {
				w.Wait(500 * time.Millisecond)
				r.wantNoNoticeOf("input")
			}
		})
	}
}
