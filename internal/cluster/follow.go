package cluster

import (
	"context"
	"fmt"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/twmb/franz-go/pkg/kadm"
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
	ends    kadm.ListedOffsets
	err     error
}

// Commits reads the committed offsets, and then the last stable offsets of all changelogs. It waits
// for no transaction.
func (c *Cluster) Commits(ctx context.Context) (out Commits) {
	if out.offsets, out.err = c.Offsets(ctx, false); out.err != nil {
		return out
	}
	var topics []string
	for _, s := range c.Graph.Subs {
		for _, d := range s.Stores {
			topics = append(topics, engine.LogTopic(c.Application, d))
		}
	}
	out.ends, out.err = c.Admin.ListCommittedOffsets(ctx, topics...)
	return out
}

// Task returns the offsets, and the ends of a task's changelogs by store. Partitions of other tasks
// may lack a leader.
func (c Commits) Task(s *engine.Sub, partition int32) (*Offsets, []int64, error) {
	if c.offsets == nil {
		return nil, nil, c.err
	}
	var ends []int64
	for _, d := range s.Stores {
		topic := engine.LogTopic(c.offsets.c.Application, d)
		end, err := listedOffset(c.ends, c.err, topic, partition)
		if err != nil {
			return nil, nil, fmt.Errorf("look up the end of %s/%d: %w", topic, partition, err)
		}
		ends = append(ends, end)
	}
	own := *c.offsets // it caches what it looks up
	return &own, ends, nil
}
