package pause

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/control"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// ErrOffsets means that a pause cannot be at the offsets that were given.
var ErrOffsets = errors.New("cannot pause at these offsets")

const longestReason = 1000

// Plan checks and completes an operator's request, and changes nothing. The graph may be empty.
func (c *Client) Plan(ctx context.Context, g *graph.Graph, r Request) (Request, error) {
	r.Holder, r.Reason = Operator, strings.ToValidUTF8(r.Reason, "?")
	if len(r.Reason) > longestReason {
		return r, fmt.Errorf("the reason has %d bytes; shorten it to %d", len(r.Reason), longestReason)
	}
	if err := c.mayPause(ctx, g); err != nil || r.At == nil {
		return r, err
	}
	matches, err := c.matches(ctx, g)
	if err != nil {
		return r, err
	}
	var topics, subscribed []string
	if len(g.Subs) == 0 {
		if subscribed, err = c.subscribed(ctx); err != nil {
			return r, err
		}
	}
	committed, err := c.Committed(ctx, false)
	if err != nil {
		return r, err
	}
	// Without a graph, former inputs cannot be told from present ones.
	for _, topic := range slices.Concat(committed.Topics(), subscribed) {
		if len(g.Subs) == 0 && !graph.IsInternalName(c.cluster.Application, topic) ||
			len(g.Matching(c.cluster.Application, topic)) > 0 {
			topics = append(topics, topic)
		}
	}
	for _, in := range g.Inputs() {
		if !in.IsInternal() {
			topics = append(topics, in.Name)
		}
	}
	if topics = slices.Compact(slices.Sorted(slices.Values(topics))); len(topics) == 0 {
		return r, fmt.Errorf("%w: %s has read no topic yet; pause without offsets", ErrOffsets, c.cluster.Application)
	}
	matches = slices.DeleteFunc(matches, func(topic string) bool { return slices.Contains(topics, topic) })
	if r.Others, err = c.EndsAtOnce(ctx, slices.Concat(topics, matches)); err != nil {
		return r, err
	}
	for topic, offsets := range r.At {
		if slices.Contains(matches, topic) { // a match without an offset may be one that no task reads
			return r, fmt.Errorf("%w: topic %q has no committed offset yet; try again once a task reads it", ErrOffsets, topic)
		}
		if !slices.Contains(topics, topic) {
			return r, fmt.Errorf("%w: no task reads topic %q; name one of %s", ErrOffsets, topic, strings.Join(topics, ", "))
		}
		count := len(r.Others[topic])
		for partition, at := range offsets {
			if _, ok := r.Others[topic][partition]; !ok || at < 0 || at == engine.NoLimit {
				return r, fmt.Errorf("%w: there is no %s/%d@%d; partitions go from 0 to %d, and offsets begin at 0",
					ErrOffsets, topic, partition, at, count-1)
			}
			delete(r.Others[topic], partition)
		}
	}
	if err := passed(r.At, committed); err != nil {
		return r, fmt.Errorf("%w; give later offsets, or pause without any", err)
	}
	return r, nil
}

// matches returns the topics that the patterns of a graph can read, also those without an offset.
func (c *Client) matches(ctx context.Context, g *graph.Graph) (topics []string, err error) {
	if len(g.Anchors()) == 0 {
		return nil, nil
	}
	var all []cluster.Found
	err = patiently.Do(ctx, func() (err error) {
		all, err = c.cluster.Find(ctx, nil)
		return err
	})
	for _, t := range all {
		if anchors := g.Matching(c.cluster.Application, t.Name); len(anchors) > 0 {
			if problem, _ := graph.Misfit(anchors, t.Partitions); problem == "" {
				topics = append(topics, t.Name)
			}
		}
	}
	return topics, err
}

func (c *Client) mayPause(ctx context.Context, g *graph.Graph) error {
	app := c.cluster.Application
	if usesControlTopic(g, app) {
		return fmt.Errorf("pauses are stored in topic %s, which the topology uses; give yours another name",
			control.Topic(app))
	}
	if _, err := c.Members(ctx); err != nil {
		return err
	}
	role, err := c.Role(ctx)
	return cmp.Or(err, LastHeir(ctx, c.cluster, role).Retired(app))
}

// Ends returns the last stable offsets of some topics.
func (c *Client) Ends(ctx context.Context, topics []string) (Offsets, error) {
	var ends cluster.Ends
	err := patiently.Do(ctx, func() (err error) {
		ends, err = c.cluster.EndsOf(ctx, cluster.Stable, topics)
		return err
	})
	return Offsets(ends), err
}

// EndsAtOnce is Ends for a pause. A join does not wait for an input that is at its offset, so an
// end that a slow leader has told later than the others would part records from their partners.
func (c *Client) EndsAtOnce(ctx context.Context, topics []string) (best Offsets, _ error) {
	const tries, quick, slow = 5, 20 * time.Millisecond, time.Second
	var last Offsets
	shortest := slow
	for range tries {
		began := time.Now()
		ends, err := c.Ends(ctx, topics)
		took := time.Since(began)
		if err != nil || took < quick || maps.EqualFunc(ends, last, maps.Equal) {
			return ends, err
		}
		if last = ends; took < shortest {
			best, shortest = ends, took
		} else if took >= slow { // the application has passed the earlier ends by now
			best, shortest = nil, slow
		}
	}
	if best == nil {
		return nil, fmt.Errorf("find the ends of %s at one moment: the brokers took over %v to tell them, "+
			"in the last of %d tries; check that all brokers answer, and try again", strings.Join(topics, ", "), slow, tries)
	}
	return best, nil
}

func passed(at Offsets, committed cluster.GroupOffsets) error {
	for _, o := range committed {
		if limit, ok := at[o.Topic][o.Partition]; ok && o.Next > limit {
			return fmt.Errorf("%w: %s/%d has passed offset %d, and is at %d", ErrOffsets, o.Topic, o.Partition, limit, o.Next)
		}
	}
	return nil
}

// Store stores a request of Plan, unless the operator's pause does the same already.
func (c *Client) Store(ctx context.Context, r Request) (Pause, error) {
	if err := c.Prepare(ctx); err != nil {
		return Pause{}, err
	}
	entries, _ := c.log.Entries()
	for _, p := range parse(entries) {
		if p.Name != Operator {
			continue
		}
		hasStopped := r.At == nil && p.Stage >= Stopping
		if r.repeats(p) || hasStopped {
			if !c.log.EndsVoid(pausePrefix + Operator) {
				p.At = r.At // for Confirm
				return p, c.log.Keep(ctx, c.seen(Operator), pausePrefix+Operator)
			}
			// 0.3.0 may have followed the void record before the upgrade, so a new request is needed.
			c.began.Store(nil) // which does not yield to that record
		}
		r.Reason = cmp.Or(r.Reason, p.Reason)
	}
	own, err := c.Set(ctx, Operator, r)
	entries, _ = c.log.Entries()
	for _, p := range parse(entries) { // the same command may have come first
		if p.Name == Operator && (p.At == nil) == (r.At == nil) && (p.NoDrain || !r.NoDrain) &&
			maps.EqualFunc(p.At, r.At, maps.Equal) && maps.EqualFunc(p.Others, r.Others, maps.Equal) {
			return p, err
		}
	}
	return own, err
}

// Confirm is Wait for a result of Store. It fails if an input passed its offset before it stopped.
func (c *Client) Confirm(ctx context.Context, p Pause) (Held, error) {
	h, err := c.Wait(ctx, p)
	if errors.Is(err, cluster.ErrOldMember) {
		return h, fmt.Errorf("%w; the pause stays stored until resume", err)
	}
	if late := passed(p.At, h.Offsets); late != nil {
		return h, fmt.Errorf("%w; the application is paused there until resume", late)
	}
	return h, err
}
