package watermark

import "time"

// Stalled is how long the event time of a partition may stand still while its task keeps up with
// the partition. After that, nobody waits for the partition any longer: its records are old or have
// wrong event times.
const Stalled = 10 * time.Second

// Idle remembers since when partitions have had no new records, from one call of Look to the next.
// The zero value is ready to use.
type Idle struct{ seen map[TopicPartition]*progress }

// TopicPartition is a partition of a topic.
type TopicPartition struct {
	Topic     string
	Partition int32
}

type progress struct {
	time, untrusted, end int64
	// grownAt is when new records were last seen.
	grownAt time.Time
	// changedAt is when time last changed, or when the partition was last at its end without new
	// records, if that is later.
	changedAt time.Time
	// movedAt is changedAt, or when the task was last behind, if that is later.
	movedAt time.Time
	// readSince is since when all records have been processed; zero if there are more.
	readSince time.Time
	// heldBack is Partition.HeldBack.
	heldBack bool
}

// Resume forgets for how long event times have stood still, because the application was paused.
func (s *Idle) Resume(now time.Time) {
	for _, p := range s.seen {
		p.changedAt, p.movedAt = now, now
	}
}

// quiet is how long a partition must be at its end without new records to count as paused. If
// MaxIdle is longer, MaxIdle counts.
const quiet = Stalled / 2

// Look sets Still and Read in p, which describes a partition according to its committed offset.
// next is this offset, end is the offset at which the partition ends, and p.Read says whether next
// has reached end.
//
// Look sets Read only after the partition has been at its end for maxIdle. It also sets Read if the
// task keeps up with the partition but the event time has not moved for a long time: see Stalled.
//
// The time in which a slow source holds the task back is not part of maxIdle. Other sources may
// wait for the slow one meanwhile, although they have records for the task.
func (s *Idle) Look(at TopicPartition, p Partition, next, end int64, maxIdle time.Duration, now time.Time) Partition {
	previous := s.seen[at]
	if previous == nil {
		if s.seen == nil {
			s.seen = make(map[TopicPartition]*progress)
		}
		previous = &progress{time: p.Time, untrusted: p.Untrusted, end: end, grownAt: now, changedAt: now, movedAt: now}
		s.seen[at] = previous
	}
	keepsUp := next >= previous.end // all records known at the last call were processed
	// A pause does not count as time that stands still, because the first record after the pause
	// needs time to be processed. It does not matter whether Look was called during the pause.
	hasMoved := p.Time != previous.time || p.Untrusted != previous.untrusted
	if hasMoved || !previous.readSince.IsZero() && now.Sub(previous.grownAt) >= max(quiet, maxIdle) {
		previous.time, previous.untrusted, previous.changedAt = p.Time, p.Untrusted, now
	}
	if previous.changedAt == now || !keepsUp {
		previous.movedAt = now
	}
	hasGrown := end != previous.end
	if hasGrown {
		previous.grownAt = now
	}
	previous.end, p.Still = end, now.Sub(previous.changedAt)
	switch {
	case !p.Read:
		previous.readSince = time.Time{}
	case previous.readSince.IsZero() || previous.heldBack || hasGrown: // records may come and go between two looks
		previous.readSince = now
		p.Read = maxIdle <= 0
	default:
		p.Read = now.Sub(previous.readSince) >= maxIdle
	}
	p.Read = p.Read || keepsUp && now.Sub(previous.movedAt) >= max(Stalled, 2*maxIdle)
	previous.heldBack = p.HeldBack
	return p
}
