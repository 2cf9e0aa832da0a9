package engine

import (
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"maps"
	"math"
	"slices"
)

// Meta is the metadata of a committed offset. With it, the next owner of a task goes on exactly
// where the last one stopped.
type Meta struct {
	// PartitionTime is the largest event time, in ms, of the records taken from this partition; -1
	// if none was taken.
	PartitionTime int64
	// Sent is a map that Kafka Streams reads and writes, too. By store name, it has the stream
	// time, in ms, up to which the store's final results were sent.
	Sent map[string]int64
	// Foreign is set if Kafka Streams wrote the metadata. The fields below are then empty.
	Foreign bool
	// V1 is set if the metadata has the layout of release 098006a: see ForInput.
	V1 bool

	// TransactionalID is the id of the producer that committed the offset. The next owner of the
	// task can fence this producer.
	TransactionalID string
	// Inputs are the topics that the task read, by NameHash. They distinguish a new input from one
	// whose offsets were deleted.
	Inputs []uint32
	// Parts are the stores and repartition topics that hold the results of the records before the
	// offset. A store that is not listed, or is listed with Left, was not in the version of the
	// application that committed the offset. It may lack records.
	Parts []Part
	// Forgot is set if parts with Left may be missing in Parts, because there was no room for them.
	Forgot bool
	// Clocks are the clocks of the task that belong to no store, in ms, by name.
	Clocks map[string]int64
}

// Part describes a store or a repartition topic in Meta.
type Part struct {
	// Name is the NameHash of the store's full name, or of the topic's name without the
	// application's.
	Name uint32
	// Format is the FormatHash of the StoreFormat, or the short form of this hash; 0 for a topic.
	// Compare formats with SameFormat.
	Format uint64
	// Log is the LogHash of the topic that the store is restored from; 0 if it is not known.
	Log uint16
	// Retention is how long the store keeps its entries by event time, in ms; 0 if it has no
	// retention.
	Retention int64
	// Since is the event time, in ms, from which on the part has the results of all records of the
	// input. It is -1 if none are missing.
	Since int64
	// Left is the first offset whose results the part lacks, because another version of the
	// application read on without the part. It is -1 if the part is complete up to the committed
	// offset.
	Left int64
	// Clocks are the clocks of the store's operator, in ms, in the order of clockSuffixes. A clock
	// that the operator does not have, or that has no time yet, is -1.
	Clocks [len(clockSuffixes)]int64
}

// clockSuffixes are the endings of the names of a store's clocks. For example, the operator that
// writes a window store "totals" has its stream time in the clock "totals:time". The metadata of
// offsets refers to the clocks by their index here.
var clockSuffixes = [...]string{"", ":time", floorSuffix, ":least", "/time", "/number", receivedSuffix}

// timeClock and delayClock are the indexes in clockSuffixes of the stream times of operators. A
// Sequence has its stream time at index 0.
const timeClock, delayClock = 1, 4

// receivedSuffix belongs to the clock that has the largest event time an operator has received.
// It is committed only while the operator's stream time is earlier.
const receivedSuffix = ":received"

// floorSuffix belongs to the clock that has the Floor of a store's state.Keep.
const floorSuffix = ":floor"

// noClocks are the Clocks of a part without clocks.
var noClocks = func() (c [len(clockSuffixes)]int64) {
	for i := range c {
		c[i] = -1
	}
	return c
}()

// NameHash returns the hash that stands for a name in Meta.
func NameHash(name string) uint32 {
	h := fnv.New32a()
	h.Write([]byte(name))
	return h.Sum32()
}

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
	// Meta.Sent. Kafka Streams could not commit that many names either.
	withoutSent = 1 << iota
	// Part.Log. Without a local disk, nobody then notices that a changelog was deleted and created
	// again.
	withoutLogs
	// The parts with Left. Messages about such a store then lack its name, or the offset up to
	// which the store is complete.
	withoutLeft
	// Part.Since. Health then does not say from which event time on a store is complete.
	withoutSince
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

func (m Meta) encode(without int) []byte {
	b := append(make([]byte, 0, 128), streamsVersion)
	b = binary.BigEndian.AppendUint64(b, uint64(m.PartitionTime))
	sent := m.Sent
	if without&withoutSent != 0 {
		sent = nil
	}
	b = binary.BigEndian.AppendUint32(b, uint32(len(sent)))
	for _, name := range slices.Sorted(maps.Keys(sent)) {
		b = append(binary.BigEndian.AppendUint32(b, uint32(len(name))), name...)
		b = binary.BigEndian.AppendUint64(b, uint64(sent[name]))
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
	b = binary.AppendUvarint(b, uint64(len(m.Clocks)))
	for _, name := range slices.Sorted(maps.Keys(m.Clocks)) {
		b = append(binary.AppendUvarint(b, uint64(len(name))), name...)
		b = binary.BigEndian.AppendUint64(b, uint64(m.Clocks[name]))
	}
	b = m.encodeParts(b, without)
	for len(b)%3 != 0 {
		b = append(b, 0)
	}
	return b
}

// encodeParts appends the parts. Parts with the same format and the same set of clocks are a group,
// and these two are written once for the group. Each clock is written as the difference to the one
// before, since most clocks are close together.
func (m Meta) encodeParts(b []byte, without int) []byte {
	parts := slices.Clone(m.Parts)
	m.toggleBookmarked(parts)
	if without&withoutFields != 0 {
		for i := range parts {
			parts[i].Format = shortFormat(parts[i].Format)
		}
	}
	slices.SortStableFunc(parts, compareGroups)
	if without&withoutLeft != 0 {
		parts = slices.DeleteFunc(parts, func(p Part) bool { return p.Left >= 0 })
	}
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

// clocks returns the set of clocks that the part has, with one bit for each of clockSuffixes.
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

// shortFormat shortens a FormatHash to 16 bits. The last bit is set, so that only a topic has the
// format 0.
func shortFormat(hash uint64) uint64 {
	if hash>>16 == 0 {
		return hash
	}
	return uint64(uint16(hash>>48^hash>>32^hash>>16) | 1)
}

// SameFormat reports whether two formats are equal. If one of them is in its short form, only the
// short forms are compared.
func SameFormat(a, b uint64) bool {
	return a == b || (a>>16 == 0 || b>>16 == 0) && shortFormat(a) == shortFormat(b)
}

// DecodeMeta reads metadata that kolk or Kafka Streams wrote. For all other text it returns
// ErrMeta. This includes the empty text, which other tools commit. It returns ErrNewer for metadata
// that only a later release can read.
func DecodeMeta(text string) (Meta, error) {
	b, err := base64.StdEncoding.DecodeString(text)
	if err != nil || len(b) < 9 || b[0] != 1 && b[0] != streamsVersion && b[0] != metaVersion {
		return Meta{}, fmt.Errorf("%w: %.40q", ErrMeta, text)
	}
	d := decoder{b: b[1:]}
	m := Meta{PartitionTime: int64(d.uint64()), Foreign: b[0] != metaVersion}
	if !m.Foreign {
		m.decodeV1(&d)
	}
	if b[0] == streamsVersion && len(d.b) > 0 {
		m.Sent = make(map[string]int64)
		for range d.uint32() {
			name := string(d.take(uint64(d.uint32())))
			m.Sent[name] = int64(d.uint64())
			if d.bad {
				break
			}
		}
	}
	if len(d.b) > 0 && !d.bad {
		m.Foreign = false
		version := d.byte()
		if version > metaVersion && version <= lastMetaVersion {
			return Meta{}, Newer("metadata layout", uint64(version))
		}
		d.bad = version != metaVersion
		m.decode(&d)
		if err := d.skipExtensions(); err != nil {
			return Meta{}, err
		}
	}
	if d.bad || len(d.b) > 2 {
		return Meta{}, fmt.Errorf("%w: damaged: %.40q", ErrMeta, text)
	}
	return m, nil
}

// decode reads the fields that follow those of Kafka Streams.
func (m *Meta) decode(d *decoder) {
	without := int(d.byte())
	m.Forgot = without&(forgot|withoutLeft) != 0
	m.TransactionalID = string(d.take(d.uvarint()))
	for range d.count() {
		m.Inputs = append(m.Inputs, d.uint32())
	}
	for range d.count() {
		if m.Clocks == nil {
			m.Clocks = make(map[string]int64)
		}
		name := string(d.take(d.uvarint()))
		m.Clocks[name] = int64(d.uint64())
	}
	last, retention := m.PartitionTime, int64(0)
	for range d.count() {
		format := d.uint64()
		clocks := uint16(format)
		group := Part{Format: format &^ math.MaxUint16, Since: -1, Left: -1}
		for range d.count() {
			p := group
			p.Name, p.Clocks = d.uint32(), noClocks
			if without&withoutLogs == 0 {
				p.Log = d.uint16()
			}
			if without&withoutFields != 0 {
				p.Format = uint64(d.uint16())
			}
			retention += d.varint()
			p.Retention = retention
			for clock := range p.Clocks {
				if clocks&(1<<clock) != 0 {
					last += d.varint()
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

func (m *Meta) decodeMarks(d *decoder, set func(*Part, int64)) {
	for range d.count() {
		i, at := d.uvarint(), int64(d.uvarint())
		if i >= uint64(len(m.Parts)) {
			d.bad = true
			return
		}
		set(&m.Parts[i], at)
	}
}

// Part returns the part whose Name is name, or nil if the metadata does not list it.
func (m *Meta) Part(name uint32) *Part {
	for i := range m.Parts {
		if m.Parts[i].Name == name {
			return &m.Parts[i]
		}
	}
	return nil
}

// decoder reads fields in order. After the first field that does not fit, bad is set and all
// further fields are zero.
type decoder struct {
	b   []byte
	bad bool
}

func (d *decoder) take(n uint64) []byte {
	if d.bad || n > uint64(len(d.b)) {
		d.bad = true
		return nil
	}
	out := d.b[:n]
	d.b = d.b[n:]
	return out
}

func (d *decoder) uint64() uint64 {
	if b := d.take(8); b != nil {
		return binary.BigEndian.Uint64(b)
	}
	return 0
}

func (d *decoder) uint32() uint32 {
	if b := d.take(4); b != nil {
		return binary.BigEndian.Uint32(b)
	}
	return 0
}

func (d *decoder) uint16() uint16 {
	if b := d.take(2); b != nil {
		return binary.BigEndian.Uint16(b)
	}
	return 0
}

func (d *decoder) byte() byte {
	if b := d.take(1); b != nil {
		return b[0]
	}
	return 0
}

func (d *decoder) uvarint() uint64 {
	n, size := binary.Uvarint(d.b)
	if size <= 0 {
		d.bad = true
		return 0
	}
	d.b = d.b[size:]
	return n
}

func (d *decoder) varint() int64 {
	n := d.uvarint()
	return int64(n>>1) ^ -int64(n&1)
}

// count reads a number of entries. Each entry has at least one byte, so a number larger than the
// rest of the text is wrong. Without this check, damaged metadata could cause a nearly endless
// loop.
func (d *decoder) count() uint64 {
	n := d.uvarint()
	if n > uint64(len(d.b)) {
		d.bad = true
		return 0
	}
	return n
}
