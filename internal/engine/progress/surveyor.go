package progress

import (
	"math"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// Surveyor makes surveys. It remembers from one to the next since when partitions have had no new
// records.
type Surveyor struct {
	Plan     *Plan
	Patience Patience
	MaxAhead int64 // see engine.Env
	// HasDelays is set if records take time to arrive, as they do on real brokers: see MostAtEnd.
	HasDelays bool
	// Lag is by how many ms the clock that times the surveys is behind the wall clock of the tasks.
	Lag int64

	seen map[TopicPartition]*seen
	last time.Time // of the last survey
}

type seen struct {
	time, untrusted, end int64
	left                 int64 // offsets that were not committed
	// grownAt is when new records were last seen.
	grownAt time.Time
	// changedAt is when time last changed, or when the partition was last at its end without new
	// records, if that is later.
	changedAt time.Time
	// movedAt is changedAt, or when the task was last behind, if that is later.
	movedAt time.Time
	// readSince is since when all records have been processed; zero if there are more.
	readSince time.Time
	// idleSince is the first readSince after the last record that was not old; else zero.
	idleSince  time.Time
	advancedAt int64
}

// Resume says that the time since the last survey does not count: the application was paused, or
// the brokers were away.
func (s *Surveyor) Resume(now time.Time) {
	for _, p := range s.seen {
		if p.changedAt, p.movedAt = now, now; !p.readSince.IsZero() {
			p.readSince = p.readSince.Add(now.Sub(s.last))
		}
		if !p.idleSince.IsZero() {
			p.idleSince = p.idleSince.Add(now.Sub(s.last))
		}
	}
	s.last = now
}

// Survey returns the survey of some partitions, whose offsets were asked for at the time now. It
// keeps the slice.
func (s *Surveyor) Survey(partitions []Partition, now time.Time) *Survey {
	s.last = now
	wall := now.UnixMilli() + s.Lag
	for i := range partitions {
		p := &partitions[i]
		p.advancedAt, p.most, p.idle = -1, Never, math.MaxInt64
		if p.time, p.sent = -1, -1; p.Meta != nil {
			p.time, p.sent = p.Meta.Trusted(wall, s.MaxAhead)
			p.untrusted = p.Meta.PartitionTime - p.time
			p.advancedAt = p.Meta.Marked().Advanced.Or(-1)
		}
		if s.HasDelays && !p.Input.HasUpstream() {
			p.most = MostAtEnd(p.time, p.advancedAt, wall)
		}
		p.isRead, p.quiet = p.End == 0 || p.End > 0 && p.Next >= p.End, math.MaxInt64
		if !p.Input.IsInternal() {
			s.look(p, now)
		}
		if p.End < 0 || p.Next >= p.Limit {
			p.still = math.MaxInt64 // other sources must not wait for it
		}
	}
	return s.Plan.newSurvey(partitions, meta.LatestAllowed(wall, s.MaxAhead))
}

// look lets a source partition count as read only after it has been at its end for MaxIdle. It also
// counts as read if the task keeps up with it, but its event time is stalled.
func (s *Surveyor) look(p *Partition, now time.Time) {
	p.quiet, p.idle = -1, -1
	if p.End < 0 {
		delete(s.seen, p.TopicPartition) // while producers cannot write, it is neither idle nor stalled
		return
	}
	previous := s.seen[p.TopicPartition]
	if previous == nil {
		if s.seen == nil {
			s.seen = make(map[TopicPartition]*seen)
		}
		previous = &seen{time: p.time, untrusted: p.untrusted, end: p.End, grownAt: now, changedAt: now, movedAt: now}
		s.seen[p.TopicPartition] = previous
	}
	keepsUp := p.Next >= previous.end // all records known at the last survey were processed
	// A pause does not count as time that stands still, because the first record after the pause
	// needs time to be processed. It does not matter whether there were surveys during the pause.
	hasMoved := p.time != previous.time || p.untrusted != previous.untrusted
	wasRead := previous.left == 0 || previous.left == 1 && keepsUp // that one may be a marker
	if hasMoved || wasRead && s.Patience.IsPause(now.Sub(previous.grownAt).Milliseconds()) {
		previous.time, previous.untrusted, previous.changedAt = p.time, p.untrusted, now
	}
	if previous.changedAt == now || !keepsUp {
		previous.movedAt = now
	}
	hasGrown := p.End != previous.end
	if hasGrown {
		previous.grownAt = now
	}
	previous.left = max(0, p.End-max(p.Next, 0))
	previous.end, p.still = p.End, now.Sub(previous.changedAt)
	switch {
	case !p.isRead:
		previous.readSince = time.Time{}
	case previous.readSince.IsZero() || hasGrown: // records may come and go between two surveys
		previous.readSince, p.quiet = now, 0
	default:
		p.quiet = now.Sub(previous.readSince)
	}
	if !p.Input.HasUpstream() {
		p.isRead = p.isRead && s.Patience.IsIdle(p.quiet.Milliseconds()) ||
			keepsUp && s.Patience.IsStalled(now.Sub(previous.movedAt).Milliseconds())
	}
	p.idle = previous.noteIdle(p, hasMoved, now)
}

// noteIdle returns Partition.idle. A partition with a steady flow of old records may never be
// committed up to its end, so it is enough that it counts as read.
func (x *seen) noteIdle(p *Partition, hasMoved bool, now time.Time) time.Duration {
	if hasMoved || p.advancedAt != x.advancedAt {
		x.idleSince, x.advancedAt = time.Time{}, p.advancedAt
	}
	if p.quiet < 0 && !p.isRead {
		return -1
	}
	if x.idleSince.IsZero() {
		x.idleSince = now
	}
	return now.Sub(x.idleSince)
}
