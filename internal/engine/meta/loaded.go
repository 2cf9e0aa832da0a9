package meta

// LoadEnd returns the first offset of a table's partition that is not loaded first. end is the
// present end.
func (m *Meta) LoadEnd(partition int32, end int64) int64 {
	if committed, ok := m.Marked().LoadEnd.Get(); ok {
		return max(committed, 0)
	}
	count := m.Source.LoadedCount.Or(0)
	isAdded := count > 0 && int64(partition) >= count
	if isAdded || m.PartitionTime >= 0 {
		return 0
	}
	return max(end, 0)
}
