package dualrun

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/pause"
)

// errApart means that the versions have not sent the same results at this moment.
var errApart = errors.New("at this moment a cut-over would lose or repeat results")

// pair is the version that writes the real outputs, and the other one.
type pair [2]*Version

func (p pair) each(f func(i int, v *Version) error) error {
	if err := f(0, p[0]); err != nil {
		return err
	}
	return f(1, p[1])
}

// catchUp returns when both versions take little time to come to the ends of their inputs.
func (r *Run) catchUp(ctx context.Context, p pair) error {
	ctx, cancel := context.WithTimeout(ctx, r.Wait)
	defer cancel()
	for last := r.Wait; ; {
		began := time.Now()
		err := p.each(func(_ int, v *Version) error { return v.reachEnds(ctx) })
		took := time.Since(began)
		isSteady := took >= last && took < r.MaxPause/4 // a slow application gets no closer
		if last = took; err != nil || isSteady || took < 2*(time.Second+r.config.CommitEvery) {
			return err
		}
	}
}

func (v *Version) reachEnds(ctx context.Context) error {
	committed, err := v.Pauses.Committed(ctx, false)
	read := committed.Topics()
	topics := v.inputs(func(in *graph.Input) bool { return slices.Contains(read, in.Full(v.Application)) })
	if err != nil || len(topics) == 0 {
		return err
	}
	ends, err := v.Pauses.Ends(ctx, topics)
	for err == nil {
		var lag int64
		for _, o := range committed {
			lag += max(0, ends[o.Topic][o.Partition]-o.Next)
		}
		if lag == 0 {
			return nil
		}
		retry.Sleep(ctx, 200*time.Millisecond)
		if committed, err = v.Pauses.Committed(ctx, false); ctx.Err() != nil {
			return fmt.Errorf("%s is still %d offsets behind; look at `status --application %[1]s`, or raise --wait: %[3]w",
				v.Application, lag, ctx.Err())
		}
	}
	return err
}

// cut is a moment at which both versions are paused at the same offsets.
type cut struct {
	pair
	leases [2]*pause.Lease
	apart  error // wraps errApart, or is nil
}

// atCut calls f at a cut. The pauses end when f returns, or soon after this process.
func (r *Run) atCut(ctx context.Context, p pair, f func(context.Context, *cut) error) (err error) {
	topics := r.New.inputs(r.New.Graph.IsSource)
	err = p.each(func(_ int, v *Version) error {
		committed, err := v.Pauses.Committed(ctx, false)
		for _, topic := range committed.Topics() {
			if !graph.IsInternalName(v.Application, topic) && !slices.Contains(topics, topic) {
				topics = append(topics, topic)
			}
		}
		return errors.Join(err, v.Pauses.Prepare(ctx))
	})
	if err != nil {
		return err
	}
	c := &cut{pair: p}
	for i, v := range slices.Backward(p[:]) {
		c.leases[i] = v.Pauses.NewLease(ctx, holder)
		defer func() { r.Paused, _ = c.leases[i].Release(ctx) }() // or it expires
	}
	within, cancel := context.WithTimeout(ctx, r.MaxPause)
	defer cancel()
	if err = c.align(within, topics); err == nil {
		err = f(within, c)
	}
	if err != nil && within.Err() != nil && ctx.Err() == nil {
		return fmt.Errorf("the pause has taken longer than --max-pause %v; try again, or raise it: %w", r.MaxPause, err)
	}
	return err
}

// align first stops both versions, so that neither has passed the ends that it then takes for the
// offsets. Ends of one moment keep joins as they are without a pause.
func (c *cut) align(ctx context.Context, topics []string) error {
	move := func(r pause.Request) error {
		r.Holder, r.Reason = holder, "both versions go to the same offsets"
		// The live one comes first: on the way back, the other may read what it writes.
		return c.each(func(i int, _ *Version) error { return c.leases[i].Move(ctx, r) })
	}
	if err := move(pause.Request{NoDrain: true}); err != nil {
		return err
	}
	ends, err := c.pair[0].Pauses.Ends(ctx, topics)
	r := pause.Request{At: pause.Offsets{}, Others: ends}
	// Watermarks depend on timing. Each one that a version has had is right for the other too.
	for round := 0; err == nil && round < 3 && (round == 0 || c.apart != nil); round++ {
		if err = move(r); err == nil {
			r.Clocks, c.apart = c.compareClocks()
		}
	}
	if err != nil {
		return err
	}
	return c.compareOffsets()
}

func (c *cut) compareOffsets() error {
	next := [2]pause.Offsets{{}, {}}
	for i, l := range c.leases {
		if l.IsStopped || l.Unread > 0 {
			return refuse("%s has not processed all that it has sent to itself; check that it runs, and try again",
				c.pair[i].Application)
		}
		for _, ack := range l.Acks {
			for topic, at := range ack.Next {
				next[i].Raise(topic, ack.Partition, at)
			}
		}
	}
	for i, v := range c.pair {
		for topic, offsets := range next[i] {
			other := next[1-i][topic]
			isAwaited := i == 0 && len(v.Graph.Matching(v.Application, topic)) > 0 && c.pair[1].Role.Of == v.Application
			if (other != nil || isAwaited) && !maps.Equal(offsets, other) {
				return refuse("the versions have not come to the same offsets of %s: %v and %v; "+
					"if the topic is new, try again in a minute", topic, offsets, other)
			}
		}
	}
	return nil
}

// compareClocks returns the later clock of each store, and errApart if one version has yet to send
// what the other has sent.
func (c *cut) compareClocks() (later pause.Offsets, apart error) {
	later = make(pause.Offsets)
	clocks := [2]map[string]map[int32]engine.StoreClock{{}, {}}
	for i, l := range c.leases {
		for _, ack := range l.Acks {
			for store, clock := range ack.Clocks {
				if clocks[i][store] == nil {
					clocks[i][store] = make(map[int32]engine.StoreClock)
				}
				clocks[i][store][ack.Partition] = clock
			}
		}
	}
	for i, v := range c.pair {
		for store, own := range clocks[i] {
			others := clocks[1-i][store]
			for p, clock := range own {
				for q, other := range others { // with other partition counts, any two may share keys
					if (p == q || len(own) != len(others)) && clock.Owes(other) {
						later.Raise(store, p, other.Now)
						apart = fmt.Errorf("%w: %s sends results of store %s, partition %d, at event time %s, "+
							"and the other version has passed them", errApart, v.Application, store, p,
							time.UnixMilli(clock.Due).UTC().Format(time.RFC3339))
					}
				}
			}
		}
	}
	return later, apart
}

// check returns nil if neither version has committed since the cut.
func (c *cut) check(ctx context.Context) error {
	return c.each(func(i int, _ *Version) error { return c.leases[i].Check(ctx) })
}
