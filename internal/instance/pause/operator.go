package pause

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/control"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

const longestReason = 1000

// Plan checks and completes an operator's request, and changes nothing. The graph may be empty.
func (c *Client) Plan(ctx context.Context, g *graph.Graph, r Request) (Request, error) {
	r.Holder, r.Reason = Operator, strings.ToValidUTF8(r.Reason, "?")
	if len(r.Reason) > longestReason {
		return r, fmt.Errorf("the reason has %d bytes; shorten it to %d", len(r.Reason), longestReason)
	}
	return r, c.mayPause(ctx, g)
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
		if p.Stage >= Stopping {
			if !c.log.EndsVoid(pausePrefix + Operator) {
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
		if p.Name == Operator && !p.hadOffsets && (p.NoDrain || !r.NoDrain) {
			return p, err
		}
	}
	return own, err
}

// Confirm is Wait for a result of Store.
func (c *Client) Confirm(ctx context.Context, p Pause) (Held, error) {
	h, err := c.Wait(ctx, p)
	if errors.Is(err, cluster.ErrOldMember) {
		return h, fmt.Errorf("%w; the pause stays stored until resume", err)
	}
	return h, err
}
