package readers

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/input"
)

func isCopyHeader(h input.Header) bool { return h.Key == current.CopyHeader }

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
	if s, ok := t.sources[i].reader.(*skipper); ok && slices.Contains(s.offsets[topic], of.Offset) {
		return false // else the record would not count at all
	}
	return t.env.Carried.Readings(i).Repeats(of.Offset, of.Reading)
}
