//go:build scenarios

package onelog

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/tier"
	"github.com/kolkstreams/kolk/internal/tools/batch"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// batchProcess is one process of run --until-end.
type batchProcess struct {
	mode     batch.Mode
	maxIdle  time.Duration
	maxAhead time.Duration
	// onWrite is called when the process has written a record to a topic.
	onWrite func(p *batchProcess, r *kgo.Record)
	kill    func() // from then on, nothing reaches the broker
	wait    func() (batch.Result, error)
}

func (p *batchProcess) OnProduceRecordUnbuffered(r *kgo.Record, _ error) {
	if p.onWrite != nil {
		p.onWrite(p, r)
	}
}

func (w *world) startBatch(p batchProcess, declare job) *batchProcess {
	ctx, kill := context.WithTimeout(w.T.Context(), 5*minute)
	dial := func(dialing context.Context, network, addr string) (net.Conn, error) {
		if ctx.Err() != nil {
			return nil, net.ErrClosed
		}
		conn, err := w.Net.DialContext(dialing, network, addr)
		if err == nil {
			context.AfterFunc(ctx, func() { conn.Close() })
		}
		return conn, err
	}
	c := w.Config("app")
	c.Kafka = []kgo.Opt{kgo.Dialer(dial), kgo.WithHooks(&p)}
	c.MaxIdle, c.MaxAhead = p.maxIdle, p.maxAhead
	app, err := kolk.New(build(w.T, declare), c)
	w.OK(err)
	done := make(chan struct{})
	var r batch.Result
	p.kill = kill
	p.wait = func() (batch.Result, error) {
		<-done
		return r, err
	}
	go func() {
		defer close(done)
		r, err = batch.Run(ctx, app, p.mode)
	}()
	return &p
}

// finishBatch waits for processes, and compares the whole output in its order.
func (w *world) finishBatch(want []string, all ...*batchProcess) (r batch.Result) {
	w.T.Helper()
	for _, p := range all {
		var err error
		r, err = p.wait()
		if err != nil {
			w.T.Error(err)
		}
	}
	if got := w.lines(); !slices.Equal(got, want) {
		w.T.Errorf("got %q, want %q", got, want)
	}
	return r
}

// batchTimeOuts counts by the minute the orders that are unpaid after an hour.
func batchTimeOuts(b *topology.Builder) {
	endCounts(unpaidByTimer(b.Stream(in).Repartition("hop"), hour, processor.StreamTime), minute)
}

// sendBatchOrders sends n orders in each of three minutes of yesterday, and returns the results of
// batchTimeOuts.
func (w *world) sendBatchOrders(n int) (want []string) {
	var orders []event
	for i := range 3 * n {
		at := w.at(time.Duration(i)*minute/time.Duration(n) - day)
		orders = append(orders, event{ID: fmt.Sprint("k", i), Kind: "order", At: at})
		if i%n == 0 {
			want = append(want, fmt.Sprint("all=", at.Add(hour).Format(clock), " ", n))
		}
	}
	w.send(in, orders...)
	return want
}

func inBatchWorlds(t *testing.T, declare job, body func(*world, job)) {
	t.Run("default", func(t *testing.T) { inWorld(t, 2, func(w *world) { body(w, declare) }) })
	t.Run("ordered", func(t *testing.T) { inWorld(t, 2, func(w *world) { body(w, ordered(declare)) }) })
}

func TestBatchFiresThousandsOfTimersInAFewRounds(t *testing.T) {
	inBatchWorlds(t, batchTimeOuts, func(w *world, declare job) {
		want := w.sendBatchOrders(1000)
		r := w.finishBatch(want, w.startBatch(batchProcess{}, declare))
		// A survey for each timer would take 30 s at least.
		if took := time.Since(w.began); !r.EventTime.Equal(w.at(63*minute-day)) || took > 10*second {
			w.T.Errorf("has advanced to %v within %v of virtual time", r.EventTime, took)
		}
	})
}

func TestBatchLeavesLaterRecordsWhichAreThenLate(t *testing.T) {
	inBatchWorlds(t, batchTimeOuts, func(w *world, declare job) {
		want, hasBegun := w.sendBatchOrders(4), make(chan struct{})
		var once sync.Once
		p := w.startBatch(batchProcess{onWrite: func(*batchProcess, *kgo.Record) {
			once.Do(func() { close(hasBegun) })
		}}, declare)
		<-hasBegun
		w.sendBatchOrders(10)
		w.finishBatch(want, p)

		r := w.start(kolk.Config{}, declare)
		w.Wait(12 * second)
		w.expect(want...)
		h := r.App.Health()
		namesIt := strings.Contains(fmt.Sprint(h.Notices), "run --until-end has advanced event time")
		if len(h.Pauses) > 0 || !namesIt || !strings.Contains(signs(r), "late:30") {
			w.T.Errorf("pauses %v, notices %v; %s", h.Pauses, h.Notices, signs(r))
		}
	})
}

func TestBatchRunsInSeveralProcessesAndBesideAnInstance(t *testing.T) {
	inBatchWorlds(t, batchTimeOuts, func(w *world, declare job) {
		r := w.start(kolk.Config{MaxIdle: hour}, declare)
		want := w.sendBatchOrders(4)
		w.finishBatch(want, w.startBatch(batchProcess{}, declare), w.startBatch(batchProcess{}, declare))
		w.Wait(second)
		if pauses := r.App.Health().Pauses; len(pauses) > 0 {
			w.T.Errorf("pauses are left: %v", pauses)
		}
	})
}

func TestBatchIsKilledAtAnyWriteAndRunAgain(t *testing.T) {
	beats := func(b *topology.Builder) { // a run that began anew would fire them again
		endCounts(endTimer{after: hour, repeats: true}.on("beat", b.Stream(in)), minute)
	}
	for seed := range tier.Seeds(uint64(tier.Pick(1, 12))) {
		inBatchWorlds(t, beats, func(w *world, declare job) {
			want := w.sendBatchOrders(2)
			var mu sync.Mutex
			left := 1 + int((85+11*seed)%127) // about the number of records that a run writes
			_, err := w.startBatch(batchProcess{onWrite: func(p *batchProcess, _ *kgo.Record) {
				mu.Lock()
				defer mu.Unlock()
				left--
				if left == 0 {
					p.kill()
				}
			}}, declare).wait()
			w.T.Logf("seed %d: the first run has sent %d results: %v", seed, len(w.lines()), err)
			w.finishBatch(want, w.startBatch(batchProcess{}, declare))
		})
	}
}

func TestBatchNeedsConsentToPassTheWallClock(t *testing.T) {
	inBatchWorlds(t, batchTimeOuts, func(w *world, declare job) {
		w.send(in, event{ID: "a", Kind: "order"})
		_, err := w.startBatch(batchProcess{}, declare).wait()
		if !errors.Is(err, batch.ErrRefused) || !strings.Contains(err.Error(), "--allow-future") || len(w.lines()) > 0 {
			w.T.Errorf("got %v and %q", err, w.lines())
		}
		w.send(in, event{ID: "b", Kind: "order", At: w.at(second)})
		w.finishBatch([]string{"all=01T01:00:00 2"}, w.startBatch(batchProcess{mode: batch.CloseAll}, declare))
	})
}

// The time-out of order a is an hour ahead when it passes a repartition topic. Order b has a wrong
// date, which is earlier than that.
func TestMaxAheadDropsNoResultOfTheEnd(t *testing.T) {
	inBatchWorlds(t, batchTimeOuts, func(w *world, declare job) {
		w.send(in, event{ID: "a", Kind: "order"}, event{ID: "b", Kind: "order", At: w.at(30 * minute)})
		p := w.startBatch(batchProcess{mode: batch.CloseAll, maxAhead: minute}, declare)
		w.finishBatch([]string{"all=01T01:00:00 1"}, p)
	})
}

func TestBatchWaitsForSlowCallsAndAnotherPause(t *testing.T) {
	slow := func(b *topology.Builder) {
		unpaid := unpaidByTimer(b.Stream(in), hour, processor.StreamTime)
		endCounts(unpaid.LookUpAsync("call", topology.Calls{AtOnce: 3, Timeout: minute},
			func(ctx context.Context, _ string, e event) (event, error) {
				select {
				case <-ctx.Done():
				case <-time.After(15 * second):
				}
				return e, ctx.Err()
			}), minute)
	}
	inBatchWorlds(t, slow, func(w *world, declare job) {
		r := w.start(kolk.Config{}, declare)
		want := w.sendBatchOrders(1)
		p := w.startBatch(batchProcess{}, declare)
		w.Wait(8 * second)
		w.OK(r.App.Pause(w.T.Context(), "meanwhile"))
		if _, err := w.startBatch(batchProcess{}, declare).wait(); !errors.Is(err, batch.ErrRefused) {
			w.T.Errorf("a run of a paused application: %v", err)
		}
		w.Wait(5 * second)
		w.OK(r.App.Resume(w.T.Context()))
		w.finishBatch(want, p)
	})
}

func TestBatchOfNoInputEnds(t *testing.T) {
	inBatchWorlds(t, batchTimeOuts, func(w *world, declare job) {
		if r := w.finishBatch(nil, w.startBatch(batchProcess{}, declare)); !r.EventTime.IsZero() {
			w.T.Errorf("has advanced to %v", r.EventTime)
		}
	})
}

func TestBatchNamesAMissingInput(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		_, err := w.startBatch(batchProcess{}, func(b *topology.Builder) { kinds(b.Stream(timed("typo"))) }).wait()
		if took := time.Since(w.began); !strings.Contains(fmt.Sprint(err), "typo does not exist") || took > 30*second {
			t.Errorf("after %v: %v", took, err)
		}
	})
}

// The deadline passes while the run reads its input. The payment is in time, but after the ends.
func TestBatchDoesNotPassTheTimeOfItsEnds(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.send(in, event{ID: "o", Kind: "order"})
		p := w.startBatch(batchProcess{}, func(b *topology.Builder) {
			slow := b.Stream(in).Peek(func(string, event) { <-time.After(3 * second) })
			kinds(unpaidByTimer(slow, 2*second, processor.StreamTime))
		})
		w.Wait(second)
		w.send(in, event{ID: "o", Kind: "paid"})
		_, err := p.wait()
		if !errors.Is(err, batch.ErrRefused) || len(w.lines()) > 0 {
			w.T.Errorf("got %v and %q", err, w.lines())
		}
	})
}

func TestBatchWithMoreInputRunsAfterTheFirst(t *testing.T) {
	slow := func(b *topology.Builder) {
		kinds(b.Stream(in).Peek(func(string, event) { <-time.After(4 * second) }))
	}
	inWorld(t, 1, func(w *world) {
		w.send(in, event{ID: "a", Kind: "first"})
		first := w.startBatch(batchProcess{}, slow)
		w.Wait(second)
		w.send(in, event{ID: "b", Kind: "second"})
		w.finishBatch([]string{"a=first", "b=second"}, first, w.startBatch(batchProcess{}, slow))
	})
}

// The first run is killed in the round that fires the timer, before it commits that.
func TestBatchReadsNewInputBeforeTheRoundOfAKilledRun(t *testing.T) {
	declare := func(b *topology.Builder) { kinds(unpaidByTimer(b.Stream(in), hour, processor.StreamTime)) }
	inWorld(t, 1, func(w *world) {
		w.send(in, event{ID: "o", Kind: "order", At: w.at(-day)}, event{ID: "never", Kind: "order", At: w.at(-day)})
		w.startBatch(batchProcess{onWrite: func(p *batchProcess, r *kgo.Record) {
			if r.Topic == "out" {
				p.kill()
				<-time.After(ms) // until the connections are closed
			}
		}}, declare).wait()
		w.send(in, event{ID: "o", Kind: "paid", At: w.at(minute - day)})
		w.finishBatch([]string{"never=unpaid"}, w.startBatch(batchProcess{}, declare))
	})
}

func TestBatchWaitsForAnOpenTransaction(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		producer, err := kgo.NewClient(kgo.SeedBrokers(w.Config("app").Brokers...), kgo.Dialer(w.Net.DialContext),
			kgo.TransactionalID("upstream"))
		w.OK(err)
		defer producer.Close()
		w.OK(producer.BeginTransaction())
		w.OK(producer.ProduceSync(w.T.Context(), record(in, event{ID: "aborted", At: w.at(-day)})).FirstErr())
		want := w.sendBatchOrders(1)
		p := w.startBatch(batchProcess{}, batchTimeOuts)
		w.Wait(10 * second)
		w.OK(producer.EndTransaction(w.T.Context(), kgo.TryAbort))
		w.finishBatch(want, p)
	})
}

func TestBatchIgnoresAFilteredRecordOfNextYear(t *testing.T) {
	inBatchWorlds(t, func(b *topology.Builder) {
		orders := b.Stream(in).FilterValues(is("order"))
		orders.ToTable("orders", store.TTL(30*day))
		endCounts(orders, minute)
	}, func(w *world, declare job) {
		order := event{ID: keyIn("o", 0, 2), Ref: "all", Kind: "order", At: w.at(-day)}
		w.send(in, order, event{ID: keyIn("wrong", 1, 2), At: w.at(400 * day)})
		r := w.finishBatch(batchFinals([]event{order}, minute), w.startBatch(batchProcess{}, declare))
		if !r.EventTime.Equal(w.at(minute - day)) {
			w.T.Errorf("has advanced to %v", r.EventTime)
		}
	})
}

func TestRefusedBatchExitsWith3AndSaysHowFarItCame(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.send(in, event{ID: "o", Kind: "order", At: w.at(-minute)})
		printed := w.verb(3, batchTimeOuts, "run --until-end")
		if !strings.Contains(printed, "already advanced up to "+w.at(-minute).Format(time.RFC3339)) {
			w.T.Error(printed)
		}
	})
}

func TestStatusAfterAKilledBatchSaysToRunItAgain(t *testing.T) {
	declare := func(b *topology.Builder) { endCounts(b.Stream(in), minute) }
	inWorld(t, 1, func(w *world) {
		w.send(in, event{ID: "o", At: w.at(-day)})
		killed, signal := context.WithCancel(w.T.Context())
		defer signal()
		p := w.startBatch(batchProcess{onWrite: func(p *batchProcess, r *kgo.Record) {
			if r.Topic == "out" {
				p.kill()
				<-time.After(ms) // until the connections are closed
				signal()
			}
		}}, declare)
		defer p.wait()
		<-killed.Done()
		printed := w.verb(3, declare, "status")
		if !strings.Contains(printed, "run it again") || strings.Contains(printed, "cut-over") {
			w.T.Error(printed)
		}
	})
}

func TestBatchSaysWhatItHasDropped(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		order := event{ID: "o", Ref: "tea", At: w.at(-day)}
		w.send(in, order, order)
		printed := w.verb(0, ordered(pricedOrders), "run --until-end")
		if !strings.Contains(printed, "as no_row: 2 in this process.") {
			w.T.Error(printed)
		}
	})
}
