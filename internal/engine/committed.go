package engine

// Committed is the committed offset of an input of a task.
type Committed struct {
	Next        int64 // offset to go on from; -1 if nothing is committed
	LeaderEpoch int32 // of the last record before Next; -1 if it is not known
	// Known is set if kolk or Kafka Streams committed the offset. Otherwise Meta is empty.
	Known bool
	Meta  Meta
}

// Behind reports whether a part of Meta lacks records before the offset, because another version of
// the application read on without it.
func (c *Committed) Behind(p *Part) bool {
	return p.Left >= 0 && (p.Left < c.Next || c.Meta.Sent[anchorEntry] != 0)
}

// Since returns the event time, in ms, from which on a part has all records of the input. It
// returns -1 if no record is missing. own is set if Kafka Streams has no such part.
func (c *Committed) Since(name uint32, own bool) int64 {
	p := c.Meta.Part(name)
	switch {
	case p != nil && !c.Behind(p):
		return p.Since
	case c.Meta.Foreign && !own:
		return -1
	}
	// The part is new, or another version of the application read on without it.
	return c.Meta.PartitionTime
}

// StreamTime returns the committed stream time of a windowed aggregation or a deduplication.
func (p *Part) StreamTime() int64 { return p.Clocks[timeClock] }
