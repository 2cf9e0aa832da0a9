package readers

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/input"
)

func isCopyHeader(h input.Header) bool { return h.Key == current.CopyHeader }

// isDuplicate reports whether a record is a replayed one, or its copy, and the other one counts.
func (t *Set) isDuplicate(i int, r *input.Record) bool {
	if len(t.sources[i].replays) > 0 {
		if _, ok := t.replacement(i, r.Offset); ok {
			return true
		}
	}
	return len(r.Headers) > 0 && t.hasReadOriginal(i, r)
}

// replacement returns the copy that this pass takes in place of the record at an offset. The
// original may well fail again: the order of the log decides that it finds no row.
func (t *Set) replacement(i int, offset int64) (_ current.Copy, ok bool) {
	r, ok := t.sources[i].replays[offset]
	return r.Copy, ok && r.TopicID == t.env.Current.TopicID(r.Topic) &&
		t.env.Carried.Readings(i).PrefersCopy(offset, r.Reading, r.At)
}

// hasReadOriginal reports whether a record is the copy of one that has failed in another pass over
// the partition. In this one, the original has counted, or has got a dead letter of its own.
func (t *Set) hasReadOriginal(i int, r *input.Record) bool {
	at := slices.IndexFunc(r.Headers, isCopyHeader)
	if at < 0 || t.env.IsReplay {
		return false
	}
	of, ok := current.ParseCopy(r.Headers[at].Value)
	topic := t.env.Topics[i]
	if !ok || of.Topic != topic || of.TopicID != t.env.Current.TopicID(topic) || of.Partition != t.env.Partition {
		return false
	}
	if taken, ok := t.replacement(i, of.Offset); ok && of == taken {
		return false
	}
	if s, ok := t.sources[i].reader.(*skipper); ok && slices.Contains(s.offsets[topic], of.Offset) {
		return false // else the record would not count at all
	}
	return t.env.Carried.Readings(i).Repeats(of.Offset, of.Reading)
}
