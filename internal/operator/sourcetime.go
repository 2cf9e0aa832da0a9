package operator

import (
	"errors"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// eventTime returns the event time of the decoded record, which is negative if it has none. extract
// must run callTimeOf; ok is false if that has failed.
func (s *Source) eventTime(r *engine.Record, extract func(*engine.Rec) bool) (at int64, ok bool) {
	s.at = r.Time
	switch {
	case s.timeOf == nil:
	case s.lacksValue():
		s.task.Readers().NoteOtherClock()
	default:
		ok = extract(s.task.Current().Rec())
		if !ok {
			return 0, false
		}
	}
	if s.at < 0 && s.fillsTime {
		return s.task.Readers().PartitionTime(), true
	}
	return s.at, true
}

func (s *Source) callTimeOf() { s.at = s.timeOf(s.port.Key, s.port.Value).UnixMilli() }

// lacksValue reports whether the decoded record has no value to take a time from.
func (s *Source) lacksValue() bool { return s.port.isNull && s.value.SetNull == nil }

// isUnwantedTombstone reports whether the decoded record has only a Kafka timestamp under TimedBy,
// and no receiver. That timestamp must not become the time of the partition.
func (s *Source) isUnwantedTombstone() bool {
	return s.timeOf != nil && s.lacksValue() &&
		!slices.ContainsFunc(s.receivers, func(to Receiver) bool { return to.TakesNull || to.Delete != nil })
}

// noteSnapshotEnd ends the load if the decoded record is no row of a snapshot: see LoadWhile.
func (s *Source) noteSnapshotEnd() {
	if s.isSnapshot != nil && !s.isSnapshot(s.port.Value) {
		s.task.Readers().EndSnapshot()
	}
}

// Peek implements engine.Reader.
func (s *Source) Peek(r *engine.Record) (at int64, err error) {
	stage := "decode"
	defer func() {
		if p := recover(); p != nil {
			err = &current.PanicError{Value: p}
		}
		if err != nil && s.skips(stage, err) {
			at, err = -1, nil
		}
	}()
	err = s.decode(r)
	if err != nil {
		return -1, err
	}
	s.noteSnapshotEnd()
	if s.isUnwantedTombstone() {
		return -1, nil
	}
	stage = "process"
	at, _ = s.eventTime(r, func(*engine.Rec) bool {
		s.callTimeOf()
		return true
	})
	return at, nil
}

// skips reports whether the task goes on with the next record after an error.
func (s *Source) skips(stage string, err error) bool {
	if current.IsOutage(err) || errors.Is(err, meta.ErrNewer) {
		return false
	}
	kind := s.task.Drops().Policy(s.node, stage).Kind
	return kind == graph.Skip || kind == graph.DeadLetter
}
