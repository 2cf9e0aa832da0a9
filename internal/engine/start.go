package engine

// Start says where an input begins at the first start on its topic: at its first record, or as the
// one field says that is set. Partitions and matches that come later begin at their first record.
type Start struct {
	Latest bool  // at the end
	Back   int64 // at the first record that is at most so many ms old
	At     int64 // at the first record of this time or later, in ms
}

// firstCountEntry is the entry of Meta.Sent with the number of partitions at the first start. Tasks
// commit one by one, so the offsets of other partitions alone do not show that a partition is new.
// Without the entry it counts as new, which loses no record.
const firstCountEntry = "/first"

// FirstCount returns for how many partitions of an input its Start holds. count is their number
// now. own are the committed offsets of its topic, and matches those of its pattern's topics.
func FirstCount(count int32, own, matches []Committed) (n int32) {
	hasRun := false
	for _, c := range own {
		if c.Known && !c.Meta.Foreign {
			hasRun, n = true, max(n, int32(c.Meta.Sent[firstCountEntry]))
		}
	}
	for _, c := range matches { // a pattern with another name or number of partitions has a new anchor
		_, wasMatch := c.Meta.Sent[topicEntry]
		hasRun = hasRun || wasMatch
	}
	if !hasRun {
		return count
	}
	return n
}

// SetFirstCount makes the task commit a result of FirstCount with the offsets of an input.
func (t *Task) SetFirstCount(input int, n int32) { t.inputParts[input].firstCount = n }
