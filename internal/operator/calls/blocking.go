package calls

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/serde"
)

// A task cannot commit in the middle of a record, so a blocking call must not outlast its
// transaction. One that would is kept: it goes on, while its record is aborted as after an outage.
// The task takes the record again when the call has ended, and then finds the results of this call
// and of the record's earlier ones. So each abort gets at least one call further.
//
// That needs a record that makes the same calls again. If it does not, the call goes on like one of
// Start, and its record gives up its order.

const (
	// mostMisses is how many kept calls in a row may go unclaimed before one gives up its order.
	mostMisses = 2
	// keptFor is how long results wait to be claimed.
	keptFor = 10 * time.Minute
)

var errKept = errors.New("a call takes too long to block, so its record is processed again when it has ended")

// Origin is the input and the offset of a record.
type Origin struct {
	Input  int
	Offset int64
}

// Name is equal for a call and its repetition after an abort.
type Name struct {
	Origin
	Key, Value string
}

// replay has the blocking calls that an abort must not repeat.
type replay struct {
	used    []*Call          // by the present record
	spare   map[Name][]*Call // by aborted records
	kept    *Call            // the last one that was kept
	misses  int              // calls that were kept since one was claimed
	spareAt time.Time        // when spare last got a result
}

// Await makes a call, and reports whether it has ended within limit. An outage ends it too, and so
// does the end of the pool's context, which counts as one: the caller must not stand still for that
// long. A call that is kept ends with an outage as well. Else it goes on like one of Start.
func (p *Pool) Await(c *Call, limit time.Duration) (hasEnded bool) {
	if len(p.used) > 0 && p.used[0].Name.Origin != c.Name.Origin {
		p.used = nil
	}
	var own *Call
	switch spare := p.spare[c.Name]; {
	case p.IsBusy():
	case len(spare) > 0:
		if own, p.spare[c.Name] = spare[0], spare[1:]; len(spare) == 1 {
			delete(p.spare, c.Name)
		}
		if c.WasKept = own.WasKept; own == p.kept {
			p.kept, p.misses = nil, 0
		}
	case p.misses >= mostMisses:
		return p.await(c, limit, func() {
			c.awaited, p.replay, p.overtaken, p.overtakenAt = nil, replay{}, p.overtaken+1, time.Now()
		})
	default:
		own = &Call{Do: c.Do, Name: c.Name, ctx: p.parent}
		if !p.await(own, limit, func() { own.WasKept = true }) {
			p.kept, p.misses = own, p.misses+1
			p.used, own = append(p.used, own), nil
		}
	}
	if own == nil {
		c.Err = &serde.Outage{Err: errKept}
		return true
	}
	if c.Result, c.Err = own.Result, own.Err; !own.isOutage {
		p.used = append(p.used, own)
	}
	return true
}

// await starts a call. If that has not ended within limit, it calls leave with the lock held.
func (p *Pool) await(c *Call, limit time.Duration, leave func()) (hasEnded bool) {
	awaited, timer := make(chan struct{}), time.NewTimer(limit)
	defer timer.Stop()
	c.awaited = awaited
	p.Start(c)
	select {
	case <-awaited:
	case <-c.ctx.Done():
	case <-timer.C:
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case c.awaited == nil:
	case c.ctx.Err() != nil:
		c.Err, c.isOutage = &serde.Outage{Err: context.Cause(c.ctx)}, true
	default:
		leave()
		return false
	}
	return true
}

// IsBusy reports whether a kept call is under way. The task must take no record until it has ended.
func (p *Pool) IsBusy() bool {
	if p.kept == nil {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.kept.awaited != nil
}

// Commit says that the records of all awaited calls are about to be committed.
func (p *Pool) Commit() {
	if p.used = nil; !p.IsBusy() && time.Since(p.spareAt) >= keptFor {
		p.replay = replay{}
	}
}

// abort makes the calls of the present record spare, before those that it has not come to.
func (r *replay) abort() {
	if r.spare == nil {
		r.spare = make(map[Name][]*Call)
	}
	for _, c := range slices.Backward(r.used) {
		r.spare[c.Name], r.spareAt = slices.Insert(r.spare[c.Name], 0, c), time.Now()
	}
	r.used = nil
}
