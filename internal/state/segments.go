package state

import "math"

// SegmentedLive is a Live that keeps rows in segments. Its backend must be a SegmentedBackend.
type SegmentedLive interface {
	Live
	// FreezeSegments must be called right after Freeze, for the same checkpoint. It returns the
	// frozen rows that belong into segments. It also returns the segments to drop, because all
	// their entries have expired. Both results are valid until Applied.
	FreezeSegments() (rows []SegmentBatch, drop []Segment)
}

// Opener is a Live that provides the store's public interface as a separate value.
type Opener interface {
	Live
	// Opened returns the value that processors get.
	Opened() any
}

// Keep adjusts when the entries of a store expire.
type Keep struct {
	// Retention is set after the declared retention has become shorter. It is the earlier retention
	// in ms, and applies until the first commit. Before that commit, operators send what they would
	// have sent already with the shorter retention. Otherwise it is 0.
	Retention int64
	// Floor is set after the declared retention has become longer. It is the time in ms before
	// which entries had expired by then. These entries do not come back: a late record would start
	// them again without their earlier content. Otherwise it is -1.
	Floor int64
	// Clock, if set, is the stream time in ms of the operator that writes the store. Behind a
	// repartition topic it may be earlier than the store's latest entry. Entries expire by the
	// earlier of the two.
	Clock *int64
	// Committed is the value of Clock at the last commit.
	Committed int64
	// Cell is Decl.Cell. The retention of such a store counts from the start of a cell.
	Cell int64
	// Held, if set and not negative, is a time in ms from which on no entry expires: their final
	// results are still to be sent. CommittedHeld is its value at the last commit.
	Held, CommittedHeld *int64
}

// Horizon returns the earliest time whose entries have not expired. observed is the time of the
// store's latest entry, and retention is how long the store keeps entries. k may be nil.
func (k *Keep) Horizon(observed, retention int64) int64 {
	if k != nil && k.Clock != nil {
		observed = k.Limit(observed, *k.Clock)
	}
	if k != nil && k.Held != nil && *k.Held >= 0 {
		return min(*k.Held, k.first(observed, retention))
	}
	return k.first(observed, retention)
}

// CommittedHorizon returns the Horizon as of the last commit. observed is the time of the latest
// entry at that commit.
func (k *Keep) CommittedHorizon(observed, retention int64) int64 {
	if k != nil && k.Clock != nil {
		observed = k.Limit(observed, k.Committed)
	}
	if k != nil && k.CommittedHeld != nil && *k.CommittedHeld >= 0 {
		return min(*k.CommittedHeld, k.first(observed, retention))
	}
	return k.first(observed, retention)
}

// Limit returns the time by which entries expire, given those of the latest entry and of Clock.
func (k *Keep) Limit(observed, clock int64) int64 {
	if clock < observed && clock > 0 && k.Cell > 0 {
		return clock - clock%k.Cell
	}
	return min(observed, clock)
}

func (k *Keep) first(observed, retention int64) int64 {
	floor := int64(math.MinInt64)
	if k != nil {
		retention = max(retention, k.Retention)
		if k.Floor >= 0 {
			floor = k.Floor
		}
	}
	if observed < math.MinInt64+retention {
		return floor
	}
	return max(observed-retention+1, floor)
}

// Ageing is a Live whose entries expire, or lose their history, when they are too far behind the
// largest time that was written.
type Ageing interface {
	Live
	// Observed returns the largest time that was written, in ms, including dirty entries. It is
	// negative before the first write. It may read the backend.
	Observed() int64
}

// Times say how far an Ageing store has come, in ms of event time.
type Times struct {
	// Latest is the largest time that was written. For a window that is the start.
	Latest int64
	// Expiry is the time by which entries expire. While a watermark holds the task back, it is
	// earlier than Latest. It is -1 as long as the task knows no watermark.
	Expiry int64
	// Stream is the stream time of the operator that writes the store. Of a store without such an
	// operator it is Expiry. As long as the task knows no watermark, it is the largest time that has
	// come.
	Stream int64
	// IsDated is set if no changelog record is older than its entry. A processor may write entries of
	// any time, and the last record of a session may be late.
	IsDated bool
}
