package order

import (
	"encoding/binary"
	"unsafe"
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
	warmed           byte // keeps the compiler from dropping the loads of warm
}

// entrySize is the size of an Entry and of the length of its payload. Blocks never leave the
// process, so they have entries as they are in memory: varints are slower to read.
const entrySize = int(unsafe.Sizeof(Entry{})) + 4

// bytes returns the memory of an entry, which has no pointers.
func (e *Entry) bytes() []byte { return unsafe.Slice((*byte)(unsafe.Pointer(e)), unsafe.Sizeof(*e)) }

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
	w := binary.LittleEndian.AppendUint32(append(r.writing, e.bytes()...), uint32(len(payload)))
	r.writing = append(w, payload...)
	b.inMemory += entrySize + len(payload)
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
		r.warm()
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

// warm brings the next block back into the CPU's cache, which it has left during a backlog. The
// loads of one loop overlap. Without it, each record would wait for the memory by itself.
func (r *run) warm() {
	const cacheLine = 64
	var sum byte
	for i := 0; i < len(r.reading); i += cacheLine {
		sum += r.reading[i]
	}
	r.warmed = sum
}

func (r *run) decodeHead() {
	n := copy(r.head.bytes(), r.reading)
	end := entrySize + int(binary.LittleEndian.Uint32(r.reading[n:]))
	r.payload, r.reading = r.reading[entrySize:end:end], r.reading[end:]
}
