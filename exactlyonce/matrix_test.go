package exactlyonce

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The fake broker answers each error code of the table once, during the second of three commits. In
// every case the outputs must be 1, 2, 3 in the end.
func TestEveryRowOnABroker(t *testing.T) {
	keys := map[request]kmsg.Key{
		reqAddPartitions: kmsg.AddPartitionsToTxn, reqProduce: kmsg.Produce, reqAddOffsets: kmsg.AddOffsetsToTxn,
		reqTxnOffsetCommit: kmsg.TxnOffsetCommit, reqOffsetCommit: kmsg.OffsetCommit, reqEndCommit: kmsg.EndTxn,
		reqInitProducerID: kmsg.InitProducerID,
	}
	for req, key := range keys {
		for _, row := range table[req] {
			if code, ok := row.err.(*kerr.Error); ok {
				t.Run(fmt.Sprintf("%v/%s", req, code.Message), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) { failOnce(t, req, key, code, row.do) })
				})
			}
		}
	}
}

// failOnce lets the broker answer the error code once, and checks the outcome of that commit.
func failOnce(t *testing.T, req request, key kmsg.Key, code *kerr.Error, do reaction) {
	var opts []kfake.Opt
	if req == reqAddOffsets {
		opts = append(opts, oldVersions())
	}
	b := newBenchOn(t, new(kfake.VirtualNetwork), opts...)
	fault := kfake.Fault{Keys: []kmsg.Key{key}, Err: code}
	kinds := map[reaction]Kind{retry: Committed, awaitGeneration: Refused, skip: Committed, abort: Aborted,
		reopen: Aborted, findOutcome: Aborted, refuse: Refused, reject: Rejected, fail: Fatal}
	c := newCounter(0)
	ctx := t.Context()
	if req == reqInitProducerID {
		h := b.k.Fault(fault)
		d, err := Open(ctx, b.config(), c)
		if h.Hits() == 0 || (err != nil) != (do == fail) {
			t.Fatalf("%d hits, err %v", h.Hits(), err)
		}
		if err != nil {
			return
		}
		defer d.Close()
		c.d = d
	} else {
		c.d = b.open(b.config(), c)
	}
	step := func() {
		if req == reqOffsetCommit {
			c.skip()
		} else {
			c.take(ctx, "a")
		}
	}
	step()
	want(t, c.d.Commit(ctx), Committed)
	h := b.k.Fault(fault)
	step()
	out := c.d.Commit(ctx)
	if req == reqInitProducerID {
		h.Remove()
	} else if h.Hits() == 0 {
		t.Fatal("the fault was not met")
	}
	kind := kinds[do]
	if req == reqInitProducerID {
		kind = Committed
	}
	// The client retries some codes itself, so the driver never gets them.
	hidden := out.Kind == Committed && (code.Retriable || code == kerr.ConcurrentTransactions)
	if out.Kind != kind && !hidden {
		t.Fatalf("outcome %v (%v), want %v", out.Kind, out.Err, kind)
	}
	if req == reqEndCommit && code == kerr.InvalidProducerEpoch {
		code = kerr.ProducerFenced // the client reports both codes as this one
	}
	if out.Kind != Committed && !errors.Is(out.Err, code) {
		t.Fatalf("err %v", out.Err)
	}
	if out.Kind == Fatal {
		c.d.Close()
		c.d = b.open(b.config(), c)
	}
	c.d.Resume()
	for c.next < 3 {
		step()
		want(t, c.d.Commit(ctx), Committed)
	}
	if o := b.offset(0); o.Offset != 3 {
		t.Fatalf("offset %d", o.Offset)
	}
	if req != reqOffsetCommit {
		wantValues(t, b.committed("out", 0), "a=1", "a=2", "a=3")
		if log := values(b.committed("log", 0)); log[len(log)-1] != "a=3" {
			t.Fatalf("log %v", log)
		}
	}
	c.d.Close()
}

// User code takes longer than the transaction timeout. No other process uses the transactional id.
func TestTransactionTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBenchOn(t, new(kfake.VirtualNetwork))
		c := newCounter(0)
		c.d = b.open(b.config(), c)
		ctx := t.Context()
		for range 4 { // more than fenceLimit
			c.take(ctx, "a")
			if err := c.d.Client().Flush(ctx); err != nil {
				t.Fatal(err)
			}
			if s := time.Since(c.d.OpenSince()); s > time.Second {
				t.Fatalf("open since %v", s)
			}
			<-time.After(40 * time.Second)
			out := c.d.Commit(ctx)
			want(t, out, Aborted)
			if !out.TimedOut || !out.Reopened {
				t.Fatalf("outcome %+v", out)
			}
		}
		c.take(ctx, "a")
		want(t, c.d.Commit(ctx), Committed)
		wantValues(t, b.committed("out", 0), "a=1")
		if !c.d.OpenSince().IsZero() {
			t.Fatal("still open")
		}
		c.d.Close()
	})
}

// Without a Fence function, the transaction of a dead owner ends by its timeout.
func TestStableOffsetsWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBenchOn(t, new(kfake.VirtualNetwork))
		c := newCounter(0)
		c.d = b.open(b.config(), c)
		ctx := t.Context()
		c.take(ctx, "a")
		want(t, c.d.Commit(ctx), Committed)
		c.take(ctx, "a")
		b.cut.arm(kmsg.EndTxn, false, nil)
		done := make(chan Outcome, 1)
		cctx, cancel := context.WithCancel(ctx)
		go func() { done <- c.d.Commit(cctx) }()
		<-time.After(time.Second)
		began := time.Now()
		reports := 0
		opts := StableOptions{TopicID: b.topicID, Report: func(error) { reports++ }}
		got, err := StableOffsets(ctx, b.admin, testGroup, []TopicPartition{{"in", 0}}, opts)
		if err != nil || got[TopicPartition{"in", 0}].Offset != 1 {
			t.Fatalf("%v %v", got, err)
		}
		if took := time.Since(began); took < 5*time.Second || reports < 100 {
			t.Fatalf("took %v, %d reports", took, reports)
		}
		cancel()
		want(t, <-done, Abandoned)
		b.cut.up()
		// For a topic that was deleted and created again, the result is an error after GoneAfter.
		unknown := func(string) [16]byte { return [16]byte{1} }
		began = time.Now()
		opts = StableOptions{TopicID: unknown, GoneAfter: time.Minute}
		_, err = StableOffsets(ctx, b.admin, testGroup, []TopicPartition{{"in", 0}}, opts)
		if !errors.Is(err, kerr.UnknownTopicID) || time.Since(began) < time.Minute {
			t.Fatalf("after %v: %v", time.Since(began), err)
		}
	})
}
