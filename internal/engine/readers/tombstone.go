package readers

import "github.com/kolkstreams/kolk/internal/engine/input"

// TakeTombstone gives the operators a tombstone that the topic of an input no longer has. It has
// the time of the partition and no offset, as if a timer sent it. Call it between two records.
func (t *Set) TakeTombstone(i int, key []byte) error {
	queues, reader := t.env.Queues, t.sources[i].reader
	r := &input.Record{Key: key, Time: max(t.env.Clocks.View().PartitionTime(i), 0), Offset: queues.Next(i)}
	if queues.IsDecoded(i) { // the reader holds the head, which would be processed as a tombstone
		defer t.peekTime(i, queues.Head(i))
	}
	t.beginDecoding(i, r)
	if _, err := reader.Peek(r); err != nil {
		return err
	}
	t.env.Current.BeginTimer(r.Time)
	rec := t.env.Current.Rec()
	rec.RawKey = key
	reader.Process(rec)
	return nil
}
