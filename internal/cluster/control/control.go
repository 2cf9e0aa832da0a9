// Package control reads and writes the control topic of an application: a small compacted topic
// through which operators reach all instances. It exists only once an operator has needed it.
package control

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Topic returns the name of an application's control topic.
func Topic(app string) string { return app + "-control-topic" }

// Conn says how to reach a control topic, and how to create it.
type Conn struct {
	Application string
	Options     []kgo.Opt
	Replicas    int16
	Config      map[string]string
}

// Entry is the last record of a key.
type Entry struct {
	Value  []byte
	Time   time.Time
	Offset int64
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
func Create(ctx context.Context, client *kgo.Client, c Conn) (isNew bool, err error) {
	topic := Topic(c.Application)
	_, exists, err := find(ctx, client, topic)
	if err != nil {
		return false, topicError("look up", topic, err)
	}
	// Each start reads the topic, and only closed segments are compacted.
	_, err = changelog.Ensure(ctx, kadm.NewClient(client), []changelog.Spec{{Name: topic, Kind: changelog.KeyValue,
		Partitions: 1, Replicas: c.Replicas, Common: c.Config, Overrides: map[string]string{"segment.ms": "86400000"},
		For: "pauses and corrections"}})
	return !exists, err
}

// Read returns the committed entries whose keys have a prefix; none if there is no topic.
func Read(ctx context.Context, c Conn, prefix string) (map[string]Entry, error) {
	client, err := kgo.NewClient(c.Options...)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	l := NewLog(client, c, prefix)
	defer l.Close()
	l.isolation = kgo.ReadCommitted()
	err = l.Retry(ctx)
	entries, _ := l.Entries()
	return entries, err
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
