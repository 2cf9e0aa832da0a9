package operator

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/operator/buffer"
	"github.com/kolkstreams/kolk/internal/operator/calls"
	"github.com/kolkstreams/kolk/internal/state"
)

// pendingCall is a record whose result has not been sent. Its row is laid out like those of Delay:
//
//	key    0 (1) | number (8) | key | flags (4)
//	value  a row of a suppression that has only a new value, and waits since its CallTime
//
// With hasSource, two more headers have the key and the value of the input record. So a dead letter
// is the input record, as it would be for a blocking call.
type pendingCall struct {
	calls.Call
	send func(*engine.Rec) // passes the result on, or lets the record fail

	number  uint64
	flags   uint32
	key     []byte // nil for null
	row     buffer.Value
	source  struct{ key, value []byte }
	input   int     // -1 if the record is of none of the task's partitions
	origins []int64 // then, if it is known: see engine.Context.CallOrigins
	arrival int64   // see drops.Counters.ArrivalTime; not stored, so a row has its event time here

	hold       int64        // the watermark at its arrival, and no earlier than that of the record before
	behind     *pendingCall // the next one whose result must follow this one's
	follows    bool         // an earlier result must be sent first
	hasEnded   bool
	isStored   bool
	isRestored bool // it was read from the store
}

const (
	hasNullKey       = 1 << iota
	hasSource        // the record follows from one input record alone
	isRepaired       // strict serdes cannot read the source
	isSourceValue    // the source has the same value, so its header is null
	isKeyWrittenNull // the record has a key, which its serde writes as null
	// staysInPartition is set if the key does not say where the row belongs.
	staysInPartition = 1 << 31

	// longestSource keeps a large record from being in its row twice, which brokers could refuse.
	longestSource = 64 << 10

	// originHeader is the last header of a row whose record came through a sorting topic. It has the
	// offset and the name of the user's topic.
	originHeader = "kolk.origin"
)

// CallsLayout returns the layout of the store of a LookUpAsync, for the serdes of its records.
func CallsLayout(key, value any) state.Layout {
	l := buffer.Waiting(key, value)
	l.Erasure.Refusal = "its records have calls under way; they leave the store when the calls end"
	l.Stays = func(name []byte) bool {
		return len(name) >= 4 && binary.BigEndian.Uint32(name[len(name)-4:])&staysInPartition != 0
	}
	return l
}

func newPendingCall(t *engine.Context, r *engine.Rec, key, value []byte, isRekeyed bool) *pendingCall {
	c := &pendingCall{key: key, row: bufferedValue(t, r), input: r.Input, arrival: t.Drops().ArrivalTime()}
	c.row.New, c.row.Headers = value, cloneHeaders(r.Headers)
	if r.Origin.Topic != "" {
		origin := append(binary.BigEndian.AppendUint64(nil, uint64(r.Origin.Offset)), r.Origin.Topic...)
		c.row.Headers = append(c.row.Headers, engine.Header{Key: originHeader, Value: origin})
	}
	if r.NullKey {
		c.flags |= hasNullKey
	} else if key == nil {
		c.flags |= isKeyWrittenNull
	}
	if key == nil || isRekeyed {
		c.flags |= staysInPartition
	}
	isSame := bytes.Equal(r.RawValue, value) && (r.RawValue == nil) == (value == nil)
	if !r.IsInput() || !isSame && len(r.RawValue) > longestSource {
		return c
	}
	c.flags, c.source.key = c.flags|hasSource, bytes.Clone(r.RawKey) // not the whole fetch stays in memory
	if r.Repaired != nil {
		c.flags |= isRepaired
	}
	if isSame {
		c.flags |= isSourceValue
	} else {
		c.source.value = bytes.Clone(r.RawValue)
	}
	return c
}

func cloneHeaders(headers []engine.Header) []engine.Header {
	headers = slices.Clone(headers)
	for i := range headers {
		headers[i].Value = bytes.Clone(headers[i].Value)
	}
	return headers
}

// from yields the inputs from which the record may follow, each with its first offset. The input is
// -1 if they are not known.
func (c *pendingCall) from(yield func(input int, offset int64) bool) {
	if c.origins == nil {
		yield(c.input, c.row.Offset)
	}
	slices.All(c.origins)(yield)
}

// sourceKey returns the hash of the key of the input record; zero if that key is not known.
func (c *pendingCall) sourceKey() hash128 {
	if c.flags&hasSource == 0 {
		return hash128{}
	}
	return murmur3(c.source.key)
}

// size returns about how many bytes the record takes, encoded and decoded.
func (c *pendingCall) size() int {
	n := 2*(len(c.key)+len(c.row.New)) + len(c.source.key) + len(c.source.value)
	for _, h := range c.row.Headers {
		n += len(h.Key) + len(h.Value)
	}
	return n
}

// rec returns the context in which the result is sent.
func (c *pendingCall) rec() engine.Rec {
	r := engine.Rec{Time: c.row.Time, NullKey: c.flags&hasNullKey != 0, Headers: c.row.Headers, Input: c.input,
		Offset: c.row.Offset, Kept: c.flags&hasSource == 0 || c.input < 0, IsRestored: c.isRestored}
	if last := len(r.Headers) - 1; last >= 0 && r.Headers[last].Key == originHeader && len(r.Headers[last].Value) > 8 {
		origin := r.Headers[last].Value
		r.Origin.Offset, r.Origin.Topic = int64(binary.BigEndian.Uint64(origin)), string(origin[8:])
		r.Headers = r.Headers[:last:last]
	}
	if c.row.Topic == "" { // a timer
		r.Input, r.Offset = -1, 0
	}
	if r.Kept {
		return r
	}
	if r.RawKey, r.RawValue = c.source.key, c.source.value; c.flags&isSourceValue != 0 {
		r.RawValue = c.row.New
	}
	if c.flags&isRepaired != 0 {
		r.Repaired = new(current.Repaired)
	}
	return r
}

func callPrefix(number uint64) []byte { return binary.BigEndian.AppendUint64([]byte{0}, number) }

func (c *pendingCall) name() []byte {
	return binary.BigEndian.AppendUint32(append(callPrefix(c.number), c.key...), c.flags)
}

func (c *pendingCall) value() []byte {
	row := c.row
	if c.flags&hasSource != 0 {
		row.Headers = append(slices.Clip(row.Headers), engine.Header{Value: c.source.key},
			engine.Header{Value: c.source.value})
	}
	return row.Append(nil)
}

var errNoCall = errors.New("the row is not that of a look-up")

func parsePendingCall(name, value []byte) (c *pendingCall, err error) {
	end := len(name) - 4
	if end < 9 || name[0] != 0 {
		return nil, errNoCall
	}
	c = &pendingCall{number: binary.BigEndian.Uint64(name[1:]), flags: binary.BigEndian.Uint32(name[end:]),
		isStored: true, isRestored: true}
	if c.flags&(hasNullKey|isKeyWrittenNull) == 0 {
		c.key = name[9:end:end]
	}
	if c.row, err = buffer.ParseValue(value); err != nil || c.flags&hasSource == 0 {
		return c, err
	}
	h, own := c.row.Headers, len(c.row.Headers)-2
	if own < 0 {
		return nil, errNoCall
	}
	c.row.Headers, c.source.key, c.source.value = h[:own:own], h[own].Value, h[own+1].Value
	return c, nil
}
