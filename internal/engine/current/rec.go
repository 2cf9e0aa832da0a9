package current

import (
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/input"
)

// Rec has all properties of a record except its key and value, while the record goes through the
// operators. Each task has only one Rec. An operator that changes a field for its children must put
// the old value back afterwards.
type Rec struct {
	Time    int64 // event time, ms
	NullKey bool
	Headers []input.Header
	// Input is the index of the sub-topology's input that the record came from; -1 in a timer.
	Input  int
	Offset int64 // of the input record
	// LatePlace is that of the input record; 0 for a kept one.
	LatePlace int64
	// Origin is what users know the input record by, if it is of a sorting topic: see Record.Source.
	Origin input.Origin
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
	// IsOldRow is set if tables skip the input record: see input.Queues.IsOldRow.
	IsOldRow bool
	// These are set if streams must delete the key before or after the record: see
	// input.Queues.TombstoneTurn.
	FollowsTombstone, PrecedesTombstone bool
	// Erasure is nil unless the update follows from an erasure.
	Erasure *Erasure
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
	p := r.Repaired
	if p == nil {
		return r.RawKey, r.RawValue, isRaw, isRaw
	}
	isValueKnown := p.Value != nil || r.RawValue == nil // a tombstone needs no repair
	return p.Key, p.Value, isRaw && p.Key != nil, isRaw && isValueKnown
}

// Keep turns r into a kept record with its own time and headers. It returns the old value of r,
// which the caller must put back afterwards.
func (r *Rec) Keep(at int64, headers []input.Header) (previous Rec) {
	previous = *r
	*r = Rec{Time: at, Headers: headers, Input: previous.Input, Offset: previous.Offset, Origin: previous.Origin,
		Kept: true}
	return previous
}

// IsInput reports whether r follows from the present input record alone, and so has its bytes.
func (r *Rec) IsInput() bool { return r.Input >= 0 && !r.Kept }

// Sender is an operator that sends records which are not the present input record: records that
// have waited, results of windows, the output of timers. Such a record has no bytes of a source, so
// its dead letter is the record as the operator sent it.
type Sender struct {
	Node *graph.Node
	// Number changes with each record.
	Number int64
	// Encode returns the record that is being sent.
	Encode func() Letter
}

// Letter has the key and the value of a dead letter, and the names of their formats.
type Letter struct {
	Key, Value             []byte
	KeyFormat, ValueFormat string
}
