// Package deletedrows finds the rows of tables whose tombstones compaction has removed before a
// task read them. A topic that is only compacted keeps a record of each key that is not deleted.
// So these are the keys that a table's changelog has, and its topic lacks.
//
// Their tombstones are made up for at the source, so they take the way of real ones, also through a
// sorting topic. The changelog has the table's keys, whichever task owns it. The rows go only after
// the backlog.
package deletedrows

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"maps"
	"slices"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
)

// ErrCannotTell means that a key which the topic lacks may not have been deleted.
var ErrCannotTell = errors.New("the topic does not show which rows are deleted")

// Tables are those that one partition of a user's topic fills.
type Tables struct {
	Input     *graph.Input
	Partition int32
	Stores    []*state.Decl
	// RowKeys is that of their nodes.
	RowKeys func(ctx context.Context, topic, changelog string) (graph.RowKey, error)
}

// Rows are the keys that the tables have, and that the topic lacks as far as it was read.
type Rows struct {
	c      *cluster.Cluster
	rowKey graph.RowKey
	read   changelog.Range // of the topic
	keys   map[string]bool
}

// Find reads the partition and the changelogs. It keeps a hash of each key of the partition in
// memory until it returns.
func Find(ctx context.Context, c *cluster.Cluster, t Tables) (_ *Rows, err error) {
	defer current.Catch(&err) // of a serde
	x := &Rows{c: c, keys: make(map[string]bool)}
	if x.read, err = wholeLog(ctx, c, t.Input.Name, t.Partition); err != nil {
		return nil, err
	}
	if x.rowKey, err = t.RowKeys(ctx, t.Input.Name, graph.Changelog(c.Application, t.Stores[0])); err != nil {
		return nil, err
	}
	seed, inTopic := maphash.MakeSeed(), make(map[uint64]struct{})
	err = x.readKeys(ctx, x.read, func(key []byte, _ bool) { inTopic[maphash.Bytes(seed, key)] = struct{}{} })
	if err != nil {
		return nil, err
	}
	// A row that waits to be sorted is in no changelog yet, so that topic comes first.
	var copies []string
	if sorting := t.Input.SortedBy; sorting != nil {
		copies = append(copies, sorting.Full(c.Application))
	}
	for _, d := range t.Stores {
		copies = append(copies, graph.Changelog(c.Application, d))
	}
	for _, topic := range copies {
		r, err := rangeOf(ctx, c, topic, t.Partition)
		if err != nil {
			return nil, err
		}
		lacking := make(map[string]bool)
		err = x.readKeys(ctx, r, func(key []byte, isRow bool) {
			if _, ok := inTopic[maphash.Bytes(seed, key)]; isRow && !ok {
				lacking[string(key)] = true
			} else {
				delete(lacking, string(key))
			}
		})
		if err != nil {
			return nil, err
		}
		maps.Copy(x.keys, lacking)
	}
	// Meanwhile new keys have come, and compaction may have replaced a record by one beyond the end.
	now, err := wholeLog(ctx, c, t.Input.Name, t.Partition)
	if err != nil {
		return nil, err
	}
	return x, x.ReadUpTo(ctx, now.End)
}

// wholeLog returns the range of a partition from which only compaction has removed records.
func wholeLog(ctx context.Context, c *cluster.Cluster, topic string, partition int32) (changelog.Range, error) {
	settings, _ := cluster.ReadSettings(ctx, c.Client, topic)
	if err := settings[topic].Err; err != nil && !cluster.IsDenied(err) {
		return changelog.Range{}, err
	}
	r, err := rangeOf(ctx, c, topic, partition)
	if err == nil && (r.From > 0 || !settings[topic].OnlyCompacts()) {
		err = fmt.Errorf("%w: not only compaction may have removed records of %s", ErrCannotTell, r)
	}
	return r, err
}

func rangeOf(ctx context.Context, c *cluster.Cluster, topic string, partition int32) (changelog.Range, error) {
	all, err := c.Ranges(ctx, cluster.Written, topic)
	if err != nil {
		return changelog.Range{}, err
	}
	if int(partition) >= len(all) {
		return changelog.Range{}, fmt.Errorf("topic %s has no partition %d", topic, partition)
	}
	return all[partition], nil
}

// readKeys calls visit with the keys of a range, as a store has them.
func (x *Rows) readKeys(ctx context.Context, r changelog.Range, visit func(key []byte, isRow bool)) error {
	var record changelog.Record
	header := func(name string) []byte {
		for _, h := range slices.Backward(record.Headers) {
			if h.Key == name {
				return h.Value
			}
		}
		return nil
	}
	return x.c.Read(ctx, r, func(next changelog.Record) error {
		if record = next; record.Key == nil {
			return nil
		}
		key, err := x.rowKey(record.Key, header)
		switch {
		case current.IsOutage(err):
			return err
		case err != nil: // an earlier build may have made a row of it
			return fmt.Errorf("%w: the key at offset %d of %s cannot be decoded", ErrCannotTell, record.Offset, r)
		}
		visit(key, record.Value != nil)
		return nil
	})
}

// ReadUpTo leaves out the keys that the topic has got since the last read, before an offset.
func (x *Rows) ReadUpTo(ctx context.Context, end int64) (err error) {
	defer current.Catch(&err)
	if end <= x.read.End {
		return nil
	}
	r := x.read
	r.From, r.End = r.End, end
	if err := x.readKeys(ctx, r, func(key []byte, _ bool) { delete(x.keys, string(key)) }); err != nil {
		return err
	}
	x.read.End = end
	return nil
}

// Spare leaves out the keys for which stays returns true.
func (x *Rows) Spare(stays func(key []byte) bool) {
	maps.DeleteFunc(x.keys, func(key string, _ bool) bool { return stays([]byte(key)) })
}

// Len returns the number of keys.
func (x *Rows) Len() int { return len(x.keys) }

// Take removes at most n keys, and returns them.
func (x *Rows) Take(n int) (keys [][]byte) {
	for key := range x.keys {
		if len(keys) == n {
			break
		}
		keys = append(keys, []byte(key))
		delete(x.keys, key)
	}
	slices.SortFunc(keys, bytes.Compare)
	return keys
}
