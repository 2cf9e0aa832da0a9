package pause

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// UntilEnd is the holder of the lease of "run --until-end". Its offsets are the end of the input,
// and it is moved once for each progress.Round.
const UntilEnd = "until-end"

// End is the part of a request that ends the input.
type End struct {
	Round progress.Round
	// Goals has, by the ID of a sub-topology, a goal that replaces that of Round.
	Goals map[int]int64 `json:",omitzero"`
	// IsDone tells the other processes of the command that they may exit.
	IsDone bool `json:",omitzero"`
}

// Ending returns the pause that ends the input, or nil.
func (o *Order) Ending() *Pause {
	for i := range o.Pauses {
		if end := o.Pauses[i].End; end != nil && !end.IsDone {
			return &o.Pauses[i]
		}
	}
	return nil
}

// Round returns the round that tasks must run now, or nil. It waits for other pauses, which would
// stop the tasks before they have reached its goal.
func (o *Order) Round() *progress.Round {
	p := o.Ending()
	if p == nil || p.Stage != Draining {
		return nil
	}
	if slices.ContainsFunc(o.Pauses, func(other Pause) bool { return other.ID != p.ID && other.Stage >= Draining }) {
		return nil
	}
	return &p.End.Round
}

// RoundOf is Round with the goal of a sub-topology.
func (o *Order) RoundOf(sub int) *progress.Round {
	if o.Round() == nil {
		return nil
	}
	end := o.Ending().End
	r := end.Round
	if goal, ok := end.Goals[sub]; ok {
		r.Goal = goal
	}
	return &r
}

// IsAdvancing reports whether the input is read to its end, and event time is being advanced.
func (o *Order) IsAdvancing() bool {
	p := o.Ending()
	return p != nil && p.End.Round.Goal >= 0
}

// SourceEnds returns where the topics end that only others write. It fails if the application
// cannot be paused.
func (c *Client) SourceEnds(ctx context.Context, g *graph.Graph) (Offsets, error) {
	if err := c.mayPause(ctx, g); err != nil {
		return nil, err
	}
	topics, err := c.matches(ctx, g)
	if err != nil {
		return nil, err
	}
	for _, in := range g.Inputs() {
		if g.IsSource(in) {
			topics = append(topics, in.Name)
		}
	}
	if len(topics) == 0 {
		return nil, errors.New("no topic that only others write is an input, so the input has no end; " +
			"check the topic patterns, or run without --until-end")
	}
	if err := c.checkExist(ctx, topics); err != nil {
		return nil, err
	}
	return c.EndsAtOnce(ctx, topics)
}

// WrittenEnds is like Ends, but does not stop at open transactions.
func (c *Client) WrittenEnds(ctx context.Context, topics []string) (Offsets, error) {
	var ends cluster.Ends
	err := patiently.Do(ctx, func() (err error) {
		ends, err = c.cluster.EndsOf(ctx, cluster.Written, topics)
		return err
	})
	return Offsets(ends), err
}

// checkExist names a missing topic, for which Ends would wait two minutes. It leaves other errors
// to Ends.
func (c *Client) checkExist(ctx context.Context, topics []string) error {
	briefly := patiently
	briefly.Within = 10 * time.Second // a broker may not know of a new topic yet
	return briefly.Do(ctx, func() error {
		found, _ := c.cluster.Admin.ListTopics(ctx, topics...)
		for _, topic := range topics {
			if err := found[topic].Err; errors.Is(err, kerr.UnknownTopicOrPartition) {
				return fmt.Errorf("input topic %s does not exist; create and fill it first: %w", topic, err)
			}
		}
		return nil
	})
}

// OfHolder returns the pauses of a holder as last read, and a channel that is closed when they may
// have changed. Unlike List, it leaves the expiry of leases to the instances.
func (c *Client) OfHolder(holder string) ([]Pause, <-chan struct{}) {
	entries, changed := c.log.Entries()
	return slices.DeleteFunc(parse(entries), func(p Pause) bool { return p.Holder != holder }), changed
}

// Post is Move without the wait.
func (l *Lease) Post(ctx context.Context, r Request) error {
	_, err := l.set(ctx, r)
	return err
}

// Claim posts a request without End, and reports whether this lease may end the input. Of claims
// that overlap, only the first in the log wins, and only the winner goes on to set End.
func (l *Lease) Claim(ctx context.Context, r Request) (hasWon bool, err error) {
	err = l.Post(ctx, r)
	if err != nil {
		return false, fmt.Errorf("pause at the end of the input: %w", err)
	}
	entries, _ := l.c.log.Entries()
	return !slices.ContainsFunc(parse(entries), func(p Pause) bool {
		isAhead := p.End != nil || entries[pausePrefix+p.Name].Offset < entries[pausePrefix+l.name].Offset
		return p.Holder == r.Holder && isAhead
	}), nil
}
