package operator

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/kolkstreams/kolk/internal/codec/wire"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
)

// sequenceRow is a key in the store of a Sequence. Each key with partial matches has two rows. The
// partialRow has the partial matches; its encoded key is 0 | key. The dueRow has the time at which
// a partial match must end if no further record comes; its encoded key is 1 | time (8) | key. So
// dueRows are sorted by time.
type sequenceRow[K comparable] struct {
	kind rowKind
	due  int64 // time of a dueRow
	key  K
}

type rowKind uint8

const (
	partialRow rowKind = iota
	dueRow
)

type sequenceRows[K comparable] struct{ key serde.Serde[K] }

func (s sequenceRows[K]) String() string { return "sequence(" + serde.Name(s.key) + ")" }

// Bind binds the serde of the key to its topic.
func (s sequenceRows[K]) Bind(ctx context.Context, at serde.Target) (serde.Serde[sequenceRow[K]], error) {
	key, err := serde.Bind(ctx, s.key, at)
	return sequenceRows[K]{key}, err
}

func (s sequenceRows[K]) Encode(dst []byte, r sequenceRow[K]) ([]byte, error) {
	if r.kind == partialRow {
		dst = append(dst, 0)
	} else {
		dst = appendDueHead(dst, r.due)
	}
	return s.key.Encode(dst, r.key)
}

// appendDueHead appends what the names of all dueRows of a time begin with.
func appendDueHead(dst []byte, due int64) []byte {
	return binary.BigEndian.AppendUint64(append(dst, 1), uint64(due))
}

func (s sequenceRows[K]) Decode(src []byte) (r sequenceRow[K], err error) {
	switch {
	case len(src) >= 1 && src[0] == 0:
		src = src[1:]
	case len(src) >= 9 && src[0] == 1:
		r.kind, r.due = dueRow, int64(binary.BigEndian.Uint64(src[1:]))
		src = src[9:]
	default:
		return r, fmt.Errorf("%d bytes are no key of a sequence's store", len(src))
	}
	r.key, err = s.key.Decode(src)
	return r, err
}

// sequenceState is an encoded value in the store of a Sequence. The value of a dueRow is empty.
type sequenceState []byte

// sequenceStates is the serde of sequenceState. A decoded value shares memory with the store, and
// is valid until the store is used again. name describes the content for the store's format.
type sequenceStates struct{ name string }

func (s sequenceStates) String() string { return s.name }

func (sequenceStates) Encode(dst []byte, v sequenceState) ([]byte, error) {
	if dst == nil {
		dst = []byte{} // an empty value is not null
	}
	return append(dst, v...), nil
}

func (sequenceStates) Decode(src []byte) (sequenceState, error) { return src, nil }

// SequenceStore declares the store of a Sequence. The store needs no TTL: Sequence deletes partial
// matches when their time is over.
func SequenceStore[K comparable, V any](
	name string, key serde.Serde[K], value serde.Serde[V], p *Pattern[V], opts ...store.Option,
) *state.Decl {
	states := sequenceStates{fmt.Sprintf("sequence%d(%s;%s)", sequenceVersion, serde.Name(value), p.text())}
	h := store.NewKeyValue(name, serde.Serde[sequenceRow[K]](sequenceRows[K]{key}), serde.Serde[sequenceState](states),
		store.FiniteKeys(1), opts...)
	d := state.Of(h)
	d.KeySerdes, d.ValueSerdes = []any{key}, []any{value}
	d.Misreads = misreads(p.text())
	d.Expected = 0 // the number of keys with partial matches is unknown
	return d
}

// partials has the decoded partial matches of one key. The memory is reused for the next key.
type partials[V any] struct {
	serde  serde.Serde[V]
	null   serde.Nullable[V] // nil if the serde has no value for null
	broken func(error)       // stops the task with an error
	width  int               // number of steps

	dueAt      int64  // time of the key's dueRow
	next       uint64 // number of the next record that is taken
	recs       []takenRecord[V]
	parts      []partial
	refs       []int32 // for each partial match and step: index in recs of the last record taken, or -1
	newIndexes []int32 // buffer of encode: new indexes of recs
	valueBuf   []byte  // buffer for an encoded value
}

// takenRecord is a record that at least one partial match has taken.
type takenRecord[V any] struct {
	raw     []byte // nil if the value is null or not encoded yet
	value   V
	decoded bool
}

// partial is a partial match.
type partial struct {
	step, count int // the last step, and how many records it has taken, at most its Times
	limit       int // a ThenNot forbids this step and later ones until the match takes another record
	// gap is set when the match does not take a record, if a Strict step could take the next.
	gap         bool
	dead        bool
	begin, end  uint64 // numbers of the first and the last record
	first, last int64  // their times
}

// sequenceVersion is the first byte of encoded partials. It is also part of the store's format.
const sequenceVersion = 1

const (
	gapFlag = 1 << iota
	limitFlag
)

func (p *partials[V]) ref(part, step int) int32 { return p.refs[part*p.width+step] }

// at returns the last record that a step has taken.
func (p *partials[V]) at(part, step int) V {
	r := &p.recs[p.ref(part, step)]
	if !r.decoded {
		switch {
		case r.raw != nil:
			v, err := p.serde.Decode(r.raw)
			if err != nil {
				p.broken(fmt.Errorf("decode a record that a partial match took: %w", err))
			}
			r.value = v
		case p.null != nil:
			r.value = p.null.Null()
		}
		r.decoded = true
	}
	return r.value
}

func (p *partials[V]) reset() {
	clear(p.recs)
	p.recs, p.parts, p.refs, p.next, p.dueAt = p.recs[:0], p.parts[:0], p.refs[:0], 0, 0
}

// add stores a record and returns its index in recs.
func (p *partials[V]) add(v V) int32 {
	p.recs = append(p.recs, takenRecord[V]{value: v, decoded: true})
	return int32(len(p.recs) - 1)
}

// encode appends the live partial matches and the records that they have taken.
//
//	version | time of the dueRow | next number
//	count of records | each record: length+1 and bytes, or 0 for null
//	count of matches | each match: flags | step | count | limit if flagged | next number - begin |
//	    next number - end | first | last - first | index+1 of each step's record
func (p *partials[V]) encode(dst []byte) ([]byte, error) {
	alive, used := p.renumber()
	dst = append(dst, sequenceVersion)
	dst = binary.AppendVarint(dst, p.dueAt)
	dst = binary.AppendUvarint(dst, p.next)
	dst = binary.AppendUvarint(dst, uint64(used))
	for i, place := range p.newIndexes {
		if place < 0 {
			continue
		}
		r := &p.recs[i]
		raw := r.raw
		if r.decoded && raw == nil {
			b, err := p.serde.Encode(p.valueBuf[:0], r.value)
			if err != nil {
				return dst, fmt.Errorf("encode value: %w", err)
			}
			if raw = b; b != nil {
				p.valueBuf = b[:0]
			}
		}
		if raw == nil {
			dst = append(dst, 0)
			continue
		}
		dst = append(binary.AppendUvarint(dst, uint64(len(raw))+1), raw...)
	}
	dst = binary.AppendUvarint(dst, uint64(alive))
	for i := range p.parts {
		x := &p.parts[i]
		if x.dead {
			continue
		}
		flags := byte(0)
		if x.gap {
			flags |= gapFlag
		}
		if x.limit <= p.width {
			flags |= limitFlag
		}
		dst = append(dst, flags)
		dst = binary.AppendUvarint(dst, uint64(x.step))
		dst = binary.AppendUvarint(dst, uint64(x.count))
		if flags&limitFlag != 0 {
			dst = binary.AppendUvarint(dst, uint64(x.limit))
		}
		dst = binary.AppendUvarint(dst, p.next-x.begin)
		dst = binary.AppendUvarint(dst, p.next-x.end)
		dst = binary.AppendVarint(dst, x.first)
		dst = binary.AppendVarint(dst, x.last-x.first)
		for s := range x.step + 1 {
			place := int32(-1)
			if r := p.ref(i, s); r >= 0 {
				place = p.newIndexes[r]
			}
			dst = binary.AppendUvarint(dst, uint64(place+1))
		}
	}
	return dst, nil
}

// renumber sets newIndexes: the new index of each record that a live partial match has taken, and
// -1 for all others. It returns the numbers of live partial matches and of the records that they
// have taken.
func (p *partials[V]) renumber() (alive int, used int32) {
	p.newIndexes = p.newIndexes[:0]
	for range p.recs {
		p.newIndexes = append(p.newIndexes, -1)
	}
	for i := range p.parts {
		if p.parts[i].dead {
			continue
		}
		alive++
		for s := range p.parts[i].step + 1 {
			if r := p.ref(i, s); r >= 0 {
				p.newIndexes[r] = 0
			}
		}
	}
	for i := range p.newIndexes {
		if p.newIndexes[i] == 0 {
			p.newIndexes[i] = used
			used++
		}
	}
	return alive, used
}

var errShortPartials = errors.New("the partial matches end too early")

// decode reads what encode has written. The records' bytes stay in src.
func (p *partials[V]) decode(src []byte) error {
	p.reset()
	if len(src) > 0 && src[0] > sequenceVersion {
		return fmt.Errorf("partial matches of version %d: %w", src[0], meta.ErrNewer)
	}
	if len(src) == 0 || src[0] != sequenceVersion {
		return fmt.Errorf("partial matches of an unknown version in %d bytes", len(src))
	}
	in := wire.Reader{Rest: src[1:]}
	p.dueAt = in.Varint()
	p.next = in.Uvarint()
	for n := readCount(&in); n > 0 && !in.IsBad; n-- {
		var r takenRecord[V]
		if size := readCount(&in); size > 0 {
			r.raw = in.Bytes(int64(size - 1))
		}
		p.recs = append(p.recs, r)
	}
	for n := readCount(&in); n > 0 && !in.IsBad; n-- {
		flags := in.Byte()
		if in.IsBad {
			break
		}
		x := partial{step: readCount(&in), count: readCount(&in), limit: p.width + 1, gap: flags&gapFlag != 0}
		if flags&limitFlag != 0 {
			x.limit = readCount(&in)
		}
		x.begin, x.end = p.next-in.Uvarint(), p.next-in.Uvarint()
		x.first = in.Varint()
		x.last = x.first + in.Varint()
		if x.step >= p.width {
			return fmt.Errorf("a partial match is at step %d of %d", x.step, p.width)
		}
		for s := range p.width {
			ref := int32(-1)
			if s <= x.step {
				ref = int32(readCount(&in)) - 1
			}
			if int(ref) >= len(p.recs) {
				return fmt.Errorf("a partial match has record %d of %d", ref, len(p.recs))
			}
			p.refs = append(p.refs, ref)
		}
		if p.refs[len(p.refs)-p.width+x.step] < 0 {
			return fmt.Errorf("a partial match has no record of its step %d", x.step)
		}
		p.parts = append(p.parts, x)
	}
	switch {
	case in.IsBad:
		return errShortPartials
	case len(in.Rest) > 0:
		return fmt.Errorf("%d bytes follow the partial matches", len(in.Rest))
	}
	return nil
}

// readCount reads a number that must fit into an int32.
func readCount(in *wire.Reader) int {
	if v := in.Uvarint(); in.Require(v <= math.MaxInt32) {
		return int(v)
	}
	return 0
}
