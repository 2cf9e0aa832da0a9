package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/twmb/franz-go/pkg/kadm"
)

// Ranges returns what each partition of some topics has now. If a topic does not exist,
// IsGone holds for the error.
func (c *Cluster) Ranges(ctx context.Context, end Bound, topics ...string) (all []changelog.Range, err error) {
	if len(topics) == 0 {
		return nil, nil
	}
	var gone error // not worth a minute of retries
	err = c.Retry(ctx, "ends of partitions", func() error {
		found, err := c.Admin.ListTopics(kadm.WithAuthorizedOps(ctx), topics...) // so not from the cache
		if err != nil {
			return err
		}
		for _, topic := range topics {
			if err := found[topic].Err; IsGone(err) {
				gone = fmt.Errorf("topic %s does not exist: %w", topic, err)
				return nil
			} else if err != nil {
				return fmt.Errorf("%s: %w", topic, err)
			}
		}
		starts, ends := List(ctx, c.Client, First, topics...), List(ctx, c.Client, end, topics...)
		all = nil
		for _, topic := range topics {
			for p := range int32(len(found[topic].Partitions)) {
				from, fromErr := starts.At(topic, p)
				to, toErr := ends.At(topic, p)
				if err := cmp.Or(fromErr, toErr); IsGone(err) { // the metadata above has it
					return fmt.Errorf("%s/%d: %w", topic, p, errUnknownToLeader)
				} else if err != nil {
					return fmt.Errorf("%s/%d: %w", topic, p, err)
				}
				all = append(all, changelog.Range{Topic: topic, Partition: p, ID: found[topic].ID, From: from, End: max(from, to)})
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
func (c *Cluster) Read(ctx context.Context, r changelog.Range, visit func(changelog.Record) error) error {
	if r.Topic == "" { // a Table without a topic
		return nil
	}
	var stopped error
	_, err := c.scan(AsFollower(ctx), r, func(record changelog.Record) error {
		stopped = visit(record)
		return stopped
	})
	switch {
	case errors.Is(stopped, ErrStop):
		return nil
	case stopped != nil || err == nil:
		return stopped
	}
	return fmt.Errorf("read %s from offset %d to %d: %w", r, r.From, r.End, withGrant(errors.Unwrap(err)))
}

// HasGap reports whether compaction has removed a record of a range. It reads up to the first
// record with a timestamp after sparedFrom, which is too young for compaction.
func (c *Cluster) HasGap(ctx context.Context, r changelog.Range, sparedFrom int64) (bool, error) {
	r.IsRaw = true // else each transaction would leave a gap
	next, isSpared := r.From, false
	err := c.Read(ctx, r, func(x changelog.Record) error {
		if x.Offset > next {
			return ErrStop
		}
		next, isSpared = x.Offset+1, x.Timestamp > sparedFrom
		if isSpared {
			return ErrStop
		}
		return nil
	})
	return next < r.End && !isSpared, err
}

// scan calls visit for the committed records of a range, and returns the next offset.
func (c *Cluster) scan(ctx context.Context, r changelog.Range, visit func(changelog.Record) error) (int64, error) {
	return c.Changelogs.Restore(ctx, r, func(records []changelog.Record) error {
		for _, record := range records {
			if err := visit(record); err != nil {
				return err
			}
		}
		return nil
	}, nil)
}

func withGrant(err error) error {
	if IsDenied(err) {
		return fmt.Errorf("%w; grant READ", err)
	}
	return err
}

// LimitFetches makes the fetches of Read fit into memory. A small record takes many times its size
// there. No Read may be under way.
func (c *Cluster) LimitFetches(memory int64) error {
	r, err := changelog.NewReader(changelog.Config{Opts: c.Options("read"), FetchBytes: int(min(memory/128, 8<<20))})
	if err == nil {
		c.Changelogs.Close()
		c.Changelogs = r
	}
	return err
}
