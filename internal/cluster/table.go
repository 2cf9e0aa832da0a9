package cluster

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Table is a small compacted topic with one partition, in which kolk keeps facts about an
// application. Its user owns the format of the records, and decides what a refusal means.
type Table struct {
	changelog.Spec
	// Writer is a client that only the table's user has. If it is nil, Write shares the Cluster's.
	Writer *kgo.Client

	c       *Cluster
	isFound bool // from then on, a missing topic is an error and not an empty table
}

// Table returns the table in a topic, which need not exist. Errors name its content.
func (c *Cluster) Table(topic, content string) Table {
	return Table{c: c, Spec: changelog.Spec{Name: topic, Kind: changelog.KeyValue, Partitions: 1,
		Replicas: c.Internal.Replicas, Common: c.Internal.Config, For: content}}
}

// Create creates the topic unless it exists, also on a read-only Cluster. It refuses a topic that
// would lose records.
func (t *Table) Create(ctx context.Context) error {
	_, err := t.c.create(ctx, []changelog.Spec{t.Spec})
	t.isFound = t.isFound || err == nil
	return err
}

// Range returns the records that the table has now. It is empty if the topic was never created.
func (t Table) Range(ctx context.Context, end Bound) (changelog.Range, error) {
	ranges, err := t.c.Ranges(ctx, end, t.Name)
	if len(ranges) > 0 {
		return ranges[0], nil
	}
	if !t.isFound && (IsGone(err) || errors.Is(err, kerr.InvalidTopicException)) { // the name may be too long
		err = nil
	}
	return changelog.Range{}, err
}

// Entry is the last record of a key.
type Entry struct {
	Value  []byte
	Time   time.Time
	Offset int64
}

// Entries returns the committed entries in a result of Range whose keys have a prefix.
func (t Table) Entries(ctx context.Context, r changelog.Range, prefix string) (map[string]Entry, error) {
	all := make(map[string]Entry)
	return all, t.c.Read(ctx, r, func(record changelog.Record) error {
		if key := string(record.Key); record.Value == nil {
			delete(all, key)
		} else if strings.HasPrefix(key, prefix) {
			all[key] = Entry{slices.Clone(record.Value), time.UnixMilli(record.Timestamp), record.Offset}
		}
		return nil
	})
}

// Write writes values in the order of their keys, and returns the offset after the last one. A nil
// value deletes its key. Write returns when ctx ends. After an error the values may still be
// written.
func (t Table) Write(ctx context.Context, values map[string][]byte, headers ...kgo.RecordHeader) (
	next int64, err error) {
	if len(values) == 0 || ctx.Err() != nil {
		return 0, ctx.Err()
	}
	var records []*kgo.Record
	for _, key := range slices.Sorted(maps.Keys(values)) {
		records = append(records, &kgo.Record{Topic: t.Name, Key: []byte(key), Value: values[key], Headers: headers})
	}
	client, sending := t.Writer, ctx
	if client == nil { // the end of one caller would fail the records of the others too
		client, sending = t.c.Client, context.Background()
	}
	done := make(chan error, 1) // the client ignores the context once a record is on its way
	go func() { done <- client.ProduceSync(sending, records...).FirstErr() }()
	select {
	case err := <-done:
		return records[len(records)-1].Offset + 1, err
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}
