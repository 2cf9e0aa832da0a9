package exactlyonce

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// generationPause is the time between two calls of Config.Identity while the driver waits for a
	// new generation.
	generationPause = 10 * time.Millisecond
	// memberPause is the time between two calls of Config.Identity during a flush.
	memberPause = 20 * time.Millisecond
	// flushLimit is the minimum time limit of an at-least-once flush, where no transaction times
	// out.
	flushLimit = 2 * time.Minute
	// stopGrace is how long a request that must not be cancelled may continue after the caller's
	// context has ended.
	stopGrace = 5 * time.Second
)

// requestOf has, for each action, the request that its errors belong to.
var requestOf = [...]request{
	actOpen: reqInitProducerID, actBegin: reqBegin, actAddPartitions: reqAddPartitions,
	actStage: reqStage, actFlush: reqProduce, actAddOffsets: reqAddOffsets, actTxnOffsetCommit: reqTxnOffsetCommit,
	actOffsetCommit: reqOffsetCommit, actEndCommit: reqEndCommit, actAwaitGeneration: reqTxnOffsetCommit,
	actEndAbort: reqEndAbort, actDropRecords: reqEndAbort, actReopen: reqInitProducerID,
	actFetchOffsets: reqOffsetFetch, actRollback: reqNone,
}

// perform performs one action and returns the result as an event.
func (d *Driver) perform(ctx context.Context, a action) event {
	if a.wait > 0 && !sleep(ctx, a.wait) {
		return failed(requestOf[a.kind], stopped(ctx))
	}
	var err error
	switch a.kind {
	case actOpen, actReopen:
		err = d.reopen(ctx)
	case actBegin:
		err = d.begin(ctx)
	case actAddPartitions:
		err = d.addPartitions(ctx)
	case actCheckMember:
		return d.checkMember()
	case actStage:
		return d.stage(ctx)
	case actFlush:
		return d.flush(ctx)
	case actAddOffsets:
		err = d.addOffsets(ctx)
	case actTxnOffsetCommit:
		d.amendOffsets()
		err = d.commitTxnOffsets(ctx)
		if err == nil && d.cfg.BeforeEnd != nil {
			d.cfg.BeforeEnd(ctx)
			err = ctx.Err()
		}
	case actOffsetCommit:
		d.amendOffsets()
		err = d.commitOffsets(ctx)
	case actEndCommit:
		return d.end(ctx, reqEndCommit, kgo.TryCommit)
	case actCommitted:
		d.p.Committed()
	case actAwaitGeneration:
		return d.awaitGeneration(ctx)
	case actEndAbort:
		if ev := d.dropRecords(ctx); ev.kind != evDone {
			return ev
		}
		return d.end(ctx, reqEndAbort, kgo.TryAbort)
	case actDropRecords:
		return d.dropRecords(ctx)
	case actFetchOffsets:
		find := d.isCommitted
		if d.cfg.Guarantee == AtLeastOnce {
			find = d.hasOffsets
		}
		var isCommitted bool
		if isCommitted, err = find(ctx); err == nil && !isCommitted {
			return event{kind: evNotCommitted}
		}
	case actRollback:
		d.p.Rollback()
	}
	return d.result(ctx, requestOf[a.kind], err)
}

// result turns an error into an event. If the caller's context has ended, it reports errStopped in
// place of the client's error.
func (d *Driver) result(ctx context.Context, req request, err error) event {
	switch {
	case err == nil:
		return event{kind: evDone}
	case ctx.Err() != nil:
		return failed(req, stopped(ctx))
	}
	return failed(req, err)
}

func failed(req request, err error) event { return event{kind: evFailed, request: req, err: err} }

func stopped(ctx context.Context) error { return fmt.Errorf("%w: %w", errStopped, context.Cause(ctx)) }

// sleep waits for t. It returns false if ctx ended first.
func sleep(ctx context.Context, t time.Duration) bool {
	timer := time.NewTimer(t)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-timer.C:
		return true
	}
}

func (d *Driver) begin(ctx context.Context) (err error) {
	if err = d.cl.BeginTransaction(); err != nil {
		return err
	}
	// Keep the producer id and epoch. If they are different at the commit, the client has given up
	// this transaction.
	d.producer.id, d.producer.epoch, err = d.cl.ProducerID(ctx)
	return err
}

// checkMember reports whether the worker still holds its tasks.
func (d *Driver) checkMember() event {
	id, ok := d.cfg.Identity()
	if !ok {
		return event{kind: evMemberLost}
	}
	d.identity = id
	return event{kind: evMember, identity: id}
}

func (d *Driver) stage(ctx context.Context) event {
	for round, more := 0, true; more; round++ {
		if d.unflushed != nil || d.cfg.Guarantee == AtLeastOnce && d.produced > 0 {
			// Wait for the outputs before any change is sent, and then for each round of changes.
			// Without a transaction, a crash may lose some of the records that are under way. For
			// example, a suppression emits a result and deletes it from its store. If only the
			// delete reached the cluster, the result would never be emitted.
			if ev := d.flush(ctx); ev.kind != evDone {
				return ev
			}
		}
		if err := d.deliveries.err(); err != nil {
			return d.result(ctx, reqProduce, err)
		}
		var err error
		if more, err = d.p.Stage(round, func(r *kgo.Record) { d.Produce(ctx, r) }); err != nil {
			return d.result(ctx, reqStage, fmt.Errorf("%w: %w", ErrStage, err))
		}
	}
	return event{kind: evDone}
}

// flush waits until all records are acknowledged, or until a time limit. The broker ends a
// transaction after its timeout anyway. And if the client is stuck, a new client helps more than
// waiting.
func (d *Driver) flush(ctx context.Context) event {
	if d.unflushed != nil { // records were dropped since
		return *d.unflushed
	}
	limit := d.cfg.Timeout
	if d.cfg.Guarantee == AtLeastOnce {
		limit = max(limit, flushLimit)
	}
	cancelable, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	bounded, stop := context.WithTimeoutCause(cancelable, limit, errFlushTimeout)
	defer stop()
	if d.cfg.Guarantee == AtLeastOnce {
		var watch sync.WaitGroup
		defer watch.Wait()
		defer stop()
		watch.Go(func() { d.watchMember(bounded, cancel) })
	}
	err := d.cl.Flush(bounded)
	if err == nil {
		err = d.deliveries.await(bounded, d.produced)
	}
	switch {
	case err == nil:
		err = d.deliveries.err()
	case context.Cause(bounded) == ErrRefused:
		return event{kind: evMemberLost}
	default:
		err = context.Cause(bounded)
	}
	return d.result(ctx, reqProduce, err)
}

// watchMember cancels an at-least-once flush with ErrRefused as soon as the worker has lost its
// membership. Without a transaction, brokers accept records of a worker that has lost its tasks.
// The new owner may have restored from the changelog already, so later records would make its state
// wrong.
func (d *Driver) watchMember(ctx context.Context, cancel context.CancelCauseFunc) {
	for {
		if id, ok := d.cfg.Identity(); !ok || id.Member != d.identity.Member {
			cancel(ErrRefused)
			return
		}
		if !sleep(ctx, memberPause) {
			return
		}
	}
}

// awaitGeneration waits for a new generation of the same member.
func (d *Driver) awaitGeneration(ctx context.Context) event {
	deadline := time.Now().Add(d.cfg.GenerationWait)
	for {
		id, ok := d.cfg.Identity()
		switch {
		case !ok || id.Member != d.identity.Member:
			return event{kind: evMemberLost}
		case id.Generation != d.identity.Generation:
			d.identity = id
			return event{kind: evMember, identity: id}
		case !time.Now().Before(deadline):
			return event{kind: evMemberLost}
		}
		if !sleep(ctx, generationPause) {
			return failed(reqTxnOffsetCommit, stopped(ctx))
		}
	}
}

// hasOffsets reports whether the group has the offsets of this cycle, which have no stamp
// at-least-once. Partitions that have a new owner may be further.
func (d *Driver) hasOffsets(ctx context.Context) (bool, error) {
	var parts []TopicPartition
	for _, o := range d.offsets {
		parts = append(parts, TopicPartition{o.Topic, o.Partition})
	}
	got, _, err := fetchOffsets(ctx, d.cl, d.cfg.Group, parts, d.topicID, true)
	if e, ok := errors.AsType[*PartitionError](err); ok {
		if code, ok := errors.AsType[*kerr.Error](e); ok && d.hasVanished(e.Topic, code.Code) {
			d.offsets = slices.DeleteFunc(d.offsets, func(o Offset) bool { return o.Topic == e.Topic })
			return d.hasOffsets(ctx)
		}
	}
	found := false
	for i, o := range d.offsets {
		c := got[parts[i]]
		if err != nil || c.Offset < o.Next {
			return false, err
		}
		found = found || c.Offset == o.Next && c.Metadata == o.Metadata
	}
	return found, nil
}

// dropRecords drops the buffered records. It waits for requests that are under way, but not longer
// than the transaction timeout. After that a new client is quicker.
func (d *Driver) dropRecords(ctx context.Context) event {
	bounded, cancel := context.WithTimeout(context.WithoutCancel(ctx), d.cfg.Timeout)
	defer cancel()
	defer afterGrace(ctx, cancel)()
	if err := d.cl.AbortBufferedRecords(bounded); err != nil {
		return failed(reqEndAbort, fmt.Errorf("dropping buffered records: %w", err))
	}
	return event{kind: evDone}
}

// afterGrace calls f once ctx has ended and stopGrace has passed, unless stop is called before. So
// work that ignores the end of ctx does not block a process that stops.
func afterGrace(ctx context.Context, f func()) (stop func()) {
	done := make(chan struct{})
	unhook := context.AfterFunc(ctx, func() {
		timer := time.NewTimer(stopGrace)
		defer timer.Stop()
		select {
		case <-done:
		case <-timer.C:
			f()
		}
	})
	return func() {
		unhook()
		close(done)
	}
}
