package fetcher

import (
	"cmp"
	"slices"
	"time"
)

// A broker serves a batch that exceeds the limit of its partition only at the beginning of a
// response. If many partitions have such batches, each fetch brings one, and shows no lag.
//
// A new limit does not help by itself. In a fetch session, the client names a partition again only
// when its offset has changed, so the broker keeps the old limit for a quiet one. A new session
// sends all limits again.

// largeLasts is how long after a batch that exceeded a limit the next one is expected. It is also
// the least time between two new sessions, since each costs a connection to each broker.
const largeLasts = time.Second

// session is what the brokers may remember of the limit for each partition.
type session struct {
	limit    int32 // as the client has it now
	smallest int32 // of all limits since the session was last renewed
	// largest is the last batch that was larger than smallest. It came at exceeded.
	largest   int32
	exceeded  time.Time
	renewedAt time.Time
}

// update takes the limit of the next fetches, and the largest batch that has come since the last
// call.
func (s *session) update(limit, largestBatch int32) {
	s.limit, s.smallest = limit, min(limit, cmp.Or(s.smallest, limit))
	if largestBatch > s.smallest {
		s.exceeded, s.largest = time.Now(), largestBatch
	}
}

func (s *session) holdsUpBatches() bool {
	return s.largest > s.smallest && time.Since(s.exceeded) < largeLasts
}

// isWorthRenewing reports whether the present limit would let batches pass that are held up.
func (s *session) isWorthRenewing() bool {
	return s.holdsUpBatches() && s.largest <= s.limit && time.Since(s.renewedAt) >= largeLasts
}

func (s *session) renewed() { s.smallest, s.renewedAt = s.limit, time.Now() }

// HasLargeBatches reports whether a fetch may bring only one of the batches that wait on a broker.
// Records must not be left to gather there then.
func (f *Fetcher) HasLargeBatches() bool { return f.session.holdsUpBatches() }

// renewSession makes the brokers forget limits that hold up batches.
func (f *Fetcher) renewSession() {
	if len(f.readers) == 0 || !f.session.isWorthRenewing() {
		return
	}
	// A new session discards what the client has buffered, and a backlog would be fetched twice. Its
	// partitions get the new limit anyway, because their offsets change.
	if f.config.Client().BufferedFetchRecords() > 0 || f.hasUnfetched() {
		return
	}
	f.session.renewed()
	f.EndFetch(f.readers[0].queues[0].Topic)
}

func (f *Fetcher) hasUnfetched() bool {
	return slices.ContainsFunc(f.readers, func(r *reader) bool {
		return slices.ContainsFunc(r.queues, (*queue).hasUnfetched)
	})
}
