package order

import (
	"encoding/binary"

	"github.com/kolkstreams/kolk/internal/codec/wire"
)

// run is a first-in, first-out list of records. They are copied into blocks, because a record that
// waits would otherwise keep its whole fetch in memory. A block is never used again: decoded values
// may point into it.
type run struct {
	head, last Entry
	payload    []byte // of head
	count      int
	// The records after the head are in reading, then in full, and then in writing.
	reading, writing []byte
	full             []block
}

// entrySize is the most bytes that a record takes beside its payload.
const entrySize = 9 * binary.MaxVarintLen64

// push appends a record. The memory of b is shared by about so many runs.
func (r *run) push(b *blocks, e *Entry, payload []byte, runs int) error {
	if needed := len(payload) + entrySize; cap(r.writing)-len(r.writing) < needed {
		if len(r.writing) > 0 {
			full, err := b.put(r.writing)
			if err != nil {
				return err
			}
			r.full = append(r.full, full)
		}
		r.writing = make([]byte, 0, max(needed, b.sizeFor(runs, needed*(r.count+8))))
	}
	before := len(r.writing)
	w := binary.AppendUvarint(e.Stamp.Append(r.writing), uint64(e.At))
	w = binary.AppendUvarint(w, uint64(e.section))
	r.writing = append(binary.AppendUvarint(w, uint64(len(payload))), payload...)
	b.inMemory += len(r.writing) - before
	r.last = *e
	r.count++
	if r.count == 1 {
		return r.readHead(b)
	}
	return nil
}

func (r *run) pop(b *blocks) error {
	r.count--
	if r.count > 0 {
		return r.readHead(b)
	}
	r.payload, r.reading, r.full = nil, nil, nil
	if cap(r.writing) < entrySize { // it may be the end of a large record
		r.writing = nil
	}
	return nil
}

func (r *run) readHead(b *blocks) (err error) {
	switch {
	case len(r.reading) > 0:
	case len(r.full) > 0:
		r.reading, err = b.take(r.full[0])
		if err != nil {
			return err
		}
		r.full[0] = block{}
		r.full = r.full[1:]
	default:
		r.reading, r.writing = r.writing, r.writing[len(r.writing):]
	}
	before := len(r.reading)
	r.decodeHead()
	b.inMemory -= before - len(r.reading)
	return nil
}

func (r *run) decodeHead() {
	d := wire.Reader{Rest: r.reading}
	r.head = Entry{Stamp: readStamp(&d), At: int64(d.Uvarint()), section: int64(d.Uvarint())}
	r.payload = d.Counted()
	r.reading = d.Rest
}
