package pause

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/control"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/notice"
)

const (
	discoverEvery = 2 * time.Second  // between two looks for a topic that does not exist
	checkEvery    = 10 * time.Second // between two checks that the agent follows one that does
	tellAfter     = 2 * time.Second  // how long the coordinator waits before it says for what
)

// Host is the instance, as its agent uses it.
type Host struct {
	IsDual     bool   // see the function
	ConfinedTo string // see the function
	// Changed is called when there is another order.
	Changed func()
	// Backfilled is called with the stamps of backfills whose pauses have ended.
	Backfilled func(stamps []int64)
	// Leads reports whether the instance has the first task.
	Leads func() bool
	// Survey returns a survey that was asked for after the call.
	Survey func(context.Context) (*progress.Survey, error)
}

// Agent follows the pauses for an instance. A nil Agent has none.
type Agent struct {
	c     *cluster.Cluster
	host  Host
	log   *control.Log
	order atomic.Pointer[Order]
	ends  atomic.Pointer[cluster.Ends]
	wake  chan struct{}

	mu     sync.Mutex
	leases map[string]renewal // by id of the request
	acks   map[string]any     // that are not written yet
	since  time.Time          // when the order changed, or the coordinator last said what it waits for
}

// renewal is when this process saw a record. So leases need no clocks that agree.
type renewal struct {
	offset int64
	at     time.Time
}

var noOrder = new(Order)

// NewAgent returns an agent that has sent no request yet.
func NewAgent(c *cluster.Cluster, host Host) *Agent {
	a := &Agent{c: c, host: host, log: newLog(c),
		wake: make(chan struct{}, 1), acks: make(map[string]any)}
	a.order.Store(orderOf(roleOf(nil, host.IsDual), nil))
	return a
}

// Order returns the same pointer until the order changes.
func (a *Agent) Order() *Order {
	if a == nil {
		return noOrder
	}
	return a.order.Load()
}

// End returns where an input has ended lately during a pause, in which it is not fetched; or 0.
func (a *Agent) End(topic string, partition int32) int64 {
	if ends := a.ends.Load(); ends != nil {
		return (*ends)[topic][partition]
	}
	return 0
}

// Await returns when Order has all pauses that were written before the call. A task calls it when
// it opens, because its former owner may have acknowledged a pause.
func (a *Agent) Await(ctx context.Context) error {
	for began := time.Now(); a != nil && !a.sync(ctx, began); {
		if !retry.Sleep(ctx, 200*time.Millisecond) {
			return ctx.Err()
		}
	}
	return nil
}

// sync reports whether tasks may open. It sets a notice if it has failed for long since began.
func (a *Agent) sync(ctx context.Context, began time.Time) (ok bool) {
	if usesControlTopic(a.c.Graph, a.c.Application) {
		return true
	}
	n := notice.Notice{Kind: notice.Pause, Subject: "topic " + control.Topic(a.c.Application)}
	err := a.log.Sync(ctx)
	a.refresh()
	switch {
	case err == nil:
		ok = true
	case errors.Is(err, control.ErrHidden) && !a.log.Exists(): // ACLs by exact name, from before pauses
		ok, n.Problem = true, "this instance may not look for a pause, and runs as if there were none"
		n.Remedy = "grant READ and WRITE on the topic, which need not exist; no restart is needed"
	case ctx.Err() != nil || time.Since(began) < checkEvery:
		return false
	case a.c.Client.Ping(ctx) == nil: // else the brokers have a notice
		n.Problem = "this instance cannot tell whether it is paused; its tasks stay as they are, and no other opens: " +
			err.Error()
		n.Remedy = "check whether the topic has a leader, and the application READ on it; kolk keeps trying"
	}
	a.c.Notice(n)
	return ok
}

// refresh brings Order up to the log, and returns the tombstones of the leases that have expired.
func (a *Agent) refresh() (expired map[string]any) {
	a.mu.Lock()
	entries, _ := a.log.Entries()
	leases := make(map[string]renewal)
	expired = make(map[string]any)
	live := slices.DeleteFunc(parse(entries), func(p Pause) bool {
		r, known := a.leases[p.ID]
		isOver := known && p.Lease > 0 && time.Since(r.at) >= p.lease()
		if isOver {
			maps.Copy(expired, p.tombstones())
		} else if !known || r.offset != p.renewed.Offset {
			r = renewal{p.renewed.Offset, time.Now()}
		}
		leases[p.ID] = r
		return isOver
	})
	o := orderOf(roleOf(entries, a.host.IsDual), a.host.confine(live))
	before := a.Order()
	if a.leases = leases; o.Epoch != before.Epoch {
		o.Backfills = before.backfillsBy(o)
		a.order.Store(o)
		a.ends.Store(nil)
		a.since = time.Now()
	}
	a.mu.Unlock()
	if o.Stage != before.Stage {
		a.c.Log.Info("pause changed", "from", before.Stage.String(), "to", o.Stage.String())
	}
	if o.Role.Generation != before.Role.Generation {
		a.c.Log.Info("role in a dual run", "writes_real_outputs", o.Role.IsLive)
	}
	if o.Epoch != before.Epoch {
		a.host.Changed()
	}
	if len(o.Backfills) > len(before.Backfills) {
		a.host.Backfilled(o.Backfills[len(before.Backfills):])
	}
	return expired
}

// Acknowledge writes what a task has done, in the background. It may be lost: see Has.
func (a *Agent) Acknowledge(task string, ack Ack) {
	ack.Process = a.c.Process
	a.mu.Lock()
	a.acks[ackPrefix+task] = ack
	a.mu.Unlock()
	select {
	case a.wake <- struct{}{}:
	default:
	}
}

// Has reports whether the topic has an acknowledgement. A former owner may have overwritten it.
func (a *Agent) Has(task string, ack Ack) bool {
	entries, _ := a.log.Entries()
	got, ok := ackOf(entries, task)
	return ok && got.Process == a.c.Process && got.Same(ack)
}

// Same reports whether two acknowledgements say the same to the coordinator.
func (a Ack) Same(b Ack) bool {
	return a.Epoch == b.Epoch && a.IsBlocked == b.IsBlocked && a.Time == b.Time && a.Survey == b.Survey &&
		maps.Equal(a.Next, b.Next) && maps.Equal(a.Waiting, b.Waiting)
}

// Run follows the topic until ctx ends. Its jobs run apart, so no request delays an order.
func (a *Agent) Run(ctx context.Context) {
	defer a.log.Close()
	var jobs sync.WaitGroup
	defer jobs.Wait()
	jobs.Go(func() { a.each(ctx, nil, func() { a.refresh() }) })
	jobs.Go(func() { a.each(ctx, a.wake, func() { a.write(ctx) }) })
	for good, wait := time.Now(), time.Duration(0); retry.Sleep(ctx, wait); {
		if wait = discoverEvery; !a.sync(ctx, good) {
			continue
		}
		if a.log.Exists() {
			wait = checkEvery
		}
		good = time.Now().Add(wait)
		a.watch(ctx)
	}
}

// each calls f when the log changes, on wake, and every second of a pause.
func (a *Agent) each(ctx context.Context, wake <-chan struct{}, f func()) {
	for ctx.Err() == nil {
		_, changed := a.log.Entries()
		f()
		var tick <-chan time.Time
		if a.Order().Stage > None {
			tick = time.After(time.Second)
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-wake:
		case <-tick:
		}
	}
}

// write writes acknowledgements, the ends of leases, and the next stages.
func (a *Agent) write(ctx context.Context) {
	values := a.refresh()
	a.mu.Lock()
	maps.Copy(values, a.acks)
	clear(a.acks)
	a.mu.Unlock()
	err := errors.Join(a.log.Mend(ctx), a.log.Put(ctx, values))
	o := a.Order()
	switch {
	case err != nil:
	case o.hasFormerOffsets():
		err = a.replaceFormerOffsets(ctx)
	case o.WantsAcks && a.host.Leads():
		err = a.coordinate(ctx, o)
	}
	n := notice.Notice{Kind: notice.Pause, Subject: "acknowledgement of the pause"}
	if err != nil && ctx.Err() == nil && o.WantsAcks {
		n.Problem = err.Error()
		n.Remedy = "check the leaders of these topics, and the ACLs of the application; kolk keeps trying"
	}
	if err != nil || len(values) > 0 || !o.WantsAcks && a.log.Exists() {
		a.c.Notice(n)
	}
}

// watch looks for the growing lag that a pause would hide.
func (a *Agent) watch(ctx context.Context) {
	if a.Order().Stage == None {
		return
	}
	if ends, err := a.c.Ends(ctx, a.c.Resolved().Inputs()); err == nil {
		a.ends.Store(&ends)
	}
}

// usesControlTopic reports whether one of the user's topics has the name of the control topic.
func usesControlTopic(g *graph.Graph, app string) bool {
	return slices.Contains(slices.Concat(g.UserTopics()), control.Topic(app))
}
