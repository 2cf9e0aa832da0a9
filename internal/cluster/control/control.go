// Package control reads and writes the control topic of an application: a small compacted topic
// through which operators reach all instances. It exists only once an operator has needed it, or
// an instance has found that an input has another partitioner than Java's.
//
// Failures have a topic of their own, so that status can name a poison record when all instances
// and their logs are gone. Its errors may quote records. A crash must not create the control
// topic, because tasks then depend on it.
package control

import (
	"context"
	"errors"
	"fmt"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Topic returns the name of an application's control topic. Package changelog chooses the topic's
// segment.ms by the suffix.
func Topic(app string) string { return app + "-control-topic" }

// Table returns the control topic of an application.
func Table(c *cluster.Cluster) cluster.Table {
	return c.Table(Topic(c.Application), "pauses and corrections")
}

// ErrHidden means that the brokers do not even say whether the topic exists.
var ErrHidden = fmt.Errorf("it may not be described: %w", kerr.TopicAuthorizationFailed)

// find asks a broker for the topic, past the client's cache.
func find(ctx context.Context, client *kgo.Client, topic string) (id [16]byte, exists bool, err error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return id, false, err
	}
	for _, t := range resp.Topics {
		if t.Topic == nil || *t.Topic != topic {
			continue
		}
		switch err := kerr.ErrorForCode(t.ErrorCode); {
		case errors.Is(err, kerr.TopicAuthorizationFailed):
			return id, false, ErrHidden
		case !errors.Is(err, kerr.UnknownTopicOrPartition) && !errors.Is(err, kerr.InvalidTopicException):
			return t.TopicID, true, err
		}
	}
	return id, false, nil
}

// Create creates the topic unless it exists. It refuses a topic that would lose records.
func Create(ctx context.Context, c *cluster.Cluster) (isNew bool, err error) {
	t := Table(c)
	_, exists, err := find(ctx, c.Client, t.Name)
	if err != nil {
		return false, topicError("look up", t.Name, err)
	}
	return !exists, t.Create(ctx)
}

// Read returns the committed entries whose keys have a prefix; none if there is no topic. It waits
// for open transactions.
func Read(ctx context.Context, c *cluster.Cluster, prefix string) (map[string]cluster.Entry, error) {
	entries, _, err := ReadOf(ctx, c, c.Application, prefix)
	return entries, err
}

// ReadOf is Read for any application of the cluster.
func ReadOf(ctx context.Context, c *cluster.Cluster, app, prefix string) (
	entries map[string]cluster.Entry, exists bool, err error) {
	t := Table(c)
	t.Name = Topic(app)
	r, err := t.Range(ctx, cluster.Written)
	if err != nil {
		return nil, false, err
	}
	entries, err = t.Entries(ctx, r, prefix)
	return entries, r.Topic != "", err
}

func topicError(doing, topic string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		return fmt.Errorf("%s topic %s: %w; grant READ and WRITE on it", doing, topic, err)
	}
	return fmt.Errorf("%s topic %s: %w", doing, topic, err)
}
