package avro

import (
	"encoding/binary"
	"sync"

	"github.com/kolkstreams/kolk/internal/codec/usertopic"
)

// If the whole schema is "bytes", Confluent's serdes leave out the length. 96d1b14 wrote it.

// hasLength reports whether b begins with the number of the bytes that follow.
func hasLength(b []byte) bool {
	size, n := binary.Varint(b)
	return n > 0 && size == int64(len(b)-n)
}

func decodeBare[T any](at usertopic.Binding, decode decodeFunc[T]) decodeFunc[T] {
	notice := sync.OnceFunc(func() {
		at.Topic.Notice("encoding", `a record of the schema "bytes" begins with its own length, which was left out; `+
			"for Confluent's serdes it is a part of the data", usertopic.ChooseEncoding)
	})
	return func(src []byte) (T, error) {
		if at.Encoding == usertopic.Either && hasLength(src) {
			notice()
			return decode(src)
		}
		w := walks.Get().(*walk)
		defer w.release()
		w.dst = appendSized(w.dst[:0], src)
		return decode(w.dst)
	}
}

func encodeBare[T any](at usertopic.Binding, encode encodeFunc[T]) encodeFunc[T] {
	notice := sync.OnceFunc(func() {
		at.Topic.Notice("encoding", `a record of the schema "bytes" was written with its length first; `+
			"Confluent's serdes take that for data", usertopic.ChooseEncoding)
	})
	return func(dst []byte, v T) ([]byte, error) {
		out, err := encode(dst, v)
		if err != nil {
			return dst, err
		}
		_, n := binary.Varint(out[len(dst):])
		bare := out[len(dst)+n:]
		if at.Encoding == usertopic.Either && (at.Key || hasLength(bare)) { // decodeBare would cut it
			notice()
			return out, nil
		}
		return append(out[:len(dst)], bare...), nil
	}
}
