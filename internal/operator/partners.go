package operator

import (
	"bytes"
	"reflect"

	"github.com/kolkstreams/kolk/internal/codec/deep"
	"github.com/kolkstreams/kolk/serde"
)

// partnerValues decodes the partners in a join of two streams. Often many records have the same
// partner, as bids have their auction. So a partner that comes a second time stays decoded, if no
// function can change it.
type partnerValues[V any] struct {
	serde  serde.Serde[V]
	recent []decodedPartner[V] // by the partner's number; nil if values cannot be shared
}

type decodedPartner[V any] struct {
	number uint32 // of the last partner in this place
	// The bytes identify the value, because an abort gives the numbers to other records.
	encoded []byte
	value   *V
}

const (
	recentPartners = 128
	longestPartner = 2 << 10 // bytes; a longer value is decoded each time
)

func newPartnerValues[V any](s serde.Serde[V]) partnerValues[V] {
	c := partnerValues[V]{serde: s}
	if t := reflect.TypeFor[V](); t.Size() <= longestPartner && deep.IsShareable(t) {
		c.recent = make([]decodedPartner[V], recentPartners)
	}
	return c
}

func (c *partnerValues[V]) decode(number uint32, encoded []byte) (V, error) {
	if c.recent == nil || len(encoded) > longestPartner {
		return c.serde.Decode(encoded)
	}
	p := &c.recent[number%recentPartners]
	if p.number != number {
		p.number = number
		return c.serde.Decode(encoded)
	}
	if p.value == nil || !bytes.Equal(p.encoded, encoded) {
		v, err := c.serde.Decode(encoded)
		if err != nil {
			return v, err
		}
		if p.value == nil {
			p.value = new(V)
		}
		p.encoded, *p.value = append(p.encoded[:0], encoded...), v
	}
	return *p.value, nil
}
