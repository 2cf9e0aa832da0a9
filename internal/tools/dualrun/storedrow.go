package dualrun

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json/jsontext"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/tools/diff"
)

// storedRow is a changelog record in diff.Logs. With the side in it, no two rows have equal bytes,
// so the judge sees every row.
type storedRow struct {
	side       int
	partition  int32
	at         int64
	key, value []byte
}

func (r storedRow) encode() []byte {
	b := binary.BigEndian.AppendUint32([]byte{byte(r.side)}, uint32(r.partition))
	b = binary.BigEndian.AppendUint64(b, uint64(r.at))
	b = append(binary.BigEndian.AppendUint32(b, uint32(len(r.key))), r.key...)
	if r.value == nil {
		return b
	}
	return append(append(b, 1), r.value...)
}

func decodeStoredRow(b []byte) storedRow {
	r := storedRow{side: int(b[0]), partition: int32(binary.BigEndian.Uint32(b[1:])),
		at: int64(binary.BigEndian.Uint64(b[5:]))}
	n, rest := int(binary.BigEndian.Uint32(b[13:])), b[17:]
	r.key = rest[:n]
	if len(rest) > n {
		r.value = rest[n+1:]
	}
	return r
}

// rowJudge compares the rows of a store, in the order of their ids. Expired rows count as absent:
// each changelog loses them at another time, and a savepoint may leave them out.
type rowJudge struct {
	sides     [2]*text.Store
	tolerance float64
	horizons  [2]map[int32]int64 // by partition: what is older has expired
	lives     [2]int64           // for how many ms each version keeps a row

	key []byte // whose versions are being compared
	// hasOldest is set after the version that holds at the horizon. Older ones have expired.
	hasOldest [2]bool
}

func newRowJudge(sides [2]*text.Store, offsets [2]cluster.GroupOffsets, tolerance float64) *rowJudge {
	j := &rowJudge{sides: sides, tolerance: tolerance, horizons: [2]map[int32]int64{{}, {}}}
	for side, s := range sides {
		for _, o := range offsets[side] {
			part := o.Meta.Part(meta.NameHash(s.Decl.Full()))
			if part == nil {
				continue
			}
			// The old build may keep rows for longer than this one declares.
			if life := cmp.Or(part.Retention, s.Decl.Life()); life > 0 {
				j.lives[side] = life
				j.horizons[side][o.Partition] = max(j.horizons[side][o.Partition], o.Meta.StoreTime(s.Decl)-life)
			}
		}
	}
	return j
}

// take reports whether queries still see a row.
func (j *rowJudge) take(id []byte, r storedRow) (isLive bool) {
	s, horizon := j.sides[r.side], j.horizons[r.side][r.partition]
	switch form := s.Decl.Layout.Form; {
	case horizon == 0:
		return true
	case form == state.ByVersion:
		if key := id[:len(id)-8]; !bytes.Equal(key, j.key) {
			j.key, j.hasOldest = append(j.key[:0], key...), [2]bool{}
		}
		if r.at > horizon {
			return true
		}
		isLive = !j.hasOldest[r.side] && r.value != nil
		j.hasOldest[r.side] = true
		return isLive
	case s.IsWindowed():
		_, start, end, err := s.Decl.Split(r.key)
		return err != nil || form.ExpiresBy(start, end) > horizon
	}
	return r.at < 0 || r.at > horizon
}

func (j *rowJudge) judge(id, want, got []byte) (diff.Verdict, error) {
	var values [2][]byte
	var isLive [2]bool
	for side, b := range [...][]byte{want, got} {
		if b != nil {
			r := decodeStoredRow(b)
			values[side] = r.value
			isLive[side] = j.take(id, r)
		}
	}
	isSameKind := want != nil && got != nil && (values[0] == nil) == (values[1] == nil)
	// With equal retentions, one clock is only ahead of the other for the moment.
	expiresEarlier := isLive[0] != isLive[1] && j.lives[0] != j.lives[1]
	switch {
	case !isLive[0] && !isLive[1]:
		return diff.Ignored, nil
	case !isSameKind, expiresEarlier:
		return diff.Different, nil
	case bytes.Equal(values[0], values[1]), diff.EqualJSON(j.json(0, values[0]), j.json(1, values[1]), j.tolerance):
		return diff.Equal, nil
	}
	return diff.Different, nil
}

func (j *rowJudge) json(side int, value []byte) jsontext.Value {
	return jsonOf(j.sides[side].Value, value)
}

func (j *rowJudge) show(_, want, got []byte) (row diff.Row) {
	var values [2]jsontext.Value
	for side, b := range [...][]byte{want, got} {
		if b == nil {
			continue
		}
		r := decodeStoredRow(bytes.Clone(b))
		name, _ := j.sides[side].Row(r.key, nil, r.at)
		if j.sides[side].Decl.Layout.Form == state.ByVersion {
			name.Start = name.Time
		}
		row = diff.Row{Partition: &r.partition, Key: name.Key, Element: name.Element, Start: name.Start, End: name.End}
		values[side] = j.json(side, r.value)
	}
	row.Want, row.Got = values[0], values[1]
	if bytes.Equal(row.Want, row.Got) {
		row.Note = "it has expired in one version"
	} else if row.Element != nil { // the table of differences has no column for it
		row.Note = "element " + string(row.Element)
	}
	return row
}
