package engine

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/drops"
)

// skipping returns a reader that drops the records of an input that Env.SkipRecords names.
func (t *Context) skipping(input int, r Reader) Reader {
	if len(t.env.SkipRecords) == 0 {
		return r
	}
	topic := t.inputs[input]
	offsets, stale := current.Skipped(t.env.SkipRecords, topic, t.Partition, t.current.TopicID(topic))
	for _, name := range stale {
		t.env.Log.Warn("a skip is for a former topic of this name; remove it", "Config.SkipRecords", name)
	}
	if offsets == nil {
		return r
	}
	return &skipper{r, t, t.drops.Of(t.Sub.Inputs[input].Node, "skipped"), offsets}
}

// skipper drops records before any user code sees them: a serde may hang or crash too.
type skipper struct {
	Reader
	task    *Context
	skipped *drops.Counter
	offsets []int64
}

func (s *skipper) Peek(r *Record) (at int64, err error) {
	if slices.Contains(s.offsets, r.Offset) {
		return -1, nil
	}
	return s.Reader.Peek(r)
}

func (s *skipper) Decode(r *Record) (at int64, ok bool) {
	if !slices.Contains(s.offsets, r.Offset) {
		return s.Reader.Decode(r)
	}
	t := s.task
	if !t.current.IsRestoring() {
		t.env.Log.Warn("records skipped", "task", t.ID, "records", 1,
			"Config.SkipRecords", current.RecordName(t.current.Topic(t.current.Rec()), t.Partition, r.Offset))
	}
	s.skipped.Drop(t.current.Rec())
	return 0, false
}
