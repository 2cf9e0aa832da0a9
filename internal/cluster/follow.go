package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

type followerKey struct{}

// AsFollower returns a context whose restores fence no producer when they stall. It is for readers
// of a changelog whose owner is alive.
func AsFollower(ctx context.Context) context.Context {
	return context.WithValue(ctx, followerKey{}, true)
}

func isFollower(ctx context.Context) bool { return ctx.Value(followerKey{}) != nil }

// Commits says how far the owners of all tasks have committed. Many goroutines may use it.
type Commits struct {
	offsets *Offsets
	err     error // why offsets is nil
	ends    Listing
	// These are read first. They lack the partitions whose look-up has failed.
	written   Listing // high watermarks
	stable    GroupOffsets
	stableErr error
}

// marksWithin keeps a broker that is down from using up the time for the partitions of others.
const marksWithin = 2 * time.Second

// Commits reads the committed offsets, and then the last stable offsets of all changelogs. It waits
// for no transaction.
func (c *Cluster) Commits(ctx context.Context) (out Commits) {
	hasSource := false
	var topics []string
	for _, d := range c.Graph.Stores() {
		topics = append(topics, graph.LogTopic(c.Application, d))
		hasSource = hasSource || d.Source != ""
	}
	first, cancel := context.WithTimeout(ctx, marksWithin)
	defer cancel()
	if hasSource {
		out.stable, out.stableErr = c.FetchCommitted(first, c.Application, true)
	}
	out.written = List(first, c.Client, Written, topics...)
	if out.offsets, out.err = c.Offsets(ctx, false); out.err == nil {
		out.ends = List(ctx, c.Client, Stable, topics...)
	}
	return out
}

// Task returns the offsets, and the ends of a task's changelogs by store. Partitions of other tasks
// may lack a leader.
func (c Commits) Task(s *graph.Sub, partition int32) (*Offsets, []int64, error) {
	if c.offsets == nil {
		return nil, nil, c.err
	}
	var ends []int64
	for _, d := range s.Stores {
		topic := graph.LogTopic(c.offsets.c.Application, d)
		end, err := c.ends.At(topic, partition)
		if err != nil {
			return nil, nil, fmt.Errorf("look up the end of %s/%d: %w", topic, partition, err)
		}
		ends = append(ends, end)
	}
	own := *c.offsets // it caches what it looks up
	return &own, ends, nil
}

// Settled returns an error if a source table's offset may be that of the commit before the last. A
// disk that has the last one would seem to be ahead, and be wiped. Task must have succeeded.
func (c Commits) Settled(s *graph.Sub, partition int32) error {
	for _, d := range s.Stores {
		if d.Source != "" {
			if err := cmp.Or(c.stableErr, c.stable.At(d.Source, partition).Err); err != nil {
				return err
			}
		}
	}
	return nil
}

// Marks returns, by store, an offset below which the changelog has every commit that had ended when
// Cluster.Commits was called. It is math.MaxInt64 if none is known. Task must have succeeded.
func (c Commits) Marks(s *graph.Sub, partition int32) (marks []int64) {
	for _, d := range s.Stores {
		mark, err := c.written.At(graph.LogTopic(c.offsets.c.Application, d), partition)
		if d.Source != "" && c.stableErr == nil {
			mark, err = max(0, c.offsets.At(d.Source, partition).Next), c.stable.At(d.Source, partition).Err
			if errors.Is(err, kerr.UnstableOffsetCommit) { // the next commit may have ended already
				mark, err = mark+1, nil
			}
		}
		if err != nil {
			mark = math.MaxInt64
		}
		marks = append(marks, mark)
	}
	return marks
}
