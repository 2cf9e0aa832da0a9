package readers

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/input"
)

// A replayed record counts once in each pass over the input, be that live or a recomputation. The
// pass in which it has failed takes the copy. A pass that has begun after the replay does the same,
// and leaves the original out. Any other pass that reads the original skips the copy.

func isCopyHeader(h input.Header) bool { return h.Key == current.CopyHeader }

// CopyOf returns the value of a record's current.CopyHeader.
func CopyOf(r *input.Record) (_ current.Copy, ok bool) {
	at := slices.IndexFunc(r.Headers, isCopyHeader)
	if at < 0 {
		return current.Copy{}, false
	}
	return current.ParseCopy(r.Headers[at].Value)
}

// isDuplicate reports whether a record of a user's topic is a replayed one, or its copy, and the
// other one counts.
func (t *Set) isDuplicate(i int, r *input.Record) bool {
	if len(t.sources[i].replays) > 0 {
		if _, ok := t.replacement(i, r.Offset); ok {
			return true
		}
	}
	return len(r.Headers) > 0 && t.hasReadOriginal(i, r)
}

// isReplacedOrigin reports whether the record that is being decoded is a replayed one in a sorting
// topic. It has waited there at a savepoint, so its source could not leave it out.
func (t *Set) isReplacedOrigin() bool {
	origin := &t.env.Current.Rec().Origin
	if origin.Topic == "" || t.env.Replays.Newest() == 0 {
		return false
	}
	_, ok := t.env.Replays.In(origin.Topic, t.env.Partition)[origin.Offset]
	return ok
}

// replacement returns the copy that this pass takes in place of the record at an offset. The
// original may well fail again: the order of the log decides that it finds no row.
func (t *Set) replacement(i int, offset int64) (_ current.Replacement, ok bool) {
	r, ok := t.sources[i].replays[offset]
	return r, ok && t.env.Carried.Readings(i).PrefersCopy(offset, r.Reading, r.At)
}

// hasReadOriginal reports whether a record is the copy of one that has failed in another pass over
// the partition. In this one, the original has counted, or has got a dead letter of its own.
func (t *Set) hasReadOriginal(i int, r *input.Record) bool {
	of, ok := CopyOf(r)
	topic := t.env.Topics[i]
	if !ok || of.Topic != topic || of.Partition != t.env.Partition || !t.env.Replays.IsOfPresentTopic(of) {
		return false
	}
	if taken, ok := t.replacement(i, of.Offset); ok && taken.CopyOffset == r.Offset {
		return false
	}
	if s, ok := t.sources[i].reader.(*skipper); ok && slices.Contains(s.offsets[topic], of.Offset) {
		return false // else the record would not count at all
	}
	return t.env.Carried.Readings(i).Repeats(of.Offset, of.Reading)
}

// placeOfCopy returns the current.Copy.Place of a record, or 0.
func placeOfCopy(r *input.Record) int64 {
	if len(r.Headers) == 0 {
		return 0
	}
	of, _ := CopyOf(r)
	return of.Place
}
