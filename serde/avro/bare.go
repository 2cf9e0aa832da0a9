package avro

import "encoding/binary"

// If the whole schema is "bytes", Confluent's serdes leave out the length.

func decodeBare[T any](decode decodeFunc[T]) decodeFunc[T] {
	return func(src []byte) (T, error) {
		w := walks.Get().(*walk)
		defer w.release()
		w.dst = appendSized(w.dst[:0], src)
		return decode(w.dst)
	}
}

func encodeBare[T any](encode encodeFunc[T]) encodeFunc[T] {
	return func(dst []byte, v T) ([]byte, error) {
		out, err := encode(dst, v)
		if err != nil {
			return dst, err
		}
		_, n := binary.Varint(out[len(dst):])
		return append(out[:len(dst)], out[len(dst)+n:]...), nil
	}
}
