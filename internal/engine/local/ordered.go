package local

import (
	"fmt"
	"math"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/order"
)

// The replay of an ordered topology needs no frontier. It sees all queues, and always runs the task
// that has the least place.

func (r *Replay) isOrdered() bool { return r.group.Surveyor.Plan.IsOneLog() }

// loadSorted fills the queues of sorted topics from the savepoint. Their records wait there, since
// sources may have earlier ones.
func (r *Replay) loadSorted() error {
	for _, in := range r.Graph.Inputs() {
		if !in.IsSorted || !r.isOrdered() {
			continue
		}
		queues := r.queues[in.Full(r.Env.App)]
		err := r.Unread(in, func(partition int32, rec *engine.Record) error {
			q := queues[partition]
			rec.Offset = q.task.Inputs().Position(q.input)
			q.first = rec.Offset + 1
			return q.add(rec)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// sendUnsorted processes what the other repartition topics had at the savepoint.
func (r *Replay) sendUnsorted(in *graph.Input) error {
	isSorted := in.IsSorted && r.isOrdered()
	if !in.Repartition || isSorted {
		return nil
	}
	queues := r.queues[in.Full(r.Env.App)]
	return r.Unread(in, func(partition int32, rec *engine.Record) error {
		q := queues[partition]
		rec.TrimStamp()
		r.send(q, *rec, Origin{})
		return r.finish()
	})
}

// surveyTimers makes the first survey, if a task must know from it whether a processor upstream has
// periodic timers. Until then its clocks would not follow the places, and no row would expire.
func (r *Replay) surveyTimers() error {
	mustKnow := func(in *graph.Input) bool { return in.IsSorted && in.Delay == graph.MaybeTimers }
	if r.commits > 0 || !r.isOrdered() || !slices.ContainsFunc(r.Graph.Inputs(), mustKnow) {
		return nil
	}
	r.group.IsCaughtUp = true // no task asks before it has a record
	_, err := r.commit()
	r.group.IsCaughtUp = false
	return err
}

// nextInLog returns the input with the task's earliest record, or nil. It sets t.place.
func (t *running) nextInLog() (*queue, error) {
	first, err := t.next()
	if first != nil {
		t.place = t.Inputs().HeadPlace(first.input)
	}
	if err != nil || !t.replay.isOrdered() {
		return first, err
	}
	q, place, err := t.nextInternal()
	if q != nil && (first == nil || place.Compare(&t.place) < 0) {
		first, t.place = q, place
	}
	if !t.mayTake(first) {
		return nil, err
	}
	return first, err
}

// mayTake reports whether there is an input, and Config.Until does not keep its records waiting.
func (t *running) mayTake(q *queue) bool { return q != nil && !t.Inputs().KeepsWaiting(q.input) }

// checkWaiting returns an error if Config.Until has also held back records that the goal includes.
func (r *Replay) checkWaiting() error {
	for _, t := range r.tasks {
		if _, ok := r.Until[t.ID]; !ok {
			continue
		}
		for _, q := range slices.Concat(t.sources, t.internal) {
			if t.mayTake(q) && t.Inputs().Buffered(q.input) > 0 {
				return fmt.Errorf("task %s has taken records of %s before earlier ones that still wait; "+
					"run the command again", t.ID, q.Topic)
			}
		}
	}
	return nil
}

// nextInternal returns the repartition topic with the task's earliest record, or nil.
func (t *running) nextInternal() (first *queue, least order.Place, err error) {
	for _, q := range t.internal {
		hasHead := t.Inputs().Buffered(q.input) > 0
		if hasHead && !t.Sub.Inputs[q.input].IsSorted {
			_, hasHead, err = t.NextTime(q.input)
		}
		if err != nil {
			return nil, least, err
		}
		if !hasHead {
			continue
		}
		if place := t.Inputs().HeadPlace(q.input); first == nil || place.Compare(&least) < 0 {
			first, least = q, place
		}
	}
	return first, least, nil
}

// reach lets drainInOrder take all results of the source record with a place.
func (r *Replay) reach(p order.Place) {
	p.Path = math.MaxUint64
	if p.Compare(&r.reached) > 0 {
		r.reached = p
	}
}

// readRest takes the records that wait for a later source record, when there is none. The last
// steps of read can have sent them.
func (r *Replay) readRest() error {
	for before := int64(-1); r.isOrdered() && !r.isCutShort && r.steps > before; {
		before = r.steps
		if err := r.read(); err != nil {
			return err
		}
	}
	return nil
}

// settleRest is settle, and also takes what the clocks then send to repartition topics. It would
// wait for a later source record otherwise.
func (r *Replay) settleRest() error {
	for {
		if err := r.settle(); err != nil {
			return err
		}
		before := r.steps
		if err := r.readRest(); err != nil || r.steps == before {
			return err
		}
	}
}

// drainInOrder is drain for an ordered topology.
func (r *Replay) drainInOrder() error {
	for {
		t, err := r.earliestReady()
		if t != nil {
			err = t.raiseCaps()
		}
		if t != nil && err == nil {
			err = r.step(t)
		}
		if t == nil || err != nil {
			return err
		}
	}
}

// earliestReady returns the ready task with the least place, or else one that has something due. It
// removes those that have neither.
func (r *Replay) earliestReady() (best *running, _ error) {
	least := r.reached
	for _, t := range slices.Backward(r.ready) {
		q, place, err := t.nextInternal()
		switch {
		case err != nil:
			return nil, err
		case t.mayTake(q) && place.Compare(&least) <= 0:
			best, least = t, place
		case t.mayTake(q) && place.Compare(&r.reached) <= 0:
		case t.Wait(t.Env().Wall()).Reason != engine.DueFirst:
			t.isReady = false
			// Else the record would wait for the task's next one, and later records would overtake it
			// downstream.
			if t.mayTake(q) {
				r.heads.note(t, place)
			}
		case best == nil:
			best = t
		}
	}
	r.ready = slices.DeleteFunc(r.ready, func(t *running) bool { return !t.isReady })
	return best, nil
}
