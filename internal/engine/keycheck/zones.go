package keycheck

import (
	"reflect"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/codec/shape"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/state"
)

// Zones looks for times outside UTC in the JSON keys of a store. One moment in two zones is two
// keys. They are usually in different partitions, so no task could wait until it has seen both.
// The zero value is ready.
type Zones struct{ hasBegun, isDone bool }

// Finds reports whether the key of a changelog record is the first with such a time.
func (z *Zones) Finds(d *state.Decl, key []byte) bool {
	if !z.hasBegun {
		z.hasBegun, z.isDone = true, !mayHaveTimeInKeys(d)
	}
	if z.isDone {
		return false
	}
	z.isDone = hasZoneOffset(key)
	return z.isDone
}

func mayHaveTimeInKeys(d *state.Decl) bool {
	serdes := d.KeySerdes
	if d.Elements != nil { // the members of a distinct count are in its keys
		serdes = slices.Concat(serdes, d.ValueSerdes)
	}
	for _, t := range shape.In(serdes...) {
		for _, n := range t.Nodes {
			if n.Go == reflect.TypeFor[time.Time]() {
				return true
			}
		}
	}
	return false
}

// hasZoneOffset reports whether a JSON string in key ends as in +01:00.
func hasZoneOffset(key []byte) bool {
	for rest := key; len(rest) >= len(`+01:00"`); rest = rest[1:] {
		isSign := rest[0] == '+' || rest[0] == '-'
		if isSign && rest[3] == ':' && rest[6] == '"' {
			return true
		}
	}
	return false
}

// ZoneNotice returns the notice for a store in which Zones has found a time.
func ZoneNotice(d *state.Decl) notice.Notice {
	return notice.Notice{Kind: notice.KeyZone, Store: d.Name, Subject: "keys of store " + d.Name,
		Problem: "a key has a time that is not in UTC; in JSON, the same moment in another zone is another key",
		Remedy:  "unless all keys have the same zone, call UTC on the time (docs/keys.md#times-in-keys)"}
}
