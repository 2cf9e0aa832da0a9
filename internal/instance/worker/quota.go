package worker

import (
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A broker enforces a quota by muting a connection after a response, often for several seconds. A
// transaction that waits for a few such pauses times out. So a throttled worker commits what it
// has, and waits between two transactions.
//
// A quota shows only after a burst, so the first large commit of state can still time out.

const (
	// quotaLasts is how long after the last throttle a worker expects the next. Brokers measure a rate
	// over eleven seconds, so throttles alternate with bursts.
	quotaLasts = time.Minute
	// harmlessPause is too short to endanger a transaction. A quota on requests causes many such
	// pauses, and smaller transactions would only cause more.
	harmlessPause = 100 * time.Millisecond
)

// quota is what the brokers have told a worker's client about their quotas. Any goroutine may use
// it.
type quota struct {
	log   *slog.Logger
	start time.Time // the times below count from here

	lastRequest atomic.Int32 // the kmsg.Key of the last response
	mutedUntil  atomic.Int64 // for Produce; 0 if it was never throttled
	quietUntil  atomic.Int64 // no warning before
}

func newQuota(log *slog.Logger) *quota { return &quota{log: log, start: time.Now()} }

// OnBrokerE2E implements kgo.HookBrokerE2E.
func (q *quota) OnBrokerE2E(_ kgo.BrokerMetadata, key int16, _ kgo.BrokerE2E) {
	q.lastRequest.Store(int32(key))
}

// OnBrokerThrottle implements kgo.HookBrokerThrottle. The client does not say which request was
// throttled, but it has just reported the response. If that of another connection comes in between,
// one pause is missed, or waited for in vain.
func (q *quota) OnBrokerThrottle(broker kgo.BrokerMetadata, pause time.Duration, _ bool) {
	now, request := time.Since(q.start), kmsg.Key(q.lastRequest.Load())
	if request == kmsg.Produce && pause > harmlessPause {
		q.mutedUntil.Store(max(q.mutedUntil.Load(), int64(now+pause)))
	}
	if now < time.Duration(q.quietUntil.Load()) {
		return
	}
	q.quietUntil.Store(int64(now + quotaLasts))
	q.log.Warn("a quota of the brokers slows the worker down", "likely_quota", quotaOf(request),
		"broker", broker.NodeID, "pause", pause)
}

// quotaOf returns the quota that usually throttles a request.
func quotaOf(request kmsg.Key) string {
	switch request {
	case kmsg.Produce:
		return "producer_byte_rate"
	case kmsg.Fetch:
		return "consumer_byte_rate"
	}
	return "request_percentage"
}

// mutedFor returns how long some broker will take no records; 0 or less if all do.
func (q *quota) mutedFor() time.Duration {
	if !q.exists() {
		return 0
	}
	return time.Duration(q.mutedUntil.Load()) - time.Since(q.start)
}

// exists reports whether the worker's records were ever throttled.
func (q *quota) exists() bool { return q.mutedUntil.Load() != 0 }

// isTight reports whether they were throttled recently.
func (q *quota) isTight() bool { return q.exists() && q.mutedFor() > -quotaLasts }

// hint begins the remedy for a commit that has failed or is overdue.
func (q *quota) hint() string {
	if !q.isTight() {
		return ""
	}
	return "the brokers throttle this worker's records: raise their quota, probably producer_byte_rate; else "
}

// untilUnmuted returns how long the worker must wait before it begins a transaction.
func (w *Worker) untilUnmuted() time.Duration {
	if !w.sink.quota.exists() || !w.driver.OpenSince().IsZero() {
		return 0
	}
	return w.sink.quota.mutedFor()
}

// fillsQuota reports whether the open transaction should end because of a quota. Changes of stores
// are sent all at once, so only an early commit keeps them small. That would delay the beginning of
// each backlog, so a worker does it only once it knows of a quota.
func (w *Worker) fillsQuota() bool {
	quota, volume := w.sink.quota, &w.sink.volume
	switch {
	case !quota.exists() || w.records == 0:
		return false
	case quota.isTight():
		return quota.mutedFor() > 0 || volume.open+w.loggedDirty() > volume.mostThrottled()
	}
	return w.dirty > leastUnsent && w.loggedDirty() > volume.mostUnsent()
}

// loggedDirty returns the part of Worker.dirty that the commit will write to changelogs.
func (w *Worker) loggedDirty() (bytes int64) {
	for _, t := range w.tasks {
		for slot, d := range t.sub.Stores {
			if t.dirty > 0 && d.Source == "" {
				bytes += t.Stores().All()[slot].Stats().Dirty
			}
		}
	}
	return bytes
}
