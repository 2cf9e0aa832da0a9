package buffer

import (
	"bytes"
	"encoding/binary"
	"errors"

	"github.com/kolkstreams/kolk/internal/codec/wire"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state"
)

// valueVersion is the version of the format that Append writes.
const valueVersion = 3

const (
	sizeNull  = -1
	sizeEqual = -2
	// sizeUnknown is not part of Kafka Streams' format. It marks a row from an older format, which
	// has no prior value; see withPrior.
	sizeUnknown = -3
)

// Value is an update that waits: the value of a row of Suppressed. It has the format of Kafka
// Streams' changelog, version 3:
//
//	time of the record (8) | its offset (8) | its topic (4+n) | its partition (4) | its headers
//	prior value | old value | new value | time at which the row began to wait (8)
//
// A value has its size in front, in four bytes. The size -1 means null. An old value that equals
// the prior value has the size -2 and no bytes. The prior value is the row's value before the first
// waiting update, the old value that before the last.
type Value struct {
	Time      int64 // time of the record
	Offset    int64
	Topic     string
	Partition int32
	Headers   []engine.Header
	// These values are nil for null.
	Prior, Old, New []byte
	priorUnknown    bool
	Since           int64 // when the row began to wait
}

// Append appends the encoded value to dst.
func (v *Value) Append(dst []byte) []byte {
	be := binary.BigEndian
	dst = be.AppendUint64(dst, uint64(v.Time))
	dst = be.AppendUint64(dst, uint64(v.Offset))
	dst = be.AppendUint32(dst, uint32(len(v.Topic)))
	dst = append(dst, v.Topic...)
	dst = be.AppendUint32(dst, uint32(v.Partition))
	dst = be.AppendUint32(dst, uint32(len(v.Headers)))
	for _, h := range v.Headers {
		dst = be.AppendUint32(dst, uint32(len(h.Key)))
		dst = append(dst, h.Key...)
		dst = appendSized(dst, h.Value)
	}
	if v.priorUnknown {
		dst = appendSize(dst, sizeUnknown)
	} else {
		dst = appendSized(dst, v.Prior)
	}
	if v.Old != nil && v.Prior != nil && !v.priorUnknown && bytes.Equal(v.Prior, v.Old) {
		dst = appendSize(dst, sizeEqual)
	} else {
		dst = appendSized(dst, v.Old)
	}
	dst = appendSized(dst, v.New)
	return be.AppendUint64(dst, uint64(v.Since))
}

func appendSize(dst []byte, n int32) []byte { return binary.BigEndian.AppendUint32(dst, uint32(n)) }

func appendSized(dst, b []byte) []byte {
	if b == nil {
		return appendSize(dst, sizeNull)
	}
	return append(appendSize(dst, int32(len(b))), b...)
}

// parser reads the fields of a row. Returned slices share memory with the row.
type parser struct{ wire.Reader }

func parserOf(b []byte) parser { return parser{wire.Reader{Rest: b}} }

// sized reads a size and as many bytes; nil for null.
func (p *parser) sized() []byte {
	n := p.Int32()
	if n == sizeNull {
		return nil
	}
	return p.Bytes(int64(n))
}

// context reads the fields about the row's record.
func (p *parser) context(v *Value) {
	v.Time, v.Offset = p.Int64(), p.Int64()
	v.Topic = string(p.Bytes(int64(p.Int32())))
	v.Partition = p.Int32()
	n := int(p.Int32())
	if !p.Require(n >= -1 && n <= len(p.Rest)/8) { // each header has at least its two sizes
		return
	}
	for range n {
		v.Headers = append(v.Headers, engine.Header{Key: string(p.Bytes(int64(p.Int32()))), Value: p.sized()})
	}
}

// change reads an old and a new value, as versions 0 to 2 store them.
func (p *parser) change(v *Value) { v.Old, v.New = p.sized(), p.sized() }

func (p *parser) end(version string) error {
	if p.IsBad || len(p.Rest) > 0 {
		return errors.New("a row of a suppression is damaged, or its changelog is that of something else: it cannot be " +
			"read as " + version)
	}
	return nil
}

// ParseValue decodes a row of version 3.
func ParseValue(b []byte) (v Value, err error) {
	p := parserOf(b)
	p.context(&v)
	if n := p.Int32(); n == sizeUnknown {
		v.priorUnknown = true
	} else if n != sizeNull {
		v.Prior = p.Bytes(int64(n))
	}
	if n := p.Int32(); n == sizeEqual {
		v.Old = v.Prior
	} else if n != sizeNull {
		v.Old = p.Bytes(int64(n))
	}
	v.New, v.Since = p.sized(), p.Int64()
	return v, p.end("version 3")
}

// upgradeValue converts a row that an older Kafka Streams wrote to version 3. Versions 0 and 1
// have no prior value. Three releases of Kafka Streams marked rows of version 3 as version 2, so
// rows of version 2 are tried in both formats.
func upgradeValue(r state.Logged) ([]byte, error) {
	switch r.Version {
	case valueVersion:
		if _, err := ParseValue(r.Value); err != nil {
			return nil, err
		}
		return r.Value, nil
	case 2:
		v := Value{}
		p := parserOf(r.Value)
		p.context(&v)
		q := parserOf(p.sized())
		q.change(&v)
		v.Prior, v.Since = p.sized(), p.Int64()
		if q.end("") == nil && p.end("") == nil {
			return v.Append(nil), nil
		}
		if _, err := ParseValue(r.Value); err != nil {
			return nil, p.end("version 2 or 3")
		}
		return r.Value, nil
	case 1:
		v := Value{priorUnknown: true}
		p := parserOf(r.Value)
		v.Since = p.Int64()
		p.context(&v)
		q := parserOf(p.sized())
		q.change(&v)
		if err := errors.Join(p.end("version 1"), q.end("version 1")); err != nil {
			return nil, err
		}
		return v.Append(nil), nil
	case 0:
		v := Value{priorUnknown: true, Time: r.At, Offset: r.Offset, Topic: r.Topic, Partition: r.Partition}
		p := parserOf(r.Value)
		v.Since = p.Int64()
		p.change(&v)
		if err := p.end("version 0"); err != nil {
			return nil, err
		}
		return v.Append(nil), nil
	}
	return nil, meta.Newer("row version", uint64(r.Version))
}
