package pause

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/control"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/twmb/franz-go/pkg/kerr"
)

// ErrEnded means that a pause was resumed or replaced, or that its lease has expired.
var ErrEnded = errors.New("the pause has ended")

// Client pauses and resumes an application. It is safe for concurrent use.
type Client struct {
	cluster *cluster.Cluster
	log     *control.Log
	// began is where the log ended at the first read since the operator's pause was last written.
	began atomic.Pointer[int64]
	role  atomic.Pointer[Role] // the last that SetRole has written
}

// NewClient returns a client that has sent no request yet. A result of cluster.New is enough.
func NewClient(c *cluster.Cluster) *Client { return &Client{cluster: c, log: newLog(c)} }

// Close ends the reading of the control topic. Pauses stay, and the Cluster stays open.
func (c *Client) Close() { c.log.Close() }

func (c *Client) read(ctx context.Context) error {
	err := c.log.Retry(ctx)
	if next := c.log.Next(); err == nil {
		c.began.CompareAndSwap(nil, &next)
	}
	return err
}

// seen returns the offset from which another client's write of a pause beats that of this one. An
// operator's command yields to all that came after its beginning, and a cut-over whose role is
// replaced to all that came after that role.
func (c *Client) seen(name string) int64 {
	if name == Operator {
		if began := c.began.Swap(nil); began != nil {
			return *began
		}
	}
	next := c.log.Next()
	entries, _ := c.log.Entries() // later, so it has every role before next
	if own := c.role.Load(); name == Cutover && own != nil && roleOf(entries, false).key != own.key {
		return entries[own.key].Offset
	}
	return next
}

// List returns the pauses, without leases that have expired by this machine's clock.
func (c *Client) List(ctx context.Context) ([]Pause, error) {
	err := c.read(ctx)
	entries, _ := c.log.Entries()
	return slices.DeleteFunc(parse(entries), func(p Pause) bool {
		return p.Lease > 0 && time.Since(p.renewed.Time) > p.lease()
	}), err
}

// Members returns the size of the group, or cluster.ErrOldMember.
func (c *Client) Members(ctx context.Context) (n int, err error) {
	var found cluster.GroupCheck
	err = patiently.Do(ctx, func() error {
		found, err = c.cluster.CheckGroup(ctx)
		return err
	})
	if found.OldMember != "" {
		return 0, fmt.Errorf("%s runs %w", found.OldMember, cluster.ErrOldMember)
	}
	return found.Size, err
}

// patiently repeats a request for up to two minutes. By then the brokers have ended the transaction
// of a dead instance.
var patiently = retry.Policy{If: cluster.IsTemporary, Pause: 20 * time.Millisecond, Within: 2 * time.Minute}

// Committed returns the offsets of the group. With stable it waits for transactions.
func (c *Client) Committed(ctx context.Context, stable bool) (cluster.GroupOffsets, error) {
	return c.cluster.CommittedBy(ctx, c.cluster.Application, stable, patiently)
}

// Prepare refuses old members, and creates the topic. It gives running instances the time to find a
// new topic, so that they all stop at once.
func (c *Client) Prepare(ctx context.Context) error {
	n, err := c.Members(ctx)
	if err != nil {
		return err
	}
	return patiently.Do(ctx, func() error {
		isNew, err := control.Create(ctx, c.cluster)
		if err != nil {
			return err
		}
		if isNew && n > 0 {
			retry.Sleep(ctx, discoverEvery+discoverEvery/4)
		}
		if err := c.read(ctx); err != nil || c.log.Exists() {
			return err
		}
		return fmt.Errorf("find topic %s: %w", control.Topic(c.cluster.Application), kerr.UnknownTopicOrPartition)
	})
}

// Set stores a request in place of the one with this name. If another client has come in between,
// Wait returns ErrEnded. Call Prepare before.
func (c *Client) Set(ctx context.Context, name string, r Request) (Pause, error) {
	r.Version, r.ID, r.Since = version, rand.Text(), time.Now().UTC()
	return Pause{Name: name, Request: r}, c.log.PutSince(ctx, c.seen(name), map[string]any{pausePrefix + name: r})
}

// Remove ends the pause with this name, if there is one, and one that is still on its way.
//
// The notes stay, and count for no other request. Writes are void key by key, so the tombstones of
// a Remove that has lost could take a pause that holds back to an earlier stage.
func (c *Client) Remove(ctx context.Context, name string) error {
	if err := c.read(ctx); err != nil {
		return err
	}
	key, seen := pausePrefix+name, c.seen(name)
	isSet := func() bool {
		entries, _ := c.log.Entries()
		return entries[key].Value != nil
	}
	var err error
	if isSet() {
		err = c.log.PutSince(ctx, seen, map[string]any{key: nil})
	} else if c.log.Exists() {
		if err = c.log.Keep(ctx, seen, key); cluster.IsDenied(err) { // READ is enough where nothing is paused
			err = nil
		}
	}
	if err == nil && isSet() {
		return fmt.Errorf("another command has paused %s meanwhile; if that pause is to end too, try again",
			c.cluster.Application)
	}
	return err
}

// Keep writes a pause again, so that no command that is fenced can end it any more.
func (c *Client) Keep(ctx context.Context, name string) error {
	if err := c.read(ctx); err != nil {
		return err
	}
	if err := c.log.Keep(ctx, c.seen(name), pausePrefix+name); err != nil {
		return err
	}
	return c.log.Mend(ctx)
}

// Held is a pause that holds.
type Held struct {
	Offsets   cluster.GroupOffsets
	Unread    int64 // offsets that are left in the topics between sub-topologies; 0 if IsStopped
	IsStopped bool  // no instance ran
	Acks      []Ack
}

// latest returns a pause as the log has it now.
func (c *Client) latest(p Pause) (Pause, error) {
	entries, _ := c.log.Entries()
	for _, now := range parse(entries) {
		if now.ID == p.ID {
			return now, nil
		}
	}
	return p, fmt.Errorf("%w: it was resumed or replaced, or its lease has expired; try again", ErrEnded)
}

// Wait returns when a pause holds. If ctx ends before, the error says what the pause waits for.
func (c *Client) Wait(ctx context.Context, p Pause) (h Held, err error) {
	defer func() {
		if err != nil && ctx.Err() != nil {
			err = fmt.Errorf("the pause of %s does not hold yet: %s: %w", c.cluster.Application,
				cmp.Or(p.Waits, "no instance has answered; check whether they run, and their notices"), ctx.Err())
		}
	}()
	for tick := time.After(0); ; {
		_, changed := c.log.Entries()
		if p, err = c.latest(p); err != nil {
			return h, err
		}
		if p.Stage == Paused {
			return c.held(ctx, p)
		}
		select {
		case <-ctx.Done():
			return h, ctx.Err()
		case <-changed:
		case <-tick:
			if err := c.stopEmpty(ctx, p); err != nil {
				return h, err
			}
			tick = time.After(time.Second)
		}
	}
}

// stopEmpty completes the pause of an empty group. A member that joins after the second look finds
// the stage Stopping before it opens a task.
func (c *Client) stopEmpty(ctx context.Context, p Pause) error {
	for s := Stopping; s <= Paused; s++ {
		n, err := c.Members(ctx)
		if err != nil || n > 0 || len(p.At)+len(p.Others) > 0 && p.Stage < Stopping {
			return err
		}
		if err := c.log.Put(ctx, map[string]any{p.key(s): note{ID: p.ID}}); err != nil {
			return err
		}
	}
	return nil
}

func (c *Client) held(ctx context.Context, p Pause) (h Held, err error) {
	n := p.notes[Paused]
	h = Held{Unread: n.Unread, IsStopped: n.Tasks == nil}
	entries, _ := c.log.Entries()
	for _, task := range n.Tasks {
		ack, _ := ackOf(entries, task)
		h.Acks = append(h.Acks, ack)
	}
	if _, err := c.Members(ctx); err != nil {
		return h, err
	}
	h.Offsets, err = c.Committed(ctx, !p.holdsOffsets())
	return h, err
}

// Check returns nil if a pause has held since Wait returned h. Every transaction commits offsets
// with its own number, so equal offsets prove that, whatever clocks and members have done.
func (c *Client) Check(ctx context.Context, p Pause, h Held) error {
	if err := c.log.Retry(ctx); err != nil {
		return err
	}
	p, err := c.latest(p)
	if err != nil {
		return err
	}
	now, err := c.held(ctx, p)
	for _, o := range slices.Concat(now.Offsets, h.Offsets) {
		a, b := h.Offsets.At(o.Topic, o.Partition), now.Offsets.At(o.Topic, o.Partition)
		if err == nil && (a.Next != b.Next || a.Stamped != b.Stamped) {
			err = fmt.Errorf("%w: %s/%d was committed meanwhile; look at the notices of the instances, and try again",
				ErrEnded, o.Topic, o.Partition)
		}
	}
	return err
}
