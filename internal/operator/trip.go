package operator

import (
	"cmp"
	"errors"
	"fmt"
	"unsafe"

	"github.com/kolkstreams/kolk/internal/codec/jsonplan"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/rows"
	"github.com/kolkstreams/kolk/serde"
)

// roundTrip does for the aggregates that wait outside a store what rows.Keeper does for those in
// it. These are partial aggregates and merged slices.
type roundTrip[A any] struct {
	serde      serde.Serde[A]
	json       *jsonplan.Trip // nil if only the serde knows what a trip gives
	isNeedless bool
	now        A
	encoded    []byte
	meter      rows.Meter
}

var errNull = errors.New("the serde writes the aggregate as null")

// newRoundTrip returns the trip through s, for the aggregation whose store is d.
func newRoundTrip[A any](t *engine.Context, d *state.Decl, s serde.Serde[A]) *roundTrip[A] {
	floats, isLossless := jsonplan.Lossless(s)
	p := &roundTrip[A]{serde: s, isNeedless: d.KeepsDecoded || isLossless && floats == nil}
	if !p.isNeedless {
		p.json = jsonplan.OfSerde(s).NewTrip()
	}
	p.meter.Slow = func(bytes int64) {
		noticeCostly(t, d.Name, bytes, "merged slices and partial aggregates must come back as their serde reads them",
			addKeepDecoded+", or ")
	}
	return p
}

// lend returns a, whose memory the next take may keep. Nobody else may have that memory.
func (p *roundTrip[A]) lend(a A) A {
	if p.json != nil {
		p.now = a
		p.json.Lend(unsafe.Pointer(&p.now))
	}
	return a
}

// take returns what the serde would decode, in memory that the program does not have. After an
// error it returns a.
func (p *roundTrip[A]) take(a A) (A, error) {
	if p.isNeedless {
		return a, nil
	}
	p.meter.Count(p.json)
	if p.now = a; p.json != nil && p.json.Take(unsafe.Pointer(&p.now)) {
		return p.now, nil
	}
	if err := p.throughSerde(a); err != nil {
		return a, err
	}
	return p.now, nil
}

func (p *roundTrip[A]) throughSerde(a A) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("the serde has panicked: %v", cause)
		}
	}()
	if p.encoded, err = p.serde.Encode(p.encoded[:0], a); err != nil || p.encoded == nil {
		return cmp.Or(err, errNull)
	}
	p.meter.Bytes += int64(len(p.encoded))
	p.now, err = p.serde.Decode(p.encoded)
	return err
}
