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
	in, topics := t.env.Sub.Inputs[input], []string{t.env.Topics[input]}
	// A record that has failed behind a sorting topic is named by its origin, and is copied already.
	for _, name := range t.env.SkipRecords {
		if topic, _, _, _ := current.ParseRecordName(name); in.Sorts != nil && in.Sorts.StandsFor(topic) {
			topics = append(topics, topic)
		}
	}
	skipped := make(map[string][]int64)
	for _, topic := range slices.Compact(topics) {
		offsets, stale := current.Skipped(t.env.SkipRecords, topic, t.env.Partition, t.env.Current.TopicID(topic))
		for _, name := range stale {
			t.env.Log.Warn("a skip is for a former topic of this name; remove it", "Config.SkipRecords", name)
		}
		if offsets != nil {
			skipped[topic] = offsets
		}
	}
	if len(skipped) == 0 {
		return r
	}
	return &skipper{r, t, t.env.Drops.Of(in.Node, "skipped"), skipped}
}

// IsSkipped reports whether Config.SkipRecords names a record.
func (t *Set) IsSkipped(r *current.Rec) bool {
	if r.Input < 0 {
		return false
	}
	s, ok := t.sources[r.Input].reader.(*skipper)
	return ok && s.names(r)
}

// skipper drops records before any user code sees them: a serde may hang or crash too.
type skipper struct {
	Reader
	set     *Set
	skipped *drops.Counter
	offsets map[string][]int64 // by topic
}

func (s *skipper) names(r *current.Rec) bool {
	return slices.Contains(s.offsets[s.set.env.Topics[r.Input]], r.Offset) ||
		slices.Contains(s.offsets[r.Origin.Topic], r.Origin.Offset)
}

func (s *skipper) Peek(r *input.Record) (at int64, err error) {
	if s.names(s.set.env.Current.Rec()) {
		return -1, nil
	}
	return s.Reader.Peek(r)
}

func (s *skipper) Decode(r *input.Record) (at int64, ok bool) {
	t, rec := s.set, s.set.env.Current.Rec()
	if !s.names(rec) {
		return s.Reader.Decode(r)
	}
	if !t.env.Current.IsRestoring() {
		topic, offset := t.env.Current.Source(rec)
		t.env.Log.Warn("records skipped", "task", t.env.Sub.TaskID(t.env.Partition), "records", 1,
			"Config.SkipRecords", current.RecordName(topic, t.env.Partition, offset))
	}
	s.skipped.Drop(rec)
	return 0, false
}
