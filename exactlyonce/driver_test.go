package exactlyonce

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// want fails the test if the outcome does not have this kind.
func want(t *testing.T, out Outcome, kind Kind) {
	t.Helper()
	if out.Kind != kind {
		t.Fatalf("outcome %v (err %v), want %v", out.Kind, out.Err, kind)
	}
}

func wantValues(t *testing.T, got []*kgo.Record, want ...string) {
	t.Helper()
	if v := values(got); !slices.Equal(v, want) {
		t.Fatalf("records %v, want %v", v, want)
	}
}

func TestCommitIsVisibleAtOnce(t *testing.T) {
	b := newBench(t)
	c := newCounter(0)
	c.meta = "stream time 7"
	c.d = b.open(b.config(), c)
	ctx := t.Context()
	c.take(ctx, "a")
	c.take(ctx, "a")
	c.take(ctx, "b")
	if err := c.d.Client().Flush(ctx); err != nil {
		t.Fatal(err)
	}
	wantValues(t, b.committed("out", 0))
	if o := b.offset(0); o.Offset != -1 {
		t.Fatalf("offset %d before the commit", o.Offset)
	}
	out := c.d.Commit(ctx)
	want(t, out, Committed)
	wantValues(t, b.committed("out", 0), "a=1", "a=2", "b=1")
	wantValues(t, b.committed("log", 0), "a=2", "b=1")
	if o := b.offset(0); o.Offset != 3 || o.Metadata != "stream time 7" || o.LeaderEpoch != -1 {
		t.Fatalf("committed %+v", o)
	}
	if out.Records != 5 || c.commits != 1 || c.committed["a"] != 2 || out.Total <= 0 {
		t.Fatalf("outcome %+v, counter %+v", out, c)
	}
	want(t, c.d.Commit(ctx), Nothing)
}

func TestAbortIsInvisible(t *testing.T) {
	b := newBench(t)
	c := newCounter(0)
	c.d = b.open(b.config(), c)
	ctx := t.Context()
	c.take(ctx, "a")
	want(t, c.d.Commit(ctx), Committed)
	c.take(ctx, "a")
	c.take(ctx, "a")
	out := c.d.Abort(ctx)
	want(t, out, Aborted)
	if out.Err != nil || c.rollbacks != 1 || c.next != 1 {
		t.Fatalf("outcome %+v, counter %+v", out, c)
	}
	c.take(ctx, "a")
	want(t, c.d.Commit(ctx), Committed)
	wantValues(t, b.committed("out", 0), "a=1", "a=2")
	if o := b.offset(0); o.Offset != 2 {
		t.Fatalf("offset %d", o.Offset)
	}
}

func TestOffsetsAlone(t *testing.T) {
	for _, g := range []Guarantee{ExactlyOnce, AtLeastOnce} {
		t.Run(g.String(), func(t *testing.T) {
			b := newBench(t)
			c := newCounter(1)
			cfg := b.config()
			cfg.Guarantee = g
			c.d = b.open(cfg, c)
			for range 3 {
				c.skip()
				want(t, c.d.Commit(t.Context()), Committed)
			}
			if o := b.offset(1); o.Offset != 3 {
				t.Fatalf("offset %d", o.Offset)
			}
			// A transaction after commits without records must work as usual.
			c.take(t.Context(), "k")
			want(t, c.d.Commit(t.Context()), Committed)
			wantValues(t, b.committed("out", 1), "k=1")
			if o := b.offset(1); o.Offset != 4 {
				t.Fatalf("offset %d", o.Offset)
			}
		})
	}
}

// watchful writes its changes in two rounds. It stores which outputs are committed at the first
// round, and which changes at the second.
type watchful struct {
	*counter
	b             *bench
	outs, changes []*kgo.Record
}

func (w *watchful) Stage(round int, produce func(*kgo.Record)) (more bool, err error) {
	if round == 0 {
		w.outs = w.b.committed("out", w.partition)
		produce(w.record("log", "first", 1))
		return true, nil
	}
	w.changes = w.b.committed("log", w.partition)
	return w.counter.Stage(round, produce)
}

// At-least-once, a crash during a commit may lose records that are not acknowledged yet. If a
// change were written but its output lost, the output would never be produced again. So all outputs
// must be written before the first change, and the changes of each round before those of the next.
func TestOutputsComeBeforeChanges(t *testing.T) {
	b := newBench(t)
	w := &watchful{counter: newCounter(0), b: b}
	cfg := b.config()
	cfg.Guarantee = AtLeastOnce
	w.d = b.open(cfg, w)
	ctx := t.Context()
	w.take(ctx, "a")
	w.take(ctx, "b")
	want(t, w.d.Commit(ctx), Committed)
	wantValues(t, w.outs, "a=1", "b=1")
	wantValues(t, w.changes, "first=1")
	wantValues(t, b.committed("log", 0), "first=1", "a=1", "b=1")
	w.skip() // without outputs, Stage need not wait
	want(t, w.d.Commit(ctx), Committed)
}

// The first record of a transaction can be one that Stage writes. The record waits while the broker
// ends the transaction before. This does not mean that the brokers take long for the records.
func TestWaitForTheLastTransactionIsNotTimeOfTheCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBenchOn(t, new(kfake.VirtualNetwork))
		c := newCounter(0)
		c.d = b.open(b.config(), c)
		ctx := t.Context()
		c.take(ctx, "a")
		want(t, c.d.Commit(ctx), Committed)
		f := b.k.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.AddPartitionsToTxn}, Err: kerr.ConcurrentTransactions, Count: -1})
		time.AfterFunc(3*time.Second, f.Remove)
		c.skip()
		c.dirty["a"] = 2 // a change without an output
		out := c.d.Commit(ctx)
		want(t, out, Committed)
		wantValues(t, b.committed("log", 0), "a=1", "a=2")
		if out.Begin < 3*time.Second || out.Stage > time.Second || out.Total > time.Second {
			t.Errorf("the record waited for %v, Stage took %v, the commit %v", out.Begin, out.Stage, out.Total)
		}
		c.d.Close()
	})
}

func TestStageFails(t *testing.T) {
	b := newBench(t)
	c := newCounter(0)
	c.d = b.open(b.config(), c)
	ctx := t.Context()
	c.take(ctx, "a")
	c.stageErr = errors.New("value does not encode")
	out := c.d.Commit(ctx)
	want(t, out, Aborted)
	if !errors.Is(out.Err, ErrStage) || !errors.Is(out.Err, c.stageErr) || out.Replays != 1 {
		t.Fatalf("outcome %+v", out)
	}
	c.stageErr = nil
	c.take(ctx, "a")
	want(t, c.d.Commit(ctx), Committed)
	wantValues(t, b.committed("out", 0), "a=1")
}

func TestProducedWithoutOffsets(t *testing.T) {
	b := newBench(t)
	c := newCounter(0)
	c.d = b.open(b.config(), c)
	c.take(t.Context(), "a")
	c.moved = false
	out := c.d.Commit(t.Context())
	want(t, out, Aborted)
	if !errors.Is(out.Err, ErrNoOffsets) {
		t.Fatalf("err %v", out.Err)
	}
	wantValues(t, b.committed("out", 0))
}

func TestRecordTooLarge(t *testing.T) {
	for _, g := range []Guarantee{ExactlyOnce, AtLeastOnce} {
		for name, size := range map[string]int{"broker": 600_000, "client": 2_000_000} {
			t.Run(g.String()+"/"+name, func(t *testing.T) {
				b := newBench(t)
				c := newCounter(0)
				cfg := b.config()
				cfg.Guarantee = g
				cfg.Client = append(cfg.Client, kgo.ProducerBatchCompression(kgo.NoCompression()))
				c.d = b.open(cfg, c)
				ctx := t.Context()
				c.take(ctx, "a")
				c.d.Produce(ctx, &kgo.Record{Topic: "out", Partition: 1, Key: []byte("big"), Value: make([]byte, size)})
				out := c.d.Commit(ctx)
				want(t, out, Rejected)
				pe, ok := errors.AsType[*ProduceError](out.Err)
				if !ok || pe.Topic != "out" || pe.Partition != 1 || pe.KeySize != 3 || pe.RecordSize != size+3 ||
					!errors.Is(out.Err, kerr.MessageTooLarge) {
					t.Fatalf("err %v", out.Err)
				}
				if !out.Reopened {
					t.Fatal("the client keeps the limit of batches that it has read first")
				}
				// The caller may skip the record and continue.
				c.take(ctx, "b")
				want(t, c.d.Commit(ctx), Committed)
				rs := values(b.committed("out", 0))
				if g == ExactlyOnce && !slices.Equal(rs, []string{"b=1"}) {
					t.Fatalf("records %v", rs)
				}
				if o := b.offset(0); o.Offset != 1 {
					t.Fatalf("offset %d", o.Offset)
				}
			})
		}
	}
}

// lateReports delays the client's report of a failed record.
type lateReports struct{}

func (lateReports) OnProduceRecordUnbuffered(_ *kgo.Record, err error) {
	if err != nil {
		<-time.After(time.Second)
	}
}

func TestCommitWaitsForARecordThatTheClientNeverBuffered(t *testing.T) {
	for _, g := range []Guarantee{ExactlyOnce, AtLeastOnce} {
		synctest.Test(t, func(t *testing.T) {
			b, c, ctx := newBenchOn(t, new(kfake.VirtualNetwork)), newCounter(0), t.Context()
			cfg := b.config()
			cfg.Guarantee, cfg.Client = g, append(cfg.Client, kgo.MaxBufferedBytes(1000), kgo.WithHooks(lateReports{}))
			c.d = b.open(cfg, c)
			c.skip()
			c.d.Produce(ctx, &kgo.Record{Topic: "out", Value: []byte("small")})
			if err := c.d.Client().Flush(ctx); err != nil {
				t.Fatal(err)
			}
			c.d.Produce(ctx, &kgo.Record{Topic: "out", Value: make([]byte, 2000)})
			out := c.d.Commit(ctx)
			<-time.After(time.Second) // the hook must end in the bubble
			if o := b.offset(0); out.Kind != Rejected || !IsTooLarge(out.Err) || o.Offset != -1 {
				t.Errorf("%v: %v with %v, and offset %d is committed", g, out.Kind, out.Err, o.Offset)
			}
		})
	}
}

func TestFailedRecordIsNotSentAndRejectsTheTransaction(t *testing.T) {
	for _, g := range []Guarantee{ExactlyOnce, AtLeastOnce} {
		b, c, ctx := newBench(t), newCounter(0), t.Context()
		cfg := b.config()
		cfg.Guarantee = g
		c.d = b.open(cfg, c)
		c.d.Fail(ctx, c.record("out", "big", 1), kerr.MessageTooLarge)
		c.take(ctx, "a")
		out := c.d.Commit(ctx)
		want(t, out, Rejected)
		if e, ok := errors.AsType[*ProduceError](out.Err); !ok || e.RecordSize != 4 || !IsTooLarge(e) {
			t.Fatalf("%v: err %v", g, out.Err)
		}
		c.take(ctx, "b")
		want(t, c.d.Commit(ctx), Committed)
		wantValues(t, b.committed("out", 0), "b=1")
	}
}

func TestNoCommitFollowsAFlushThatGaveUp(t *testing.T) {
	for _, g := range []Guarantee{ExactlyOnce, AtLeastOnce} {
		b, c, ctx := newBench(t), newCounter(0), t.Context()
		cfg := b.config()
		cfg.Guarantee, cfg.Client = g, append(cfg.Client, kgo.ManualFlushing())
		c.d = b.open(cfg, c)
		refusal := b.k.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Err: kerr.NotEnoughReplicas, Count: -1})
		c.take(ctx, "a")
		ended, cancel := context.WithCancel(ctx)
		cancel()
		if c.d.Flush(ended); !errors.Is(c.d.Err(), context.Canceled) {
			t.Fatalf("%v: err %v", g, c.d.Err())
		}
		refusal.Remove()
		c.take(ctx, "dropped")
		want(t, c.d.Commit(ctx), Aborted)
		wantValues(t, b.committed("log", 0))
		c.take(ctx, "b")
		c.d.Flush(ctx)
		want(t, c.d.Commit(ctx), Committed)
		wantValues(t, b.committed("log", 0), "b=1")
	}
}

func TestFirstRecordTooLargeLeavesNothingOpen(t *testing.T) {
	b := newBench(t)
	c := newCounter(0)
	c.d = b.open(b.config(), c)
	ctx := t.Context()
	c.skip()
	c.d.Produce(ctx, &kgo.Record{Topic: "out", Key: []byte("big"), Value: make([]byte, 2_000_000)})
	out := c.d.Commit(ctx)
	want(t, out, Rejected)
	if !out.Reopened {
		t.Fatal("the registered transaction would stay open at the broker")
	}
	if i := b.k.PartitionInfo("out", 0); i.LastStableOffset != i.HighWatermark {
		t.Fatalf("still open: %+v", i)
	}
}

func TestSecondOpenFencesTheFirst(t *testing.T) {
	b := newBench(t)
	old := newCounter(0)
	old.d = b.open(b.config(), old)
	ctx := t.Context()
	old.take(ctx, "a")
	if err := old.d.Client().Flush(ctx); err != nil {
		t.Fatal(err)
	}
	c := newCounter(0)
	c.d = b.open(b.config(), c)
	c.take(ctx, "a")
	want(t, c.d.Commit(ctx), Committed)
	out := old.d.Commit(ctx)
	want(t, out, Aborted)
	if !out.Reopened || out.TimedOut {
		t.Fatalf("outcome %+v", out)
	}
	wantValues(t, b.committed("out", 0), "a=1")
	if o := b.offset(0); o.Offset != 1 {
		t.Fatalf("offset %d", o.Offset)
	}
}

func TestTwoProcessesWithOneID(t *testing.T) {
	b := newBench(t)
	ctx := t.Context()
	workers := []*counter{newCounter(0), newCounter(1)}
	for _, c := range workers {
		c.d = b.open(b.config(), c)
	}
	for range 20 {
		for _, c := range workers {
			c.take(ctx, "a")
			if out := c.d.Commit(ctx); out.Kind == Fatal {
				if !errors.Is(out.Err, ErrSharedID) {
					t.Fatalf("err %v", out.Err)
				}
				return
			}
		}
	}
	t.Fatal("they fence each other for ever")
}

func TestOldCluster(t *testing.T) {
	b := newBench(t, oldVersions())
	c := newCounter(0)
	c.d = b.open(b.config(), c)
	ctx := t.Context()
	if c.d.m.hasVersion2 {
		t.Fatal("transaction.version 2 was found on a cluster of 3.6")
	}
	for _, k := range []string{"a", "b", "a"} {
		c.take(ctx, k)
		want(t, c.d.Commit(ctx), Committed)
	}
	c.take(ctx, "a")
	want(t, c.d.Abort(ctx), Aborted)
	c.take(ctx, "c")
	want(t, c.d.Commit(ctx), Committed)
	wantValues(t, b.committed("out", 0), "a=1", "b=1", "a=2", "c=1")
	if o := b.offset(0); o.Offset != 4 {
		t.Fatalf("offset %d", o.Offset)
	}
}
