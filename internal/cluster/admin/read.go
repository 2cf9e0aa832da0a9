package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// End says where a range ends.
type End bool

// The ends of a partition.
const (
	// Stable is the last stable offset. A read never waits, but may lack the latest commits.
	Stable End = false
	// Written is the high watermark. A read has every commit so far, and waits for open transactions.
	Written End = true
)

// Ranges returns what each partition of some topics has now. If a topic does not exist,
// cluster.IsGone holds for the error.
func (c *Client) Ranges(ctx context.Context, end End, topics ...string) (all []changelog.Range, err error) {
	if len(topics) == 0 {
		return nil, nil
	}
	listEnds := c.Admin.ListCommittedOffsets
	if end == Written {
		listEnds = c.Admin.ListEndOffsets
	}
	var gone error // not worth a minute of retries
	err = c.Retry(ctx, "ends of partitions", func() error {
		found, err := c.Admin.ListTopics(kadm.WithAuthorizedOps(ctx), topics...) // so not from the cache
		if err != nil {
			return err
		}
		for _, topic := range topics {
			if err := found[topic].Err; cluster.IsGone(err) {
				gone = fmt.Errorf("topic %s does not exist: %w", topic, err)
				return nil
			} else if err != nil {
				return fmt.Errorf("%s: %w", topic, err)
			}
		}
		starts, err := c.Admin.ListStartOffsets(ctx, topics...)
		ends, endsErr := listEnds(ctx, topics...)
		all = nil
		for _, topic := range topics {
			for p := range int32(len(found[topic].Partitions)) {
				from, hasFrom := starts.Lookup(topic, p)
				to, hasTo := ends.Lookup(topic, p)
				if !hasFrom || !hasTo || from.Err != nil || to.Err != nil {
					return fmt.Errorf("%s/%d: %w", topic, p, cmp.Or[error](from.Err, to.Err, err, endsErr, kerr.LeaderNotAvailable))
				}
				all = append(all, changelog.Range{Topic: topic, Partition: p, ID: found[topic].ID, From: from.Offset,
					End: max(from.Offset, to.Offset)})
			}
		}
		return nil
	})
	if err = cmp.Or(err, gone); err != nil {
		return nil, fmt.Errorf("look up the offsets of %v: %w", topics, withGrant(err))
	}
	return all, nil
}

// ErrStop, returned by the function of Read, ends the read without an error.
var ErrStop = errors.New("enough was read")

// Read calls visit for the committed records of a range, and returns its error as it is. Read waits
// up to two minutes for an open transaction. If the records at From were deleted meanwhile, the
// error wraps changelog.ErrTruncated.
func (c *Client) Read(ctx context.Context, r changelog.Range, visit func(changelog.Record) error) error {
	var stopped error
	_, err := c.Changelogs.Restore(cluster.AsFollower(ctx), r, func(records []changelog.Record) error {
		for i := 0; i < len(records) && stopped == nil; i++ {
			stopped = visit(records[i])
		}
		return stopped
	}, nil)
	switch {
	case errors.Is(stopped, ErrStop):
		return nil
	case stopped != nil || err == nil:
		return stopped
	}
	return fmt.Errorf("read %s from offset %d to %d: %w", r, r.From, r.End, withGrant(errors.Unwrap(err)))
}

func withGrant(err error) error {
	if cluster.IsDenied(err) {
		return fmt.Errorf("%w; grant READ", err)
	}
	return err
}

// LimitFetches makes the fetches of Read fit into memory. A small record takes many times its size
// there. No Read may be under way.
func (c *Client) LimitFetches(memory int64) error {
	r, err := changelog.NewReader(changelog.Config{Opts: c.Options("read"), FetchBytes: int(min(memory/128, 8<<20))})
	if err == nil {
		c.Changelogs.Close()
		c.Changelogs = r
	}
	return err
}
