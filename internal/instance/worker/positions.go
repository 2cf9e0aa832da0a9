package worker

import (
	"bytes"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state"
)

// positions has what a task needs to commit the positions of changelogs.
type positions struct {
	keys []uint32 // by store: see meta.PositionKey
	// former is for stores that the inputs once fed, and that another sub-topology has now. Without
	// it, their task could not tell whether these inputs have written them last.
	former []meta.Position
	// header is empty, or the cluster.InputsHeader of the task's changelog records.
	header []engine.Header
}

// withHeader completes the headers of a changelog record.
func (p *positions) withHeader(headers []engine.Header) []engine.Header {
	if len(headers) == 0 {
		return p.header
	}
	return append(headers, p.header...)
}

// headerSize returns how many bytes withHeader adds.
func (p *positions) headerSize() (size int64) {
	for _, h := range p.header {
		size += int64(len(h.Key) + len(h.Value))
	}
	return size
}

// logOf returns the task's partition of a store's changelog, without bounds.
func (t *Task) logOf(d *state.Decl) changelog.Range {
	topic := t.logTopic(d)
	return changelog.Range{Topic: topic, Partition: t.taskID.Partition, ID: t.worker.env.Cluster.Topics.ID(topic)}
}

func (o *opener) openPositions() error {
	for _, d := range o.sub.Stores {
		log := o.logOf(d)
		o.positions.keys = append(o.positions.keys, meta.PositionKey(log.Topic, log.ID))
		inputs := o.env.Cluster.InputsHeaderFor(o.sub, log, o.env.atStart.committed)
		if inputs != nil {
			o.positions.header = []engine.Header{{Key: cluster.InputsHeader, Value: inputs}}
		}
	}
	for _, sub := range o.env.Graph.Subs {
		for _, d := range sub.Stores {
			if sub.ID == o.sub.ID || d.Source != "" {
				continue
			}
			err := o.keepFormerPosition(d)
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// keepFormerPosition adds a store of another sub-topology to positions.former, if an offset of the
// task lists it. If that offset has no position, the changelog's end is a safe upper bound.
func (o *opener) keepFormerPosition(d *state.Decl) (err error) {
	c, log, own := o.env.Cluster, o.logOf(d), o.ownOffsets()
	if !c.IsListed(own, log) || log.Partition >= c.Topics.Count(log.Topic) {
		return nil
	}
	next, ok := c.PositionOf(own, log)
	if !ok {
		err = o.wait("end of a changelog", func() (err error) {
			_, next, err = c.Changelogs.End(o.ctx, log.Topic, log.Partition)
			return err
		})
	}
	o.positions.former = append(o.positions.former, meta.Position{Log: meta.PositionKey(log.Topic, log.ID), Next: next})
	return err
}

// stagedPositions returns the positions after the open transaction, once it is acknowledged.
func (t *Task) stagedPositions() []meta.Position {
	all := slices.Clone(t.positions.former)
	for slot, d := range t.sub.Stores {
		if d.Source != "" { // such a store is restored only up to the committed offset
			continue
		}
		next := t.replica.Position(slot)
		if r := t.staged[slot]; r != nil {
			next = r.Offset + 1
		}
		all = append(all, meta.Position{Log: t.positions.keys[slot], Next: next})
	}
	return all
}

// stagedSlot returns a store with a changelog record in the open transaction, or -1.
func (t *Task) stagedSlot() int {
	return slices.IndexFunc(t.staged, func(r *kgo.Record) bool { return r != nil })
}

// addPositions is exactlyonce.Config.Amend. offered is the result of Offsets.
func (w *Worker) addPositions(offered []exactlyonce.Offset) []exactlyonce.Offset {
	defer w.gate.use()()
	all := make([]exactlyonce.Offset, 0, len(offered))
	for _, t := range w.tasks {
		var own []exactlyonce.Offset
		switch {
		case t.isOffered():
			own, offered = offered[:len(t.inputs)], offered[len(t.inputs):]
		case t.stagedSlot() >= 0: // changes without offsets would look like a lost commit
			own = t.offsets()
		default:
			continue
		}
		staged := t.stagedPositions()
		for n, i := range t.inputs {
			if !t.sub.Inputs[i].IsMatch() { // the anchor has them for all its topics
				own[n].Metadata = meta.WithPositions(own[n].Metadata, staged)
			}
		}
		all = append(all, own...)
	}
	return all
}

// wasCommitted is exactlyonce.Config.WasCommitted. It looks for a changelog record of the
// transaction. If there is none, or it cannot be read, the outcome stays in doubt.
func (w *Worker) wasCommitted(ctx context.Context) (isFound bool) {
	i := slices.IndexFunc(w.tasks, func(t *Task) bool { return t.stagedSlot() >= 0 })
	if i < 0 {
		w.isInDoubt = true
		return false
	}
	t := w.tasks[i]
	slot := t.stagedSlot()
	sent, log := t.staged[slot], t.logOf(t.sub.Stores[slot])
	log.From, log.End = sent.Offset, sent.Offset+1
	// A lost marker blocks the read, and is only repaired after this commit has returned.
	ctx, cancel := context.WithTimeout(ctx, evidenceWithin)
	defer cancel()
	err := w.env.Cluster.Read(ctx, log, func(r changelog.Record) error {
		isFound = bytes.Equal(r.Key, sent.Key) && bytes.Equal(r.Value, sent.Value)
		return nil
	})
	w.isInDoubt = err != nil
	return isFound
}

// reopenInDoubt reopens the tasks after an abort that only the offsets attest, so that they check
// these offsets. It reports whether it did.
func (w *Worker) reopenInDoubt() bool {
	mustReopen := w.isInDoubt && w.state == processing
	w.isInDoubt = false
	if !mustReopen {
		return false
	}
	for _, t := range slices.Clone(w.tasks) {
		w.callHooks(func() { w.env.Host.Reopen(t) }) // first, so that the stores stay open
		w.detach(t)
	}
	return true
}
