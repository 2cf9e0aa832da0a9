package meta

import (
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/kolkstreams/kolk/internal/codec/wire"
)

// MaxMeta is the length, in bytes, that the text of Encode may have. Brokers accept 4096 bytes by
// default (offset.metadata.max.bytes). Package exactlyonce appends 16 bytes with the number of the
// transaction.
const MaxMeta = 4096 - 16

// ErrMeta is returned for metadata that neither kolk nor Kafka Streams wrote.
var ErrMeta = errors.New("offset metadata of unknown origin")

// Metadata begins with the format version of Kafka Streams. The fields of kolk follow those of
// Kafka Streams, and begin with metaVersion.
const (
	streamsVersion = 2
	metaVersion    = 0x6b
)

// Encode leaves fields out, in this order, if the metadata is longer than brokers accept.
const (
	// The entries. Kafka Streams could not commit that many names either.
	withoutSent = 1 << iota
	// Part.Log. Without a local disk, nobody then notices that a changelog was deleted and created
	// again.
	withoutLogs
	// The parts with Left. Messages about such a store then lack its name, or the offset up to
	// which the store is complete.
	withoutLeft
	// Part.Since. Health then does not say from which event time on a store is complete.
	withoutSince
	// The marks that may go. The next owner then starts timers and expiry at the task's stream time.
	withoutTimes
	withoutAll = 1<<iota - 1

	// Meta.Forgot: this metadata has room, but that of an earlier offset left out the parts with
	// Left.
	forgot = 1 << 6
	// Part.Format is in its short form, which helps if there are many formats. A change of format
	// is still noticed, but not which field has changed.
	withoutFields = 1 << 7
)

// Encode returns the metadata as text. First come the fields of Kafka Streams: version, partition
// time and a map. Kafka Streams ignores the rest. The length is a multiple of four characters
// without padding, so that more base64 can follow.
func (m Meta) Encode() string {
	whole, fits := m.dropSpares(m.encodeWhole(), func(b []byte) bool {
		return base64.StdEncoding.EncodedLen(len(b))+m.roomForPositions() <= MaxMeta
	})
	if fits {
		return base64.StdEncoding.EncodeToString(pad(whole))
	}
	m.Remarks = Remarks{}
	for without := 0; ; without = without<<1 | 1 {
		text := base64.StdEncoding.EncodeToString(m.encode(without))
		if len(text) <= MaxMeta {
			return text
		}
		short := base64.StdEncoding.EncodeToString(m.encode(without | withoutFields))
		if len(short) <= MaxMeta || without == withoutAll {
			return short
		}
	}
}

// IsLong reports whether Encode may have left the remarks of decoded metadata out. It errs towards
// true, because the other fields that Encode has left out no longer add to the length.
func (m Meta) IsLong() bool { return m.Forgot || len(m.Encode()) > MaxMeta/4 }

// dropSpares takes spares out of m until its encoding fits. b is the present one.
func (m *Meta) dropSpares(b []byte, fits func([]byte) bool) (_ []byte, ok bool) {
	for _, drop := range spares {
		if fits(b) {
			return b, true
		}
		// Metadata that had a spare has left nothing else out, so it can be encoded again in full.
		hadAny := drop(m)
		if hadAny {
			b = m.encodeWhole()
		}
	}
	return b, fits(b)
}

// encodeWhole leaves nothing out but the positions. The result is not padded.
func (m *Meta) encodeWhole() []byte { return m.appendOpenWindows(m.encodeUnpadded(0)) }

func (m *Meta) encode(without int) []byte { return pad(m.encodeUnpadded(without)) }

func (m *Meta) encodeUnpadded(without int) []byte {
	parts := slices.Clone(m.Parts)
	m.toggleBookmarked(parts)
	if without&withoutLeft != 0 {
		parts = slices.DeleteFunc(parts, func(p Part) bool { return p.Left >= 0 })
	}
	// Decoded metadata may have short formats. The long form has no room for them, so a command that
	// commits it again would turn each store into a topic.
	isShort := func(p Part) bool { return p.Format != 0 && p.Format>>16 == 0 }
	if slices.ContainsFunc(parts, isShort) {
		without |= withoutFields
	}
	b := append(make([]byte, 0, 128), streamsVersion)
	b = binary.BigEndian.AppendUint64(b, uint64(m.PartitionTime))
	entries := m.appendEntries(make([]named, 0, 16), without&withoutSent == 0)
	b = binary.BigEndian.AppendUint32(b, uint32(len(entries)))
	for _, n := range entries {
		b = append(binary.BigEndian.AppendUint32(b, uint32(len(n.name))), n.name...)
		b = binary.BigEndian.AppendUint64(b, uint64(n.value))
	}
	flags := byte(without)
	if m.Forgot {
		flags |= forgot
	}
	b = append(b, metaVersion, flags)
	b = append(binary.AppendUvarint(b, uint64(len(m.TransactionalID))), m.TransactionalID...)
	b = binary.AppendUvarint(b, uint64(len(m.Inputs)))
	for _, h := range m.Inputs {
		b = binary.BigEndian.AppendUint32(b, h)
	}
	clocks := m.appendClocks(entries[:0])
	b = binary.AppendUvarint(b, uint64(len(clocks)))
	for _, n := range clocks {
		b = append(binary.AppendUvarint(b, uint64(len(n.name))), n.name...)
		b = binary.BigEndian.AppendUint64(b, uint64(n.value))
	}
	b = m.encodeParts(b, parts, without)
	if m.Marks != nil {
		b = m.Marks.append(b, m.PartitionTime, without&withoutTimes == 0)
	}
	if m.Cursor != nil {
		field := m.Cursor.Append(nil)
		b = append(binary.AppendUvarint(append(b, cursorTag), uint64(len(field))), field...)
	}
	if m.Source.ConfluentKeys.Value == KeysChanged {
		b = appendField(b, changedKeysTag, []byte{1})
	}
	return m.Remarks.append(m.Sorting.append(b))
}

// pad appends zeros until base64 needs no padding of its own.
func pad(b []byte) []byte {
	for len(b)%3 != 0 {
		b = append(b, 0)
	}
	return b
}

// encodeParts appends parts, and may change them. Parts with the same format and the same set of
// clocks are a group, and these two are written once for the group. Each clock is written as the
// difference to the one before, since most clocks are close together.
func (m *Meta) encodeParts(b []byte, parts []Part, without int) []byte {
	if without&withoutFields != 0 {
		for i := range parts {
			parts[i].Format = shortFormat(parts[i].Format)
		}
	}
	slices.SortStableFunc(parts, compareGroups)
	groups := 0
	for i := range parts {
		if i == 0 || compareGroups(parts[i-1], parts[i]) != 0 {
			groups++
		}
	}
	b = binary.AppendUvarint(b, uint64(groups))
	last, retention := m.PartitionTime, int64(0)
	for i := 0; i < len(parts); {
		n := i + 1
		for n < len(parts) && compareGroups(parts[i], parts[n]) == 0 {
			n++
		}
		clocks := parts[i].clocks()
		b = binary.BigEndian.AppendUint64(b, parts[i].Format&^math.MaxUint16|uint64(clocks))
		b = binary.AppendUvarint(b, uint64(n-i))
		for ; i < n; i++ {
			p := &parts[i]
			b = binary.BigEndian.AppendUint32(b, p.Name)
			if without&withoutLogs == 0 {
				b = binary.BigEndian.AppendUint16(b, p.Log)
			}
			if without&withoutFields != 0 {
				b = binary.BigEndian.AppendUint16(b, uint16(p.Format))
			}
			b, retention = binary.AppendVarint(b, p.Retention-retention), p.Retention
			for clock, at := range p.Clocks {
				if clocks&(1<<clock) != 0 {
					b, last = binary.AppendVarint(b, at-last), at
				}
			}
		}
	}
	b = encodeMarks(b, parts, func(p *Part) int64 { return p.Left })
	if without&withoutSince != 0 {
		return append(b, 0)
	}
	return encodeMarks(b, parts, func(p *Part) int64 { return p.Since })
}

// encodeMarks appends a number that few parts have. For all others it is -1, and nothing is
// written.
func encodeMarks(b []byte, parts []Part, mark func(*Part) int64) []byte {
	n := 0
	for i := range parts {
		if mark(&parts[i]) >= 0 {
			n++
		}
	}
	b = binary.AppendUvarint(b, uint64(n))
	for i := range parts {
		if at := mark(&parts[i]); at >= 0 {
			b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(i)), uint64(at))
		}
	}
	return b
}

// clocks returns the set of clocks that the part has, with one bit for each of ClockSuffixes.
func (p *Part) clocks() (set uint16) {
	for clock, at := range p.Clocks {
		if at != -1 {
			set |= 1 << clock
		}
	}
	return set
}

// compareGroups orders parts by their group. It returns 0 for two parts of the same group.
func compareGroups(a, b Part) int {
	return cmp.Or(cmp.Compare(a.Format>>16, b.Format>>16), cmp.Compare(a.clocks(), b.clocks()))
}

// DecodeMeta reads metadata that kolk or Kafka Streams wrote. For all other text it returns
// ErrMeta. This includes the empty text, which other tools commit. It returns ErrNewer for metadata
// that only a later release can read.
func DecodeMeta(text string) (Meta, error) {
	m, _, err := decodeUnpadded(text)
	return m, err
}

// decodeUnpadded also returns the bytes up to the end of the last field.
func decodeUnpadded(text string) (Meta, []byte, error) {
	b, err := base64.StdEncoding.DecodeString(text)
	if err != nil || len(b) < 9 || b[0] != 1 && b[0] != streamsVersion && b[0] != metaVersion {
		return Meta{}, nil, fmt.Errorf("%w: %.40q", ErrMeta, text)
	}
	d := wire.Reader{Rest: b[1:]}
	m := Meta{PartitionTime: d.Int64(), Foreign: b[0] != metaVersion}
	if !m.Foreign {
		m.decodeV1(&d)
	}
	if b[0] == streamsVersion && len(d.Rest) > 0 {
		for range uint32(d.Int32()) {
			name := string(d.Bytes(int64(d.Int32())))
			m.decodeEntry(name, d.Int64())
			if d.IsBad {
				break
			}
		}
	}
	if len(d.Rest) > 0 && !d.IsBad {
		m.Foreign = false
		version := d.Byte()
		if version > metaVersion && version <= lastMetaVersion {
			return Meta{}, nil, Newer("metadata layout", uint64(version))
		}
		d.Require(version == metaVersion)
		m.decode(&d)
		if err := m.decodeExtensions(&d); err != nil {
			return Meta{}, nil, err
		}
	}
	if d.IsBad || len(d.Rest) > 2 {
		return Meta{}, nil, fmt.Errorf("%w: damaged: %.40q", ErrMeta, text)
	}
	return m, b[:len(b)-len(d.Rest)], nil
}

// decode reads the fields that follow those of Kafka Streams.
func (m *Meta) decode(d *wire.Reader) {
	without := int(d.Byte())
	m.Forgot = without&(forgot|withoutLeft) != 0
	m.TransactionalID = string(d.Counted())
	for range d.Count() {
		m.Inputs = append(m.Inputs, uint32(d.Int32()))
	}
	for range d.Count() {
		name := string(d.Counted())
		m.decodeClock(name, d.Int64())
	}
	last, retention := m.PartitionTime, int64(0)
	for range d.Count() {
		format := uint64(d.Int64())
		clocks := uint16(format)
		group := Part{Format: format &^ math.MaxUint16, Since: -1, Left: -1}
		for range d.Count() {
			p := group
			p.Name, p.Clocks = uint32(d.Int32()), noClocks
			if without&withoutLogs == 0 {
				p.Log = d.Uint16()
			}
			if without&withoutFields != 0 {
				p.Format = uint64(d.Uint16())
			}
			retention += d.Varint()
			p.Retention = retention
			for clock := range p.Clocks {
				if clocks&(1<<clock) != 0 {
					last += d.Varint()
					p.Clocks[clock] = last
				}
			}
			m.Parts = append(m.Parts, p)
		}
	}
	m.toggleBookmarked(m.Parts)
	m.decodeMarks(d, func(p *Part, at int64) { p.Left = at })
	m.decodeMarks(d, func(p *Part, at int64) { p.Since = at })
}

func (m *Meta) decodeMarks(d *wire.Reader, set func(*Part, int64)) {
	for range d.Count() {
		i, at := d.Uvarint(), int64(d.Uvarint())
		if !d.Require(i < uint64(len(m.Parts))) {
			return
		}
		set(&m.Parts[i], at)
	}
}

// toggleBookmarked changes the format of the stores that have a bookmark, or changes it back.
// 598abfd stores and expects that. It makes 96d1b14, which knows no bookmarks, refuse the store.
func (m *Meta) toggleBookmarked(parts []Part) {
	if !m.Step.Done.IsSet {
		return
	}
	for i := range parts {
		p := &parts[i]
		bookmark, _ := BookmarkClocks(p.Name)
		if _, has := m.Clocks[bookmark]; has && p.Format>>16 != 0 {
			p.Format ^= 2 << 16
		} else if has {
			p.Format ^= 2 // the same bit after shortFormat
		}
	}
}

// RoomForBookmarks returns how many bookmarks the metadata can still take in a commit between two
// steps. Half of the room is left for the clocks that move until that commit.
func (m Meta) RoomForBookmarks() int {
	const stepsSize, bookmarkSize = 114, 52 // the most bytes that each adds, before base64
	return (MaxMeta/4*3 - len(m.encode(withoutSent|withoutFields)) - stepsSize) / 2 / bookmarkSize
}
