package topologytest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/intake"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/token"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// Send is kolk.App.Send for the test of a handler. The record gets its time as with Input.Send. A
// read with the token calls CatchUp and Commit if the record is not committed yet. That read fails
// while MaxIdle holds back that record, or any that the topology has sent towards the store.
func (d *Driver) Send[K comparable, V any](
	ctx context.Context, topic topology.Topic[K, V], key K, value V,
) (store.Token, error) {
	d.t.Helper()
	return d.SendRecords(ctx, topic, processor.Record[K, V]{Key: key, Value: value})
}

// SendRecords is kolk.App.SendRecords for the test of a handler.
func (d *Driver) SendRecords[K comparable, V any](
	ctx context.Context, topic topology.Topic[K, V], records ...processor.Record[K, V],
) (store.Token, error) {
	d.t.Helper()
	defer d.change()()
	name, encoded := topic.Name(), make([]engine.Encoded, len(records))
	err := d.maySend(ctx, name)
	for i := 0; i < len(records) && err == nil; i++ {
		r := records[i]
		encoded[i], err = engine.Encode(engine.TopicCodecsOf(topic), r.Key, r.NullKey, r.Value, d.partitions(name))
		if err == nil {
			err = d.intakeOf(name).Fit(&encoded[i], r.Headers, d.partitions(name))
		}
		if !r.Time.IsZero() && r.Time.UnixMilli() < 0 {
			err = fmt.Errorf("a record has the time %v; Kafka has no times before 1970", r.Time.UTC())
		}
	}
	if err != nil {
		return "", fmt.Errorf("topologytest: send to topic %q: %w", name, err)
	}
	var marks []state.Mark
	for i, e := range encoded {
		at, p := d.next, max(e.Partition, 0)
		if !records[i].Time.IsZero() {
			at = records[i].Time.UnixMilli()
		}
		next := d.log(name).end(p) + d.deferred.count(name, p) + 1
		marks = append(marks, state.Mark{Topic: name, Partition: p, Next: next})
		d.send(name, p, e.Key, e.Value, at, engine.HeadersOf(&records[i].Headers))
	}
	return store.Token(token.Format(marks)), nil
}

// intakeOf returns the checks of an input. They are kept, because they bind its serdes.
func (d *Driver) intakeOf(topic string) *intake.Topic {
	if d.inputs[topic] == nil {
		d.inputs[topic] = intake.Config{Graph: d.graph, Application: Application, ForSerdes: context.Background}.Topic(topic)
	}
	return d.inputs[topic]
}

var errEnded = errors.New("the test has ended or failed")

func (d *Driver) maySend(ctx context.Context, topic string) error {
	d.t.Helper()
	switch {
	case d.failed || d.isClosed:
		return errEnded
	case !d.graph.Takes(Application, topic):
		return errors.New("the topology does not read it")
	case !d.reads(topic):
		d.takeUp(topic)
	}
	return context.Cause(ctx)
}

// await refuses a token as an application would, or commits its records.
func (d *Driver) await(w *token.Wait, store string) error {
	d.t.Helper()
	route, last := progress.NewRoute(d.graph, Application, store), -1
	for _, m := range w.Marks {
		_, err := route.Entry(m.Topic)
		if err == nil {
			err = token.Check(m, [16]byte{}, d.partitions(m.Topic))
		}
		l, end := d.logs[m.Topic], int64(0)
		if err == nil && l != nil {
			end = l.end(m.Partition)
		}
		if err == nil {
			err = token.CheckEnd(m, end)
		}
		if err != nil {
			return err
		}
		last = max(last, l.parts[m.Partition][m.Next-1].input)
	}
	if w.Err != nil {
		return w.Err
	}
	if last >= d.settled || d.speeds != nil || d.checkCommitted(route, w.Marks) != nil {
		d.catchUp(d.anySpeed)
		d.commit(true)
		d.changed.Raise()
	}
	if refusal := route.RefusalIfChosen(w.Marks); refusal != nil && d.hasChosenHop(route) {
		return refusal
	}
	return d.checkCommitted(route, w.Marks)
}

// hasChosenHop reports whether a ToEach has written a topic of a route.
func (d *Driver) hasChosenHop(route *progress.Route) bool {
	for _, t := range d.tasks {
		chosen := t.Drops().Chosen()
		for _, h := range route.Hops {
			if chosen != nil && slices.ContainsFunc(h.Choices, chosen.MayHave) {
				return true
			}
		}
	}
	return false
}

// checkCommitted returns an error if a task of a route has yet to commit a record before a mark, or
// one that the topology has made of the test's records before the last commit.
func (d *Driver) checkCommitted(route *progress.Route, marks []state.Mark) error {
	for _, t := range d.tasks {
		for _, i := range t.Started {
			in := t.Sub.Inputs[i]
			topic, hop := in.Full(Application), cmp.Or(in.Match.Anchor, in).Full(Application)
			isOnRoute := slices.ContainsFunc(route.Hops, func(h *progress.Hop) bool { return h.Topic == hop })
			committed := d.group.Offsets[local.Partition{Topic: topic, Number: t.Partition}].Next
			for l, at := d.log(topic), max(committed, 0); isOnRoute && at < l.end(t.Partition); at++ {
				covers := func(m state.Mark) bool { return m.Topic == topic && m.Partition == t.Partition && at < m.Next }
				e := l.parts[t.Partition][at]
				if !e.aborted && (slices.ContainsFunc(marks, covers) || !e.sent && e.input >= 0 && e.input < d.settled) {
					return fmt.Errorf("%w: task %s has not taken offset %d of %s; with MaxIdle, call Advance first",
						context.DeadlineExceeded, t.ID, at, topic)
				}
			}
		}
	}
	return nil
}
