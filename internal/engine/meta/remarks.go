package meta

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/kolkstreams/kolk/internal/codec/wire"
	"github.com/kolkstreams/kolk/internal/notice"
)

// Remarks are what a task tells people, in the offset of one of its inputs. No result depends on
// them. So they are the first thing that long metadata leaves out, and damaged ones are ignored.
// Release 598abfd skips them, and drops them at its next commit.
type Remarks struct {
	// Writes has the users' topics that the task writes and does not share, by NameHash.
	Writes []uint32
	// Lost has the records that the task and its former owners have lost, by reason.
	Lost map[string]Lost
	// Chosen is nil unless the task has a sink whose records choose their topics.
	Chosen *Chosen
	// Unjoined is how many records left joins with tables have sent on without a row, like Lost.
	Unjoined int64
	// Predates keeps the result of PredatesWrites once the task has committed Writes.
	Predates bool
	// IsStrict is set by a topology of topology.NewStrict, so that plan can announce a switch.
	IsStrict bool
	// Wrong says when the task last had a notice that shows wrong results, by its kind. The times are
	// of the wall clock, in ms.
	Wrong map[notice.Kind]int64
}

// PredatesWrites reports whether the tasks behind some offsets ran before they first named their
// outputs: with 0.3.0, as a dual run, or with only shared outputs or none. A start under a mistyped
// name names them at once.
func PredatesWrites(offsets []Committed) bool {
	hasRun, hasNamed := false, false
	for i := range offsets {
		m := &offsets[i].Meta
		if m.Predates {
			return true
		}
		isOfTask := len(m.Inputs) > 0 && !m.IsSetByRestore()
		hasRun = hasRun || isOfTask
		hasNamed = hasNamed || len(m.Writes) > 0
	}
	return hasRun && !hasNamed
}

// Lost is a total of dropped records. The totals restart at zero when the task's first input is
// removed, and a dual run copies them. A task with so many stores that its metadata is full has
// none.
type Lost struct {
	Records int64
	Last    int64 // when the last one was dropped, by the wall clock, in ms
}

// Redated is a key of Remarks.Lost, but no loss. It counts the records that have got another time
// in place of a wrong one, because no operator uses it.
const Redated = "redated"

// The tags of the fields.
const writesTag, lostTag, chosenTag, unjoinedTag, predatesTag, strictTag, wrongTag = 3, 5, 7, 9, 11, 17, 19

func (r Remarks) append(b []byte) []byte {
	var writes, lost, unjoined []byte
	for _, topic := range r.Writes {
		writes = binary.BigEndian.AppendUint32(writes, topic)
	}
	for _, reason := range slices.Sorted(maps.Keys(r.Lost)) {
		lost = append(binary.AppendUvarint(lost, uint64(len(reason))), reason...)
		lost = binary.AppendVarint(binary.AppendUvarint(lost, uint64(r.Lost[reason].Records)), r.Lost[reason].Last)
	}
	if r.Unjoined > 0 {
		unjoined = binary.AppendVarint(nil, r.Unjoined)
	}
	b = appendField(appendField(b, writesTag, writes), lostTag, lost)
	b = appendField(appendField(b, chosenTag, r.Chosen.encode()), unjoinedTag, unjoined)
	if r.Predates {
		b = appendField(b, predatesTag, []byte{1})
	}
	if r.IsStrict {
		b = appendField(b, strictTag, []byte{1})
	}
	var wrong []byte
	for _, kind := range slices.Sorted(maps.Keys(r.Wrong)) {
		wrong = append(binary.AppendUvarint(wrong, uint64(len(kind))), kind...)
		wrong = binary.AppendVarint(wrong, r.Wrong[kind])
	}
	return appendField(b, wrongTag, wrong)
}

func appendField(b []byte, tag byte, field []byte) []byte {
	if len(field) == 0 {
		return b
	}
	return append(binary.AppendUvarint(append(b, tag), uint64(len(field))), field...)
}

func decodeWrites(field []byte) (topics []uint32) {
	for ; len(field) >= 4; field = field[4:] {
		topics = append(topics, binary.BigEndian.Uint32(field))
	}
	return topics
}

func decodeLost(field []byte) map[string]Lost {
	d, all := wire.Reader{Rest: field}, make(map[string]Lost)
	for len(d.Rest) > 0 && !d.IsBad {
		reason := string(d.Counted())
		all[reason] = Lost{Records: int64(d.Uvarint()), Last: d.Varint()}
	}
	if d.IsBad || len(all) == 0 {
		return nil
	}
	return all
}

func decodeWrong(field []byte) map[notice.Kind]int64 {
	d, all := wire.Reader{Rest: field}, make(map[notice.Kind]int64)
	for len(d.Rest) > 0 && !d.IsBad {
		kind := notice.Kind(d.Counted())
		all[kind] = d.Varint()
	}
	if d.IsBad || len(all) == 0 {
		return nil
	}
	return all
}
