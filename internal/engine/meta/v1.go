package meta

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/codec/wire"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
)

// This file reads the offset metadata of release 098006a:
//
//	0x6b | partition time | clocks by name | format and log hash by store | transactional id | inputs

var storeVersion = regexp.MustCompile(`-v[0-9]+$`)

// decodeV1 reads the fields that follow the partition time.
func (m *Meta) decodeV1(d *wire.Reader) {
	m.V1 = true
	clocks := make(map[string]int64)
	for range d.Count() {
		if name, at := string(d.Counted()), d.Int64(); at != -1 {
			clocks[name] = at
		}
	}
	var stores []string
	for range d.Count() {
		name, hash := string(d.Counted()), uint64(d.Int64())
		stores = append(stores, name)
		m.Parts = append(m.Parts, Part{Name: NameHash(name), Format: hash &^ math.MaxUint16, Log: uint16(hash),
			Since: -1, Left: -1, Clocks: noClocks})
	}
	m.TransactionalID = string(d.Counted())
	for range d.Count() {
		m.Inputs = append(m.Inputs, uint32(d.Int32()))
	}
	d.Require(len(d.Rest) == 0)

	for name, at := range clocks {
		store := name[:strings.IndexAny(name+":", ":/")]
		part := slices.Index(stores, store)
		if part < 0 { // the name of a clock lacks the store.Version
			part = slices.IndexFunc(stores, func(s string) bool { return storeVersion.ReplaceAllString(s, "") == store })
		}
		if clock := slices.Index(ClockSuffixes[:], name[len(store):]); part >= 0 && clock >= 0 {
			m.Parts[part].Clocks[clock] = at
		} else {
			m.decodeClock(name, at)
		}
	}
}

// ForInput returns the metadata with the parts that a commit of the input lists today. Only V1
// metadata changes: it lists all stores of the task, whichever input feeds them, and no repartition
// topics.
func (m Meta) ForInput(s *graph.Sub, in *graph.Input) Meta {
	if !m.V1 {
		return m
	}
	m.Parts = slices.Clone(m.Parts)
	for slot, d := range s.Stores {
		name := NameHash(d.Full())
		if !in.Feeds(slot) {
			m.Parts = slices.DeleteFunc(m.Parts, func(p Part) bool { return p.Name == name })
		} else if p := m.Part(name); p != nil {
			*p = p.ForStore(d)
		}
	}
	for i, o := range s.Outputs {
		if o.Repartition && (in.Outputs == nil || slices.Contains(in.Outputs, i)) {
			m.Parts = append(m.Parts, Part{Name: NameHash(o.Full("")), Since: -1, Left: -1, Clocks: noClocks})
		}
	}
	return m
}

// ForStore returns the part of a store with today's format, if it has the one that release 098006a
// had for the same rows. The offset of a former input keeps that format, also in a later layout.
func (p Part) ForStore(d *state.Decl) Part {
	if p.Format == FormatHash(storeFormatV1(*d)) {
		p.Format = FormatHash(StoreFormat(d))
	}
	return p
}

// storeFormatV1 returns the StoreFormat that release 098006a had for the same rows.
func storeFormatV1(d state.Decl) string {
	if d.Cell > 0 { // a deduplication
		d.Key = fmt.Sprintf("windowed(%s,%v)", d.Key, millis(d.Cell))
	}
	return StoreFormat(&d)
}
