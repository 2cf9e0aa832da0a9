package pause

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// round is one look of the coordinator at the acknowledgements of an order.
type round struct {
	*Agent
	order   *Order
	graph   *graph.Graph
	acks    map[string]Ack
	missing []string // tasks
}

// coordinate moves a pause to its next stage, if all tasks are ready for that.
func (a *Agent) coordinate(ctx context.Context, o *Order) error {
	r := round{Agent: a, order: o, graph: a.c.Resolved(), acks: make(map[string]Ack)}
	entries, _ := a.log.Entries()
	for _, s := range r.graph.Subs {
		processes := a.c.Members() // an instance without tasks leads before this is set
		for partition := range a.c.Topics.Tasks(s) {
			task := s.TaskID(partition)
			if ack, ok := ackOf(entries, task); ok && ack.Epoch == o.Epoch && slices.Contains(processes, ack.Process) {
				r.acks[task] = ack
			} else {
				r.missing = append(r.missing, task)
			}
		}
	}
	a.mu.Lock()
	tells := time.Since(a.since) >= tellAfter
	if tells {
		a.since = time.Now()
	}
	a.mu.Unlock()
	for _, p := range o.Pauses {
		if p.Stage == Paused {
			continue
		}
		stage, n, err := r.next(ctx, &p)
		n.ID = p.ID
		isTold := func(x Pause) bool { return x.ID == p.ID && x.Waits == n.Waits }
		switch {
		case err != nil:
			return err
		case stage != None:
			return a.log.Put(ctx, map[string]any{p.key(stage): n})
		case tells && !slices.ContainsFunc(parse(entries), isTold):
			return a.log.Put(ctx, map[string]any{p.key(waitsNote): n})
		}
	}
	return nil
}

// next returns the note to write for a pause. The stage is None if the pause must wait.
func (r *round) next(ctx context.Context, p *Pause) (_ Stage, n note, err error) {
	if len(r.missing) > 0 {
		return None, note{Waits: fmt.Sprintf("%d of %d tasks still work, restore or have no instance, such as %s",
			len(r.missing), len(r.missing)+len(r.acks), r.missing[0])}, nil
	}
	r.eachInput(func(ack Ack, in *graph.Input, topic string) {
		limit := p.limit(topic, ack.Partition, r.graph.IsSource(in))
		if limit != engine.NoLimit && ack.Next[topic] < limit && p.Stage < Stopping {
			n.Waits = fmt.Sprintf("%s/%d has not come to offset %d", topic, ack.Partition, limit)
		}
	})
	switch {
	case n.Waits != "":
		return None, n, nil
	case p.Stage == Approaching:
		return Draining, n, nil
	case p.Stage == Draining && p.End != nil && r.order.Round() == nil:
		return None, note{Waits: "another pause must end first"}, nil
	}
	// The order matters: a task that rested at an end which was read later has got nothing since.
	ends, err := r.c.Ends(ctx, slices.DeleteFunc(r.written(), r.graph.IsSource))
	if err != nil {
		return None, n, err
	}
	r.eachInput(func(ack Ack, _ *graph.Input, topic string) {
		left := max(0, min(ends[topic][ack.Partition], r.order.Limit(topic, ack.Partition, false))-ack.Next[topic])
		if n.Unread += left; left > 0 && (!ack.IsBlocked || len(p.At)+len(p.Others) > 0) {
			n.Waits = fmt.Sprintf("%s/%d is not drained", topic, ack.Partition)
		}
		// The holder of a pause at offsets would take the results of these records for sent.
		if place, waits := ack.Waiting[topic]; waits && p.At != nil && (p.Until == nil || place <= *p.Until) {
			n.Waits = fmt.Sprintf("another pause keeps records of %s/%d waiting", topic, ack.Partition)
		}
	})
	switch {
	case p.Stage == Stopping:
		return Paused, note{Unread: n.Unread, Tasks: slices.Sorted(maps.Keys(r.acks))}, nil
	case n.Waits != "":
		return None, n, nil
	}
	if task, err := r.unsettled(ctx); task != "" || err != nil {
		return None, note{Waits: "task " + task + " has not seen the last commits of the others"}, err
	}
	return Stopping, note{}, nil
}

// unsettled returns a task whose clocks a new survey may move: something was committed since its
// last.
func (r *round) unsettled(ctx context.Context) (task string, err error) {
	var s *progress.Survey
	for _, task := range slices.Sorted(maps.Keys(r.acks)) {
		seen := r.acks[task].Survey
		if seen != 0 && s == nil {
			if s, err = r.host.Survey(ctx); s == nil {
				return "", err
			}
		}
		if seen != 0 && seen != s.Digest() {
			return task, nil
		}
	}
	return "", nil
}

// written returns the inputs so that Cluster.Ends gives their high watermarks: the markers of the
// last commit may still be on their way.
func (r *round) written() (all []*graph.Input) {
	for _, in := range r.graph.Inputs() {
		all = append(all, &graph.Input{Topic: in.Topic, Linked: true})
	}
	return all
}

func (r *round) eachInput(visit func(ack Ack, in *graph.Input, topic string)) {
	for _, s := range r.graph.Subs {
		for _, in := range s.Inputs {
			topic := in.Full(r.c.Application)
			for partition := range r.c.Topics.Count(topic) {
				if ack, ok := r.acks[s.TaskID(partition)]; ok {
					visit(ack, in, topic)
				}
			}
		}
	}
}
