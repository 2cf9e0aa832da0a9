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
// The task goes on when the call has ended, and then finds the results of this call and of the
// earlier ones of the transaction. So each abort gets at least one call further.
//
// That needs a task that makes the same calls again. If it does not, or if too many aborts come
// before a commit, the call goes on like one of Start, and its record gives up its order.

const (
	// mostAborts is how many calls may be kept before a commit gets past one of them.
	mostAborts = 16
	// mostMisses is at which miss a call gives up its order. A miss is a slow call that comes in the
	// place of the kept one, or later, although that has not been claimed.
	mostMisses = 2
	// keptFor is how long results wait to be claimed by a task that is not busy.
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
	used           []*Call          // since the last commit or abort
	spare          map[Name][]*Call // by aborted records
	idleSince      time.Time        // the first commit since spare was needed
	kept           *Call            // the last one that was kept, until a commit gets past it
	aborts, misses int              // since a commit got past a kept call
	// Since the last abort, kept was claimed, and the task has got past it in any way.
	isClaimed, isPast bool
}

// Await makes a call, and reports whether it has ended within limit. An outage ends it too, and so
// does the end of the pool's context, which counts as one: the caller must not stand still for that
// long. If mayAbort is set, the call can be kept, and ends with an outage as well. Else it goes on
// like one of Start.
func (p *Pool) Await(c *Call, limit time.Duration, mayAbort bool) (hasEnded bool) {
	reaches := p.kept != nil && c.Name.Input == p.kept.Name.Input && c.Name.Offset >= p.kept.Name.Offset
	p.isPast = p.isPast || reaches && c.Name.Input >= 0 // timers have no order
	misses := p.misses
	if reaches && !p.isClaimed {
		misses++
	}
	var own *Call
	switch spare, isBusy := p.spare[c.Name], p.IsBusy(); {
	case len(spare) > 0 && !isBusy:
		own, p.spare[c.Name] = spare[0], spare[1:]
		if c.WasKept = own.WasKept; own == p.kept && own.isOutage { // the record waits, and then begins anew
			p.kept, p.misses, p.aborts = nil, 0, p.aborts-1
		} else if own == p.kept {
			p.isClaimed, p.isPast = true, true
		}
	case !mayAbort || p.aborts >= mostAborts || misses >= mostMisses:
		return p.await(c, limit, func() {
			c.awaited, p.isPast, p.overtaken, p.overtakenAt = nil, true, p.overtaken+1, time.Now()
		})
	case !isBusy:
		own = &Call{Do: c.Do, Name: c.Name, ctx: p.parent}
		if !p.await(own, limit, func() { own.WasKept = true }) {
			p.kept, p.misses = own, misses
			p.used, own = append(p.used, own), nil
		}
	}
	if own == nil {
		c.Err = &serde.Outage{Err: errKept}
		p.aborts++
		return true
	}
	if c.Result, c.Err = own.Result, own.Err; !own.isOutage && (!c.IsConsumed || c.Err != nil) {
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

// IsBusy reports whether a kept call is under way. The task must do nothing until it has ended.
func (p *Pool) IsBusy() bool {
	if p.kept == nil {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.kept.awaited != nil
}

// Committed is called after each commit of the worker, which may have none of the task's records.
// isBusy says that the task waits for a kept call of any pool.
func (p *Pool) Committed(isBusy bool) {
	switch {
	case isBusy:
		p.idleSince = time.Time{}
	case p.isPast || p.kept == nil && len(p.used) > 0:
		p.replay = replay{}
	case p.idleSince.IsZero():
		p.idleSince = time.Now()
	case time.Since(p.idleSince) >= keptFor:
		p.spare = nil // the counts stay, or a rare timer would abort for ever
	}
	p.used = nil
}

// abort makes the calls of the transaction spare, before those that it has not come to.
func (r *replay) abort() {
	if r.spare == nil {
		r.spare = make(map[Name][]*Call)
	}
	for _, c := range slices.Backward(r.used) {
		r.spare[c.Name], r.idleSince = slices.Insert(r.spare[c.Name], 0, c), time.Time{}
	}
	r.used, r.isClaimed, r.isPast = nil, false, false
}
