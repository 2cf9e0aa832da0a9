package operator

import (
	"errors"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// Peek implements engine.Reader. It must give the times that Decode gives.
func (s *Source) Peek(r *engine.Record) (at int64, err error) {
	stage := "decode"
	defer func() {
		if p := recover(); p != nil {
			err = &engine.PanicError{Value: p}
		}
		if err != nil && s.skips(stage, err) {
			at, err = -1, nil
		}
	}()
	err = s.decode(r)
	if err != nil {
		return -1, err
	}
	if s.isSnapshot != nil && !s.isSnapshot(s.port.Value) {
		s.task.EndSnapshot()
	}
	at, stage = r.Time, "process"
	switch {
	case s.timeOf == nil:
	case !s.port.isNull || s.value.SetNull != nil:
		at = s.timeOf(s.port.Key, s.port.Value).UnixMilli()
	case slices.ContainsFunc(s.receivers, func(to Receiver) bool { return to.TakesNull }):
		s.task.NoteOtherClock()
	default:
		return -1, nil
	}
	if at < 0 && s.fillsTime {
		at = s.task.PartitionTime()
	}
	return at, nil
}

// skips reports whether the task goes on with the next record after an error.
func (s *Source) skips(stage string, err error) bool {
	if engine.IsOutage(err) || errors.Is(err, meta.ErrNewer) {
		return false
	}
	kind := s.task.ErrorPolicy(s.node, stage).Kind
	return kind == graph.Skip || kind == graph.DeadLetter
}
