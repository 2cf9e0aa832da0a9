package engine

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/state"
)

// Restore applies a committed changelog record to a store. Records must come in order of offset.
func (t *Task) Restore(slot int, key, value []byte, at int64) error {
	return t.Load(nil, slot, key, value, at)
}

// Load is Restore through the bulk loader of an empty backend, unless the loader is nil.
func (t *Task) Load(to state.Loader, slot int, key, value []byte, at int64) (err error) {
	defer t.recoverError("restore", &err)
	return t.stores.Restore(to, slot, key, value, at)
}

// SourceOf returns the input whose topic serves as a store's changelog; -1 if the store has a
// changelog of its own.
func (t *Task) SourceOf(slot int) int {
	d := t.Sub.Stores[slot]
	if d.Source == "" {
		return -1
	}
	return slices.Index(t.inputs, d.Source)
}

// SourceRow turns a processed record into the row that it has left in a table whose source topic
// serves as its changelog. If it has left none, ok is false and r stays. The source decodes the
// record as it did then, but nothing is counted, logged or sent again. partitionTime is the
// PartitionTime of the input's committed offset.
func (t *Task) SourceRow(input int, r *Record, partitionTime int64) (ok bool, err error) {
	if r.Key == nil {
		return false, nil
	}
	defer t.current.EndRestore()
	defer t.recoverError("restore", &err)
	reader := t.sources[input].reader
	t.queues.RestorePartitionTime(input, partitionTime)
	t.current.BeginRestore(input, r, t.Sub.Inputs[input].Node)
	t.isDecoding = true
	at, isDecoded := reader.Decode(r)
	t.isDecoding = false
	if !isDecoded {
		return false, nil
	}
	// The record was dropped because its event time was too far ahead. Otherwise partitionTime
	// would be at least this time.
	if t.env.MaxAhead > 0 && partitionTime >= 0 && at > partitionTime {
		return false, nil
	}
	key, value, err := reader.Row()
	if err != nil {
		current.Fatal(t.current.Wrap("restore", t.current.Node(), err))
	}
	r.Key, r.Value, r.Time = key, value, at
	return true, nil
}
