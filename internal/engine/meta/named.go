package meta

import (
	"slices"
	"strings"
)

// named is a number as the map of Kafka Streams and the clocks store it.
type named struct {
	name  string
	value int64
}

// unknownName is the name of an entry that only another release knows.
type unknownName string

func sorted(all []named) []named {
	slices.SortFunc(all, func(a, b named) int { return strings.Compare(a.name, b.name) })
	return all
}

// appendEntries appends the map of Kafka Streams to an empty list, in the order of the names.
func (m *Meta) appendEntries(all []named, hasRoom bool) []named {
	for _, r := range entryFields {
		if n := r.field(m); n.IsSet && (hasRoom || r.room == stays) {
			all = append(all, named{r.name, n.Value})
		}
	}
	if hasRoom {
		for store, at := range m.Finals {
			all = append(all, named{store, at})
		}
		for name, n := range m.Unknown {
			all = append(all, named{string(name), n})
		}
	}
	return sorted(all)
}

func (m *Meta) dropSpareEntries() (hadAny bool) {
	for _, r := range entryFields {
		if n := r.field(m); n.IsSet && r.room == spare {
			*n, hadAny = Number{}, true
		}
	}
	return hadAny
}

// appendClocks is appendEntries for the clocks.
func (m *Meta) appendClocks(all []named) []named {
	for _, r := range clockFields {
		if n := r.field(m); n.IsSet {
			all = append(all, named{r.name, n.Value})
		}
	}
	for c, at := range m.Clocks {
		all = append(all, named{c.name, at})
	}
	return sorted(all)
}

// setField reports whether one of some rows has the name, and sets its field.
func (m *Meta) setField(among []*row, name string, n int64) bool {
	for _, r := range among {
		if r.name == name {
			*r.field(m) = Some(n)
			return true
		}
	}
	return false
}

func (m *Meta) decodeEntry(name string, n int64) {
	if m.setField(entryFields, name, n) {
		return
	}
	if entryRows[unknownEntries].matches(name) { // no store has a slash in its name
		put(&m.Unknown, unknownName(name), n)
	} else {
		m.SetFinal(name, n)
	}
}

func (m *Meta) decodeClock(name string, at int64) {
	if !m.setField(clockFields, name, at) {
		m.SetClock(Clock{name}, at)
	}
}

// SetFinal sets a time in Finals.
func (m *Meta) SetFinal(store string, at int64) { put(&m.Finals, store, at) }

func put[K comparable, V any](into *map[K]V, key K, value V) {
	if *into == nil {
		*into = make(map[K]V)
	}
	(*into)[key] = value
}
