package engine

import "github.com/kolkstreams/kolk/internal/state"

// Restore applies a committed changelog record to a store. Records must come in order of offset.
func (t *Task) Restore(slot int, key, value []byte, at int64) error {
	return t.Load(nil, slot, key, value, at)
}

// Load is Restore through the bulk loader of an empty backend, unless the loader is nil.
func (t *Task) Load(to state.Loader, slot int, key, value []byte, at int64) (err error) {
	defer t.recoverError("restore", &err)
	return t.stores.Restore(to, slot, key, value, at)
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
	t.current.BeginRestore(input, r, t.Sub.Inputs[input].Node)
	return t.readers.Row(input, r, partitionTime), nil
}
