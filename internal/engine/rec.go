package engine

import "github.com/kolkstreams/kolk/internal/engine/input"

// Header is one header of a record.
type Header = input.Header

// Record is a raw record of an input partition.
type Record = input.Record

// Rec has all properties of a record except its key and value, while the record goes through the
// operators. Each task has only one Rec. An operator that changes a field for its children must put
// the old value back afterwards.
type Rec struct {
	Time    int64 // event time, ms
	NullKey bool
	Headers []Header
	// Input is the index of the sub-topology's input that the record came from; -1 in a timer.
	Input  int
	Offset int64 // of the input record
	// RawKey and RawValue are the bytes of the input record. Sinks use them if the key or the value
	// is unchanged. Both are nil in a timer.
	RawKey, RawValue []byte
	// Repaired is set if only a lenient serde can read RawKey or RawValue.
	Repaired *Repaired
	// Kept is set if an operator has kept the record and sends it now, while a later record is
	// being processed. Input and Offset are those of the later record. A kept record has no raw
	// bytes.
	Kept bool
	// IsRestored is set if an operator has read the input record from its store. Other records that
	// follow from this input record may have gone ahead before a restart.
	IsRestored bool
	// IsErasure is set if the update follows from an erasure. Operators of tables then also delete
	// rows that they seem never to have sent: they compute that with today's functions, and an
	// earlier build may have sent the row.
	IsErasure bool
	// Sender has the dead letter of a kept record, or of one that a timer sends; may be nil.
	Sender *Sender
	// Reentry is set for a replayed dead letter that is meant for one node.
	Reentry *Reentry
}

// Repaired has the bytes of an input record for strict serdes. What is nil must be encoded anew.
type Repaired struct{ Key, Value []byte }

// Strict returns what a repartition topic or a store may copy of the input record, in place of
// RawKey and RawValue. hasKey and hasValue are false for what must be encoded anew.
func (r *Rec) Strict() (key, value []byte, hasKey, hasValue bool) {
	isRaw := r.Input >= 0 && !r.Kept
	if p := r.Repaired; p != nil {
		return p.Key, p.Value, isRaw && p.Key != nil, isRaw && (p.Value != nil || r.RawValue == nil)
	}
	return r.RawKey, r.RawValue, isRaw, isRaw
}

// Keep turns r into a kept record with its own time and headers. It returns the old value of r,
// which the caller must put back afterwards.
func (r *Rec) Keep(at int64, headers []Header) (previous Rec) {
	previous = *r
	*r = Rec{Time: at, Headers: headers, Input: previous.Input, Offset: previous.Offset, Kept: true}
	return previous
}

// Rec returns the record that is being processed. It is for code that did not receive the record as
// an argument, such as a processor's context or a timer.
func (t *activity) Rec() *Rec { return &t.rec }

// Receive is the function that an operator's parent calls for each record.
type Receive[K comparable, V any] func(r *Rec, k K, v V)
