package worker

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/order"
)

// If the clock of a machine is slow, all records seem to be of the future. So before a task takes a
// date for wrong, the instance asks a broker for the time. If its own clock is behind, and the date
// is not ahead of the broker's, it goes by the broker's from then on. Without such a date, the
// broker's clock may be the wrong one.

// checkClockEvery is the least time between two questions.
const checkClockEvery = time.Minute

// slowClock knows how far the clock of the instance is behind a broker's. The zero value has not
// asked.
type slowClock struct {
	reading atomic.Pointer[clockReading]
	asking  atomic.Pointer[clockQuestion] // the last one
	isSlow  atomic.Bool                   // a date has agreed with a reading
}

// clockReading is a time of the broker's clock. It goes on by the monotonic clock, so it stays
// right when the instance's own is set.
type clockReading struct {
	broker int64 // ms
	readAt time.Time
}

type clockQuestion struct {
	askedAt time.Time
	done    chan struct{} // virtual time would stop at a mutex
}

// lag returns by how many ms a time of the instance's clock is too early, or 0 if that does not
// matter. c may be nil.
func (c *slowClock) lag(now time.Time) int64 {
	if c == nil || !c.isSlow.Load() {
		return 0
	}
	return c.brokerLead(now)
}

// brokerLead is lag, whether or not a date has agreed.
func (c *slowClock) brokerLead(now time.Time) int64 {
	r := c.reading.Load()
	if r == nil {
		return 0
	}
	if lag := r.broker + now.Sub(r.readAt).Milliseconds() - now.UnixMilli(); lag > order.Tolerance {
		return lag
	}
	return 0
}

// now returns the wall clock in ms, with the lag.
func (c *slowClock) now() int64 {
	now := time.Now()
	return now.UnixMilli() + c.lag(now)
}

// check calls ask for the broker's time, unless it has done so lately. It returns when the answer
// is there, also if another worker has asked.
func (c *slowClock) check(ask func() (ms int64, ok bool)) {
	last := c.asking.Load()
	if last == nil || time.Since(last.askedAt) >= checkClockEvery {
		next := &clockQuestion{askedAt: time.Now(), done: make(chan struct{})}
		if c.asking.CompareAndSwap(last, next) {
			if at, ok := ask(); ok {
				c.reading.Store(&clockReading{broker: at, readAt: time.Now()})
			}
			close(next.done)
		}
	}
	<-c.asking.Load().done
}

// confirm takes a date that is ahead of the instance's clock. It returns the lag if that is the
// first date which the broker's clock explains, and otherwise 0.
func (c *slowClock) confirm(at int64, maxAhead time.Duration) (lag int64) {
	now := time.Now()
	lag = c.brokerLead(now)
	isExplained := lag > 0 && at <= now.UnixMilli()+lag+max(maxAhead.Milliseconds(), order.Tolerance)
	if !isExplained || c.isSlow.Swap(true) {
		return 0
	}
	return lag
}

// checkWall is engine.Env.CheckWall.
func (w *Worker) checkWall(at int64) {
	w.askBrokerTime()
	lag := w.env.slowClock.confirm(at, w.env.MaxAhead)
	if lag > 0 {
		w.env.Log.Warn("this machine's clock is slow, so kolk goes by a broker's; synchronize them",
			"by", time.Duration(lag)*time.Millisecond)
	}
	w.clock.read()
}

func (w *Worker) askBrokerTime() {
	env := w.env
	env.slowClock.check(func() (int64, bool) {
		ctx, cancel := context.WithTimeout(env.Context, env.TransactionTimeout/4) // the worker's may be open
		defer cancel()
		at, err := env.Cluster.BrokerTime(ctx, env.Application+"-"+env.Dir.Process()+"-clock")
		if err != nil {
			env.Log.Info("records are dated ahead, and no broker says whether this machine's clock is slow", "error", err)
		}
		return at, err == nil
	})
}

// followSlowClock asks again while the instance goes by a broker's clock, because the monotonic
// clock drifts.
func (w *Worker) followSlowClock() {
	if w.clock.slow.lag(time.Now()) > 0 {
		w.askBrokerTime()
		w.clock.read()
	}
}
