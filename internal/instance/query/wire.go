package query

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/kolkstreams/kolk/internal/codec/wire"
	"github.com/kolkstreams/kolk/internal/state"
)

// Instances ask one another with the encoded keys and values of the store. The body of a request is
// a question:
//
//	version (1), format of the store, operation, key, from, whether there is a to, to, lo, hi
//
// Version 2 goes on with flags; the position, digest and other partitions of a watcher; three lists
// of marks; and topics. Only questions that need it have it. Releases that would answer them
// wrongly refuse it.
//
// The body of the answer has the entries, each as
//
//	1, key, value, time, lo, hi
//
// and ends with 0, or with 2 and two texts: the reason and the message of an error. So an answer
// that was cut off is noticed. Texts and bytes are preceded by their length. Numbers are varints.

const wireVersion = 2

// The flags of version 2.
const (
	wireReverse = 1 << iota
	wireSeen
)

const (
	wireEnd   = 0
	wireEntry = 1
	wireError = 2
)

var errWire = errors.New("the message was cut off; readers that take nothing for long are")

func appendBytes[T string | []byte](b []byte, v T) []byte {
	return append(binary.AppendUvarint(b, uint64(len(v))), v...)
}

// appendQuestion appends a question to a store with the given format.
func appendQuestion(b []byte, format string, q *state.Question) []byte {
	version := byte(1)
	if q.Op > state.OpAll || q.IsReverse || q.Seen != nil || len(q.After) > 0 {
		version = 2
	}
	b = appendBytes(append(b, version), format)
	b = appendBytes(appendBytes(append(b, byte(q.Op)), q.Key), q.From)
	if q.To == nil {
		b = append(b, 0)
	} else {
		b = appendBytes(append(b, 1), q.To)
	}
	if b = binary.AppendVarint(binary.AppendVarint(b, q.Lo), q.Hi); version == 1 {
		return b
	}
	var flags byte
	if q.IsReverse {
		flags = wireReverse
	}
	if q.Seen == nil {
		b = append(b, flags)
	} else {
		b = binary.AppendUvarint(binary.AppendVarint(append(b, flags|wireSeen), q.Seen.Position), q.Seen.Digest)
		b = binary.AppendUvarint(b, uint64(len(q.Others)))
		for _, p := range q.Others {
			b = binary.AppendVarint(b, int64(p))
		}
	}
	return appendBytes(appendMarks(appendMarks(appendMarks(b, q.After), q.Unblock), q.Since), strings.Join(q.Next, " "))
}

// appendMarks writes an empty topic for a mark of the same topic as the one before.
func appendMarks(b []byte, marks []state.Mark) []byte {
	b = binary.AppendUvarint(b, uint64(len(marks)))
	for i, m := range marks {
		if i > 0 && m.Topic == marks[i-1].Topic && m.ID == marks[i-1].ID {
			b = append(b, 0)
		} else {
			b = append(appendBytes(b, m.Topic), m.ID[:]...)
		}
		b = binary.AppendVarint(binary.AppendVarint(b, int64(m.Partition)), m.Next)
	}
	return b
}

func readMarks(r *wire.Reader) (marks []state.Mark) {
	var m state.Mark
	for n := r.Count(); n > 0 && !r.IsBad; n-- {
		if topic := r.Counted(); len(topic) > 0 {
			m.Topic = string(topic)
			copy(m.ID[:], r.Bytes(16))
		}
		m.Partition, m.Next = int32(r.Varint()), r.Varint()
		r.Require(m.Topic != "" && m.Partition >= 0)
		marks = append(marks, m)
	}
	return marks
}

// readQuestion reads what appendQuestion has written.
func readQuestion(b []byte) (format string, q state.Question, err error) {
	r := wire.Reader{Rest: b}
	v := r.Byte()
	if v > wireVersion {
		return "", q, fmt.Errorf("%w: the query was written by a newer kolk, in version %d", state.ErrMoved, v)
	} else if v == 0 && !r.IsBad {
		return "", q, fmt.Errorf("%w: the instance reads questions of version %d, and not %d", state.ErrMoved, wireVersion, v)
	}
	format = string(r.Counted())
	q.Op = state.Op(r.Byte())
	q.Key, q.From = r.Counted(), r.Counted()
	if r.Byte() != 0 {
		q.To = append([]byte{}, r.Counted()...)
	}
	q.Lo, q.Hi = r.Varint(), r.Varint()
	if v > 1 {
		flags := r.Byte()
		if q.IsReverse = flags&wireReverse != 0; flags&wireSeen != 0 {
			q.Seen = &state.Seen{Position: r.Varint(), Digest: r.Uvarint()}
			for range r.Count() {
				q.Others = append(q.Others, int32(r.Varint()))
			}
			r.Require(len(q.Others) == 0 || q.Op == state.OpChange && len(q.Others) < mostPolls)
		}
		q.After, q.Unblock, q.Since = readMarks(&r), readMarks(&r), readMarks(&r)
		q.Next = strings.Fields(string(r.Counted()))
	}
	if r.Require(q.Op != state.OpChange || q.Seen != nil); r.IsBad || len(r.Rest) > 0 {
		return "", q, fmt.Errorf("%w: %w", state.ErrQuestion, errWire)
	}
	return format, q, nil
}

// appendEntry appends an entry without its value, which follows the key's bytes. So a large value
// need not be copied.
func appendEntry(b []byte, f state.Found) []byte {
	b = append(b, wireEntry)
	b = binary.AppendVarint(binary.AppendVarint(binary.AppendVarint(b, f.At), f.Lo), f.Hi)
	return binary.AppendUvarint(appendBytes(b, f.Key), uint64(len(f.Value)))
}

// readEntries calls visit for the entries of an answer. It returns the error with which the answer
// ends.
func readEntries(from io.Reader, visit func(state.Found) bool) error {
	r := bufio.NewReaderSize(from, 16<<10)
	var key, value, text []byte
	for {
		tag, err := r.ReadByte()
		if err != nil {
			return cut(err)
		}
		switch tag {
		case wireEnd:
			return nil
		case wireError:
			if key, err = readBytes(r, key, 1<<10); err != nil {
				return err
			}
			if text, err = readBytes(r, text, 64<<10); err != nil {
				return err
			}
			return errorOf(string(key), string(text))
		case wireEntry:
		default:
			return errWire
		}
		var f state.Found
		for _, to := range []*int64{&f.At, &f.Lo, &f.Hi} {
			if *to, err = binary.ReadVarint(r); err != nil {
				return cut(err)
			}
		}
		if key, err = readBytes(r, key, state.MaxKey); err != nil {
			return err
		}
		if value, err = readBytes(r, value, state.MaxValue); err != nil {
			return err
		}
		if f.Key, f.Value = key, value; !visit(f) {
			return nil
		}
	}
}

// readBytes reads bytes into the memory of dst. Memory grows with what has come, not with the
// length that the message claims.
func readBytes(r *bufio.Reader, dst []byte, most uint64) ([]byte, error) {
	n, err := binary.ReadUvarint(r)
	if err != nil {
		return dst, cut(err)
	}
	if n > most {
		return dst, errWire
	}
	dst = dst[:0]
	for left := int(n); left > 0; {
		piece := min(left, max(cap(dst)-len(dst), 64<<10))
		at := len(dst)
		dst = append(dst, make([]byte, piece)...)
		if _, err := io.ReadFull(r, dst[at:]); err != nil {
			return dst, cut(err)
		}
		left -= piece
	}
	return dst, nil
}

func cut(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = errWire
	}
	return fmt.Errorf("%w: %w", state.ErrUnreachable, err)
}
