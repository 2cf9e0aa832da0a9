package amend

import (
	"encoding/binary"

	"github.com/kolkstreams/kolk/internal/engine"
)

var be = binary.BigEndian

// AppendRow encodes a record for sorting on disk:
//
//	partition (4) | time (8) | key | value | names and values of the headers
func AppendRow(dst []byte, partition int32, r engine.Record) []byte {
	dst = be.AppendUint64(be.AppendUint32(dst, uint32(partition)), uint64(r.Time))
	dst = appendBytes(appendBytes(dst, r.Key), r.Value)
	for _, h := range r.Headers {
		dst = appendBytes(appendBytes(dst, []byte(h.Key)), h.Value)
	}
	return dst
}

// DecodeRow undoes AppendRow. The record refers to row.
func DecodeRow(row []byte) (partition int32, r engine.Record) {
	partition, r.Time = int32(be.Uint32(row)), int64(be.Uint64(row[4:]))
	r.Key, row = cutBytes(row[12:])
	r.Value, row = cutBytes(row)
	for len(row) > 0 {
		var name, content []byte
		name, row = cutBytes(row)
		content, row = cutBytes(row)
		r.Headers = append(r.Headers, engine.Header{Key: string(name), Value: content})
	}
	return partition, r
}

// appendBytes keeps nil and empty apart.
func appendBytes(dst, b []byte) []byte {
	if b == nil {
		return append(dst, 0)
	}
	return append(binary.AppendUvarint(dst, uint64(len(b))+1), b...)
}

func cutBytes(from []byte) (b, rest []byte) {
	n, size := binary.Uvarint(from)
	if n == 0 {
		return nil, from[size:]
	}
	return from[size:][:n-1], from[size:][n-1:]
}
