package fetcher

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/cluster/retry"
)

// The client sends its next fetch only when the last one has been polled completely. So the fetcher
// polls ahead of the readers, which then have work while the fetch is in flight.
//
// When they have enough, it stops polling. To pause a partition would discard what the client has
// fetched of it. That is left for when other inputs need the polls.

const (
	// PollRecords is the most records that one poll returns.
	PollRecords = 5000

	readAheadBytes = 8 << 20 // of all queues that are being processed
	mostPolls      = 20      // in one call of PollAhead
	// pollEvery is how long an empty input waits for a poll while others have enough records. It is
	// just below the default commit interval, so that each interval has a poll.
	pollEvery = 90 * time.Millisecond
)

// noWait makes a poll return at once.
var noWait context.Context

// lastPoll is when the client was last polled, and how many records were processed since.
type lastPoll struct {
	at      time.Time
	records int
}

// Poll sleeps for some time, and then waits for records until ctx ends. It reports whether the
// client may have more.
func (f *Fetcher) Poll(ctx context.Context, sleep time.Duration) (hasMore bool) {
	f.config.BeforePoll()
	if sleep > 0 && !retry.Sleep(ctx, sleep) {
		ctx = noWait // with a context that has ended, the client would keep its records
	}
	fetches := f.config.Client().PollRecords(ctx, PollRecords)
	f.config.AfterPoll()
	f.take(fetches)
	return fetches.NumRecords() == PollRecords
}

// take hands the result of a poll to the worker.
func (f *Fetcher) take(fetches kgo.Fetches) {
	f.lastPoll = lastPoll{at: time.Now()}
	f.config.Take(fetches)
	f.fitFetches()
}

// PollAhead polls without waiting, as far as the queues need records. It polls at least once if
// isAwaited is set, and at least once in each commit interval if an input has no records.
func (f *Fetcher) PollAhead(commitEvery time.Duration, isAwaited bool) {
	isOverdue := time.Since(f.lastPoll.at) >= min(pollEvery, commitEvery) && f.hasStarvedInput()
	if !isOverdue && !isAwaited && !f.HasRoom() {
		return
	}
	// Beside a slow reader, live records would wait for many rounds behind the rest of its fetch.
	takesAll := isOverdue && f.lastPoll.records < PollRecords/2
	for range mostPolls {
		hasMore := f.Poll(noWait, 0)
		if !hasMore {
			return
		}
		if !takesAll && !f.HasRoom() {
			return
		}
	}
}

// hasStarvedInput reports whether an input could use new records at once.
func (f *Fetcher) hasStarvedInput() bool {
	now := f.config.Uptime()
	isStarved := func(q *queue) bool {
		needsRecords := q.reader.Inputs().Buffered(q.Index) == 0 || q.mustFetch(now)
		return needsRecords && !q.IsAnchor
	}
	return slices.ContainsFunc(f.readers, func(r *reader) bool { return slices.ContainsFunc(r.queues, isStarved) })
}

// HasRoom reports whether it is worth polling further ahead. Readers that wait do not count: they
// may wait for the very next poll.
func (f *Fetcher) HasRoom() bool {
	now, ahead := f.config.Uptime(), 0
	for _, r := range f.readers {
		q := r.scarcest(now)
		if q == nil {
			continue
		}
		isNearPause := r.Inputs().TouchesSorted() && q.bytes() > f.share/2
		if isNearPause || f.paused[q] {
			return false
		}
		ahead += q.bytes()
	}
	return ahead <= min(readAheadBytes, int(f.config.QueueMemory/2))
}

// scarcest returns the shortest queue among those with unfetched records. It returns nil if there
// is none, or if the reader waits.
func (r *reader) scarcest(now int64) (shortest *queue) {
	for _, q := range r.queues {
		if !q.hasUnfetched() {
			continue
		}
		if shortest == nil || q.bytes() < shortest.bytes() {
			shortest = q
		}
	}
	if shortest == nil || r.WaitsFor(now).Until > now {
		return nil
	}
	return shortest
}
