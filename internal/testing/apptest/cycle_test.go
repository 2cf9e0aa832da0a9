//go:build scenarios

package apptest

import (
	"errors"
	"flag"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// asked is one request of the commit cycle. topic is where a Produce goes.
type asked struct {
	key   kmsg.Key
	topic string
}

// coordinated are the requests that the coordinator of the group or of the transaction answers.
var coordinated = []kmsg.Key{kmsg.FindCoordinator, kmsg.JoinGroup, kmsg.SyncGroup, kmsg.Heartbeat, kmsg.LeaveGroup,
	kmsg.OffsetCommit, kmsg.OffsetFetch,
	kmsg.InitProducerID, kmsg.AddPartitionsToTxn, kmsg.AddOffsetsToTxn, kmsg.TxnOffsetCommit, kmsg.EndTxn}

// loseAnswers loses the answers to requests of r, one after the other: the broker carries out the
// request, and the connection breaks. A request before the last one cannot be repeated, so the
// client must send the next. After the last one no coordinator can be reached for the outage. back
// returns when the outage ends; zero before it began.
func (w *World) loseAnswers(r *Instance, outage time.Duration, requests ...asked) (back func() time.Time) {
	w.T.Helper()
	ids := make(map[[16]byte]string)
	found, err := w.Admin.ListTopics(w.T.Context())
	if err != nil {
		w.T.Fatal(err)
	}
	for name, d := range found {
		ids[d.ID] = name
	}
	is := func(q kmsg.Request, a asked) bool {
		p, ok := q.(*kmsg.ProduceRequest)
		return q.Key() == int16(a.key) &&
			(!ok || slices.ContainsFunc(p.Topics, func(t kmsg.ProduceRequestTopic) bool {
				return t.Topic == a.topic || ids[t.TopicID] == a.topic
			}))
	}
	cut := errors.New("cut")
	var lost int
	var until atomic.Pointer[time.Time]
	until.Store(new(time.Time))
	w.Fake.Control(func(q kmsg.Request) (kmsg.Response, error, bool) {
		w.Fake.KeepControl()
		switch {
		case lost < len(requests) && is(q, requests[lost]):
			if lost++; lost == len(requests) {
				end := time.Now().Add(outage)
				until.Store(&end)
			}
			r.Cable.Unplug()
			r.Cable.Plug()
		case lost > 0 && lost < len(requests) && is(q, requests[lost-1]),
			lost == len(requests) && time.Now().Before(*until.Load()) && slices.Contains(coordinated, kmsg.Key(q.Key())):
			return nil, cut, true
		}
		return nil, nil, false
	})
	return func() time.Time { return *until.Load() }
}

var everyOutage = flag.Bool("outages", false,
	"let TestGoesOnAfterLostAnswer try each lost answer with each outage, not with one of them")

// Every request of a commit loses its answer once, and then no coordinator can be reached for a
// while. The application goes on by itself, and its results are right.
func TestGoesOnAfterLostAnswer(t *testing.T) {
	t.Parallel()
	output, changelog := asked{kmsg.Produce, "totals"}, asked{kmsg.Produce, "app-counts-changelog"}
	request := func(k kmsg.Key) asked { return asked{key: k} }
	end := request(kmsg.EndTxn)
	old := kfake.MaxVersions(kversion.V3_6_0()) // transactions before transaction.version 2
	for _, kind := range []struct {
		name      string
		guarantee kolk.Guarantee
		opts      []kfake.Opt
		losses    [][]asked
	}{
		{"exactly-once", kolk.ExactlyOnce, nil, [][]asked{{output}, {changelog}, {request(kmsg.AddPartitionsToTxn)},
			{request(kmsg.TxnOffsetCommit)}, {end},
			{end, request(kmsg.FindCoordinator)}, {end, request(kmsg.InitProducerID)}, {end, request(kmsg.OffsetFetch)}}},
		{"exactly-once on an old broker", kolk.ExactlyOnce, []kfake.Opt{old}, [][]asked{{request(kmsg.AddPartitionsToTxn)},
			{request(kmsg.AddOffsetsToTxn)}, {end}}},
		{"at-least-once", kolk.AtLeastOnce, nil, [][]asked{{output}, {changelog}, {request(kmsg.OffsetCommit)}}},
	} {
		for i, loss := range kind.losses {
			for k, outage := range []time.Duration{0, time.Second, 15 * time.Second, time.Minute} {
				if !*everyOutage && (i+k)%4 != 1 {
					continue
				}
				name := kind.name + ","
				for _, a := range loss {
					name += " " + a.key.Name() + " " + a.topic
				}
				t.Run(fmt.Sprint(name, " ", outage), func(t *testing.T) {
					Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
						c := w.Config("app")
						c.Guarantee, c.CommitEvery = kind.guarantee, 100*time.Millisecond
						r := w.Start(counting(), c).Ready()
						unsent := []string{"a=", "a="}
						if loss[0].key != kmsg.AddPartitionsToTxn { // only a client's first transaction is sure to send it
							w.Send("words", unsent[0])
							w.Settled("app", "words")
							unsent = unsent[1:]
						}
						back := w.loseAnswers(r, outage, loss...)
						w.Send("words", unsent...)
						for range 600 {
							if !back().IsZero() {
								break
							}
							w.Wait(100 * time.Millisecond)
						}
						if back().IsZero() {
							t.Fatal("the requests were not sent")
						}
						w.Send("words", "a=")
						w.Wait(time.Until(back()) - time.Second)
						if h := r.App.Health(); outage > 10*time.Second && h.Ready && !h.Degraded() {
							t.Errorf("Health says that all is well before the end of an outage of %v: %+v", outage, h)
						}
						w.Wait(time.Until(back()))
						w.Send("words", "a=")
						w.Wait(15 * time.Second) // the default SessionTimeout
						counts := w.Counts("totals")
						if h := r.App.Health(); !h.Ready || h.Degraded() {
							t.Errorf("after the outage: %+v", h)
						}
						if kind.guarantee == kolk.AtLeastOnce && counts["a"] > 4 {
							counts["a"] = 4 // records may be counted twice
						}
						w.Same("counts", counts, map[string]int64{"a": 4})
						if n := len(w.Read("totals")); kind.guarantee == kolk.ExactlyOnce && n != 4 {
							t.Errorf("%d records in the output, want 4", n)
						}
						if err := r.Stop(); err != nil {
							t.Error(err)
						}
					}, kind.opts...)
				})
			}
		}
	}
}

// A store cannot encode a value. The store finds out when it stages the value for a commit. The
// record fails that the value comes from, and the policy for that record holds.
func TestUnencodableState(t *testing.T) {
	t.Parallel()
	sums := func(value serde.Serde[float64]) *topology.Builder {
		b := topology.NewUnordered()
		b.Stream(words).GroupByKey().Aggregate("sums", value, store.FiniteKeys(10), func(_, v string, sum float64) float64 {
			if v == "divided" {
				return math.Inf(1)
			}
			return sum + 1
		}, store.KeepDecoded())
		return b
	}
	panics := serde.Func(func(dst []byte, v float64) ([]byte, error) {
		if math.IsInf(v, 0) {
			panic("infinite")
		}
		return serde.Float64().Encode(dst, v)
	}, serde.Float64().Decode)
	for name, value := range map[string]serde.Serde[float64]{"error": serde.JSON[float64](), "panic": panics} {
		t.Run(name+", stop", func(t *testing.T) {
			Run(t, map[string]int32{"words": 1}, func(w *World) {
				r := w.Start(sums(value), w.Config("app")).Ready()
				w.Send("words", "a=one", "b=one", "a=divided", "b=two")
				err := r.Failed()
				e, ok := errors.AsType[*kolk.RecordError](err)
				if !ok || e.Topic != "words" || e.Offset != 2 || e.Node == "" || name == "error" &&
					!strings.Contains(err.Error(), `store "sums": encode the value of key 61:`) {
					t.Errorf("got %v", err)
				}
			})
		})
		t.Run(name+", skip", func(t *testing.T) {
			Run(t, map[string]int32{"words": 1}, func(w *World) {
				c := w.Config("app")
				c.OnProcessError = topology.Skip
				r := w.Start(sums(value), c).Ready()
				w.Send("words", "a=one", "a=divided", "a=two", "a=divided", "a=three")
				w.Settled("app", "words")
				w.Wait(time.Second)
				if h := r.App.Health(); h.Tasks[0].Dropped["skipped"] != 2 {
					t.Errorf("dropped %v, want 2 skipped", h.Tasks[0].Dropped)
				}
				if err := r.Stop(); err != nil {
					t.Fatal(err)
				}
				log := w.Read("app-sums-changelog")
				if got, err := value.Decode(log[len(log)-1].Value); got != 3 || err != nil {
					t.Errorf("the sum is %v, %v, want 3", got, err)
				}
			})
		})
	}
	t.Run("only when staged", func(t *testing.T) {
		Run(t, map[string]int32{"words": 1}, func(w *World) {
			calls := 0
			r := w.Start(sums(serde.Func(func(dst []byte, v float64) ([]byte, error) {
				if calls++; v > 0 && calls%2 == 0 {
					return nil, errors.New("out of order")
				}
				return serde.Float64().Encode(dst, v)
			}, serde.Float64().Decode)), w.Config("app")).Ready()
			calls = 1
			w.Send("words", "a=one")
			err := r.Failed()
			if e, ok := errors.AsType[*kolk.RecordError](err); !ok || e.Topic != "app-sums-changelog" || e.Node != "sums" ||
				!strings.Contains(err.Error(), "key 61: out of order") {
				t.Errorf("got %v", err)
			}
		})
	})
}

// The broker is so slow that it cannot take all waiting records within a transaction's timeout.
// They go through in smaller transactions.
func TestSlowBroker(t *testing.T) {
	t.Parallel()
	for _, g := range []kolk.Guarantee{kolk.ExactlyOnce, kolk.AtLeastOnce} {
		t.Run(fmt.Sprint(g), func(t *testing.T) {
			Run(t, map[string]int32{"words": 1}, func(w *World) {
				w.Create("copies", 1, "max.message.bytes", "200000")
				c := w.Config("app")
				c.Guarantee, c.CommitEvery = g, 100*time.Millisecond
				b := topology.NewUnordered()
				b.Stream(words).To(topology.NewTopic("copies", serde.String(), serde.String()))
				const n = 200
				for i := range n {
					w.produce("words", []byte("k"), noise(100_000), eventTime+int64(i))
				}
				w.Slow(kmsg.Produce, time.Second)
				r := w.Start(b, c).Ready()
				w.Wait(15 * time.Minute)
				if err := r.Stop(); err != nil {
					t.Error(err)
				}
				w.Wait(time.Minute) // until the broker has ended the request
				if got := len(w.Read("copies")); got != n && (g == kolk.ExactlyOnce || got < n) {
					t.Errorf("%d of %d records came through in 15 minutes", got, n)
				}
			})
		})
	}
}

// The coordinator of transactions is busy, and commits have failed. The transactions do not become
// small for that reason: this would only add to the load.
func TestSlowCoordinatorGetsFewTransactions(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		c := w.Config("app")
		c.CommitEvery = 100 * time.Millisecond
		r := w.Start(counting(), c).Ready()
		w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.TxnOffsetCommit}, Err: kerr.TransactionAbortable, Count: 3})
		w.Slow(kmsg.EndTxn, 3*time.Second)
		const n = 3000
		w.Send("words", "a=")
		w.Wait(time.Second)
		w.Send("words", slices.Repeat([]string{"a="}, n-1)...)
		w.Wait(2 * time.Minute)
		w.Same("counts", w.Counts("totals"), map[string]int64{"a": n})
		if err := r.Stop(); err != nil {
			t.Error(err)
		}
	})
}

// The brokers take longer to end a transaction than the commit interval. The next transaction still
// gets the records of a whole interval.
func TestTransactionsHaveManyRecordsWhileBrokersAreSlow(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		c := w.Config("app")
		c.CommitEvery = 100 * time.Millisecond
		r := w.Start(counting(), c).Ready()
		w.Slow(kmsg.AddPartitionsToTxn, time.Second)
		const n = 3000
		w.Send("words", slices.Repeat([]string{"a="}, n)...)
		w.Wait(time.Minute)
		w.Same("counts", w.Counts("totals"), map[string]int64{"a": n})
		if err := r.Stop(); err != nil {
			t.Error(err)
		}
	})
}

// Commits fail at once, for long. The worker pauses between them, and goes on when the brokers take
// them again.
func TestPausesBetweenFailedCommits(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		failed := 0
		c := w.Config("app")
		c.Hooks = &kolk.Hooks{OnCommit: func(_ int, _ time.Duration, err error) {
			if err != nil {
				failed++
			}
		}}
		r := w.Start(counting(), c).Ready()
		faults := w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.TxnOffsetCommit}, Err: kerr.TransactionAbortable, Count: -1})
		w.Send("words", "a=", "a=")
		w.Wait(time.Minute)
		if failed < 50 || failed > 70 {
			t.Errorf("%d failed commits in a minute, want one a second", failed)
		}
		if !r.App.Health().Degraded() {
			t.Error("Health says that all is well")
		}
		faults.Remove()
		w.Settled("app", "words")
		if err := r.Stop(); err != nil {
			t.Error(err)
		}
		w.Same("counts", w.Counts("totals"), map[string]int64{"a": 2})
	})
}
