package operator

import (
	"bytes"
	"hash/maphash"
	"slices"

	"github.com/kolkstreams/kolk/internal/codec/deep"
	"github.com/kolkstreams/kolk/internal/engine"
)

// SkipUnchanged has no store. Its own copy of the rows would be empty after the deploy that adds
// it, and double the changelogs. Serdes can leave fields out, so it compares content in memory.
// After a deploy that changes an unstored function before it, a row keeps the former result until
// it changes.

// SkipUnchanged returns the engine.Receive that passes the updates of a table to next, unless their
// old and new values are equal. in is a Port for the table's keys and Changes. The delete of a row
// that does not exist is passed on: an output may still have the row.
//
// That is right if the old value is the last one that was sent. isInDoubt says that it may not be.
// For example, under at-least-once:
//
//	the store has A   the task died after                 the next owner gets
//	                  B was stored, and its output lost   B to B
//	                  B was sent, and not stored          A to A, if OnCommit merges A, B, A
//
// Skipping either update would lose a change. So in doubt, an update is skipped only if this very
// operator has also sent its value last. A rollback builds a new operator, which has sent nothing.
func SkipUnchanged(t *engine.Context, in *Port, isInDoubt bool, next any) any {
	content, send := new(deep.Content), in.To(next)
	readKey := content.Reader(in.Key)
	readOld, readNew := rowReader(content, in, "Old"), rowReader(content, in, "New")
	var sent sentValues
	return in.Receive(func(r *engine.Rec) {
		oldRow, isOldData := readOld()
		newRow, isNewData := readNew()
		isEqual := isOldData && isNewData && bytes.Equal(oldRow, newRow)
		isRepeat := len(newRow) > 0 // without doubt, a row that exists has been sent
		if isInDoubt {
			key, isKeyData := readKey()
			isRepeat = sent.replace(key, newRow)
			isRepeat = isRepeat && isKeyData
		}
		isUnchanged := isEqual && isRepeat
		erases := r.Erasure != nil && len(newRow) == 0
		// A correction or a replayed dead letter may be meant to repair what is downstream.
		if !isUnchanged || t.Stores().Edits().IsCorrecting() || erases || slices.ContainsFunc(r.Headers, isReplayHeader) {
			send(r)
		}
	})
}

func isReplayHeader(h engine.Header) bool { return h.Key == engine.ReplayHeader }

// rowReader returns a function that reads the field Old or New of the present Change. A row that
// does not exist has no bytes, and any other has some.
func rowReader(content *deep.Content, in *Port, field string) func() (row []byte, isData bool) {
	change := pointee(in.Value)
	exists := change.FieldByName("Has" + field).Addr().Interface().(*bool)
	read := content.Reader(change.FieldByName(field).Addr().Interface())
	return func() ([]byte, bool) {
		if !*exists {
			return nil, true
		}
		row, isData := read()
		if len(row) == 0 {
			row = emptyRow
		}
		return row, isData
	}
}

// emptyRow stands for a value without content, such as struct{}.
var emptyRow = []byte{0}

// sentValues has the hash of the last value of each key. When recent is full, it replaces older.
// Forgetting a key costs only an update that changes nothing.
type sentValues struct {
	recent, older map[uint64]uint64 // by the hash of the key
}

// mostSentValues is the size of each of the two maps, which then takes about 2 MB.
const mostSentValues = 100_000

var sentSeed = maphash.MakeSeed()

// replace notes the value of a key, and reports whether the key had that value before.
func (s *sentValues) replace(key, value []byte) (isRepeat bool) {
	id, hash := maphash.Bytes(sentSeed, key), maphash.Bytes(sentSeed, value)
	last, isKnown := s.recent[id]
	if !isKnown {
		last, isKnown = s.older[id]
	}
	if len(s.recent) == mostSentValues {
		s.recent, s.older = s.older, s.recent
		clear(s.recent)
	}
	if s.recent == nil {
		s.recent = make(map[uint64]uint64)
	}
	s.recent[id] = hash
	return isKnown && last == hash
}

// LacksRecords reports whether a store of the task has missed records: see carried.Past.
func LacksRecords(t *engine.Context, store string) bool {
	slot := t.Stores().Slot(store)
	return slot >= 0 && t.Carried().Past().LacksRecords(slot)
}
