package readers

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/input"
)

// skipping returns a reader that drops the records of an input that Config.SkipRecords names.
func (t *Set) skipping(input int, r Reader) Reader {
	if len(t.env.SkipRecords) == 0 {
		return r
	}
	topic := t.env.Topics[input]
	offsets, stale := current.Skipped(t.env.SkipRecords, topic, t.env.Partition, t.env.Current.TopicID(topic))
	for _, name := range stale {
		t.env.Log.Warn("a skip is for a former topic of this name; remove it", "Config.SkipRecords", name)
	}
	if offsets == nil {
		return r
	}
	return &skipper{r, t, t.env.Drops.Of(t.env.Sub.Inputs[input].Node, "skipped"), offsets}
}

// skipper drops records before any user code sees them: a serde may hang or crash too.
type skipper struct {
	Reader
	set     *Set
	skipped *drops.Counter
	offsets []int64
}

func (s *skipper) Peek(r *input.Record) (at int64, err error) {
	if slices.Contains(s.offsets, r.Offset) {
		return -1, nil
	}
	return s.Reader.Peek(r)
}

func (s *skipper) Decode(r *input.Record) (at int64, ok bool) {
	if !slices.Contains(s.offsets, r.Offset) {
		return s.Reader.Decode(r)
	}
	t := s.set
	if !t.env.Current.IsRestoring() {
		t.env.Log.Warn("records skipped", "task", t.env.Sub.TaskID(t.env.Partition), "records", 1,
			"Config.SkipRecords", current.RecordName(t.env.Current.Topic(t.env.Current.Rec()), t.env.Partition, r.Offset))
	}
	s.skipped.Drop(t.env.Current.Rec())
	return 0, false
}
