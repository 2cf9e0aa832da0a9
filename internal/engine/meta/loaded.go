package meta

// LoadedCount returns how many partitions of a table are loaded first, given the offsets of all.
func LoadedCount(offsets []Committed) int32 {
	for _, c := range offsets {
		if n, ok := c.Meta.Source.LoadedCount.Get(); ok {
			return int32(n)
		}
	}
	return int32(len(offsets))
}

// LoadEnd returns the first offset of a table's partition that is not loaded first. end is the
// present end, and isAdded says that the partition is beyond LoadedCount.
func (m *Meta) LoadEnd(end int64, isAdded bool) int64 {
	if committed, ok := m.Marked().LoadEnd.Get(); ok {
		return max(committed, 0)
	}
	if isAdded || m.PartitionTime >= 0 {
		return 0
	}
	return max(end, 0)
}
