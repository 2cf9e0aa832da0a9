package local

import (
	"cmp"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/order"
)

// Origin is the record of a user's topic from which a record follows.
type Origin struct {
	*Partition // nil if time has caused the record, or if it was on its way at the savepoint
	Offset     int64
	// IsKept is set if the record has waited in an operator, and the one at Offset has released it.
	IsKept bool
}

// running is a task of a Replay.
type running struct {
	Task
	replay                     *Replay
	byInput, sources, internal []*queue
	last                       Origin      // of the present step, with Hooks.Step
	lastRec                    engine.Rec  // its record; Input is -1 without one
	isReady                    bool        // it is in Replay.ready
	head                       int64       // event time of the next record of its sources
	place                      order.Place // of its next record, when byHead last asked
	index                      int         // in Replay.heads
	caps                       caps

	taken map[taken]Origin // of the records whose calls may be under way; nil if calls block
}

// queue is an input of a task.
type queue struct {
	Partition
	task  *running
	input int

	limit int64 // of a source: how far it is read now

	timestamps []int64 // of a source: ends with those of the records in the queue

	origins []Origin // of a repartition topic, by offset
	first   int64    // the offset of origins[0]
}

// sent is a record on its way to a repartition topic.
type sent struct {
	engine.Record
	to   *queue
	from Origin
}

// outbox has the records on their way. The garbage collector frees a chunk when all are processed.
type outbox struct {
	list  []sent
	chunk []byte
}

func (o *outbox) keep(b []byte) []byte {
	if b == nil {
		return nil
	}
	if o.chunk == nil || cap(o.chunk)-len(o.chunk) < len(b) {
		o.chunk = make([]byte, 0, max(64<<10, len(b)))
	}
	at := len(o.chunk)
	o.chunk = append(o.chunk, b...)
	return slices.Clip(o.chunk[at:])
}

// origin returns that of the record that the task is processing.
func (t *running) origin() (o Origin) {
	if t.Task.Task == nil || t.Current().IsInitializing() {
		return o
	}
	rec := t.Current().Rec()
	if rec.Input < 0 {
		o = t.last
		o.IsKept = o.IsKept || !t.replay.isPreparing
		return o
	}
	q := t.byInput[rec.Input]
	if first, ok := t.taken[taken{rec.Input, rec.Offset}]; ok {
		o = first
	} else if !t.Sub.Inputs[rec.Input].Repartition {
		o = Origin{Partition: &q.Partition, Offset: rec.Offset}
	} else if i := rec.Offset - q.first; i >= 0 && i < int64(len(q.origins)) {
		o = q.origins[i]
	}
	o.IsKept = o.IsKept || rec.Kept
	return o
}

// Emit implements engine.Sink.
func (t *running) Emit(topic string, partition int32, key, value []byte, at int64, headers []engine.Header) error {
	r, rec := t.replay, engine.Record{Key: key, Value: value, Time: at, Headers: headers}
	if to := r.queues[topic]; to != nil {
		if partition < 0 {
			partition = t.Partition % int32(len(to))
		}
		r.send(to[partition], rec, t.origin())
	} else if err := r.output(topic, partition, rec); err != nil {
		current.Fatal(err) // no policy may skip the record for this
	}
	return nil
}

func (h *Hooks) output(topic string, partition int32, rec engine.Record) (err error) {
	if h.Output != nil {
		err = h.Output(topic, rec)
	}
	if h.Produced != nil && err == nil {
		err = h.Produced(topic, partition, rec)
	}
	return err
}

func (r *Replay) send(to *queue, rec engine.Record, from Origin) {
	if r.Sent != nil {
		r.Sent(to.task.Sub.Inputs[to.input], rec, from)
	}
	o := &r.outbox
	rec.Key, rec.Value, rec.Headers = o.keep(rec.Key), o.keep(rec.Value), slices.Clone(rec.Headers)
	for i := range rec.Headers {
		rec.Headers[i].Value = o.keep(rec.Headers[i].Value)
	}
	o.list = append(o.list, sent{rec, to, from})
}

// deliver gives a record to its task.
func (r *Replay) deliver(s *sent) error {
	q, t := s.to, s.to.task
	s.Offset = t.Inputs().Position(q.input)
	if t.Inputs().Buffered(q.input) == 0 {
		q.origins, q.first = q.origins[:0], s.Offset
	} else if done := t.Inputs().Next(q.input) - q.first; done > 0 { // a topic that sorts is never empty
		q.origins, q.first = q.origins[done:], q.first+done
	}
	q.origins = append(q.origins, s.from)
	r.wake(t)
	return q.add(&s.Record)
}

// add appends a record to a repartition topic.
func (q *queue) add(rec *engine.Record) (err error) {
	t := q.task
	if t.replay.Queued != nil && t.Sub.Inputs[q.input].IsSorted {
		err = t.replay.Queued(q.Partition, rec, t.Inputs().Next(q.input))
	}
	t.Add(q.input, []engine.Record{*rec}, rec.Offset+1, -1)
	return err
}

// post delivers the outbox.
func (r *Replay) post() error {
	o := &r.outbox
	for i := range o.list {
		if err := r.deliver(&o.list[i]); err != nil {
			return err
		}
	}
	o.list = o.list[:0]
	return nil
}

// flush processes what was sent outside a step, as by a commit, before the tasks that are ready.
func (r *Replay) flush() error {
	waiting := r.ready
	r.ready = nil
	for o := &r.outbox; len(o.list) > 0; {
		batch := o.list
		o.list = nil
		for i := range batch {
			if err := cmp.Or(r.deliver(&batch[i]), r.drain()); err != nil {
				return err
			}
		}
	}
	r.ready = waiting
	return r.drain()
}

// next fills the queues of a task's sources, and returns the one with the earliest record, or nil.
// It sets t.head.
func (t *running) next() (first *queue, _ error) {
	var least order.Place
	for _, q := range t.sources {
		at, ok, err := t.NextTime(q.input)
		for err == nil && (!ok || t.Inputs().IsTurnOpen(q.input)) && t.Inputs().Position(q.input) < q.limit {
			recs, next, fetchErr := t.replay.Fetch(q.Partition, Range{t.Inputs().Position(q.input), q.limit})
			if fetchErr != nil {
				return nil, fetchErr
			}
			q.timestamps = slices.Delete(q.timestamps, 0, len(q.timestamps)-t.Inputs().Buffered(q.input))
			for i := range recs {
				q.timestamps = append(q.timestamps, recs[i].Time)
			}
			t.Add(q.input, recs, next, -1)
			at, ok, err = t.NextTime(q.input)
		}
		if err != nil {
			return nil, err
		}
		if !ok {
			continue
		}
		if place := t.Inputs().HeadPlace(q.input); first == nil || place.Compare(&least) < 0 {
			first, least, t.head = q, place, at
		}
	}
	return first, nil
}

// hasWork reports whether a task can go on without a record of its sources.
func (t *running) hasWork() (bool, error) {
	if t.Wait(t.Env().Wall()).Reason == engine.DueFirst {
		return true, nil
	}
	for _, q := range t.internal {
		if t.Inputs().Buffered(q.input) > 0 {
			if _, ok, err := t.NextTime(q.input); ok || err != nil {
				return ok, err
			}
		}
	}
	return false, nil
}
