package cluster

import (
	"context"
	"encoding/json/v2"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/state"
)

// CompareShapes refuses a start with JSON types that would drop or misread what is stored.
func (c *Cluster) CompareShapes(ctx context.Context) error {
	if !c.Graph.HasShapes() {
		return nil
	}
	return c.Retry(ctx, "JSON types", func() (err error) {
		if c.Topics.shapes, err = c.openShapesTopic(ctx); err != nil {
			return err
		}
		return upgrade.CompareShapes(ctx, c.Graph, c.Application, c.Topics.Counts(),
			func(d *state.Decl, partition int32) upgrade.ShapeLog {
				return shapeLog{c: c, topic: graph.LogTopic(c.Application, d), partition: partition}
			}, c.AllowDroppedFields)
	})
}

// OpenShapes compares and records the JSON types of a task's stores. The offsets of the task's
// inputs must be stable. onDisk has the formats of the local stores, by full name.
func (c *Cluster) OpenShapes(ctx context.Context, s *graph.Sub, partition int32, onDisk map[string]string) error {
	hasShapes := c.Topics.shapes != nil && slices.ContainsFunc(s.Stores, graph.HasShape)
	if hasShapes {
		ctx, cancel := context.WithTimeout(ctx, connectWithin) // so that the caller can say what it waits for
		defer cancel()
		if err := c.Topics.shapes.refresh(ctx); err != nil {
			return err
		}
	}
	logOf := func(d *state.Decl) shapeLog {
		return shapeLog{c: c, topic: graph.LogTopic(c.Application, d), partition: partition, isOwner: true}
	}
	for _, d := range s.Stores { // without a timeout, because it can take as long as a restore
		if err := upgrade.CompareMeaning(ctx, d, logOf(d), onDisk[d.Full()]); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, connectWithin)
	defer cancel()
	for _, d := range s.Stores {
		log := logOf(d)
		if err := log.compareFormat(ctx, d, onDisk[d.Full()]); err != nil {
			return err
		}
		if !hasShapes {
			continue
		}
		if len(log.Shapes()) == 0 {
			if err := log.sample(ctx, d); err != nil {
				return err
			}
		}
		n, err := upgrade.OpenShapes(ctx, d, log)
		if err != nil {
			return err
		}
		if n != nil {
			c.Notice(*n)
		}
	}
	return nil
}

// StoredShapes returns the JSON types with which rows of a store were written. Where none are
// recorded, it samples the rows, as a task does when it opens. Call it after CompareShapes.
func (c *Cluster) StoredShapes(ctx context.Context, s *graph.Sub, d *state.Decl) (all []upgrade.Shape, err error) {
	topic := graph.LogTopic(c.Application, d)
	if c.Topics.shapes == nil || c.Topics.IsMissing(topic) {
		return nil, nil
	}
	for partition := range min(c.Topics.Tasks(s), c.Topics.Count(topic)) {
		log := shapeLog{c: c, topic: topic, partition: partition}
		if err := log.compareFormat(ctx, d, ""); err != nil {
			return nil, err
		}
		if len(log.Shapes()) == 0 {
			if err := log.sample(ctx, d); err != nil {
				return nil, err
			}
		}
		for _, stored := range log.Shapes() {
			if slices.ContainsFunc(all, func(x upgrade.Shape) bool { return x.ID() == stored.ID() }) {
				continue
			}
			if written, err := log.Written(ctx, stored.From); err != nil {
				return nil, err
			} else if written {
				all = append(all, stored)
			}
		}
	}
	return all, nil
}

// RecordedShapes returns the JSON types of the builds that have opened a store, whether or not
// they wrote a row. Call it after CompareShapes.
func (c *Cluster) RecordedShapes(d *state.Decl) []upgrade.Shape {
	return shapeLog{c: c, topic: graph.LogTopic(c.Application, d)}.Shapes()
}

// Newest implements upgrade.Past.
func (o *Offsets) Newest(ctx context.Context, d *state.Decl, partition int32, offsets int64,
	visit func(key, value []byte)) error {
	return shapeLog{c: o.c, topic: graph.LogTopic(o.c.Application, d), partition: partition}.Newest(ctx, offsets, visit)
}

// shapeLog implements upgrade.ShapeLog.
type shapeLog struct {
	c         *Cluster
	topic     string // the changelog
	partition int32
	isOwner   bool // this instance has the task
}

func (l shapeLog) prefix() string { return fmt.Sprintf("%s/%d/", l.topic, l.partition) }

func (l shapeLog) Shapes() []upgrade.Shape {
	if l.c.Topics.shapes == nil {
		return nil
	}
	return l.c.Topics.shapes.recorded(l.prefix(), l.c.Topics.HexID(l.topic))
}

func (l shapeLog) Record(ctx context.Context, s upgrade.Shape) error {
	value, err := json.Marshal(shapeRecord{shapeVersion, l.c.Topics.HexID(l.topic), s})
	if err != nil {
		return fmt.Errorf("encode the JSON types of %s: %w", l.topic, err)
	}
	return l.c.Topics.shapes.write(ctx, l.prefix()+s.ID(), value)
}

func (l shapeLog) Forget(ctx context.Context, s upgrade.Shape) error {
	return l.c.Topics.shapes.write(ctx, l.prefix()+s.ID(), nil)
}

func (l shapeLog) End(ctx context.Context) (int64, error) {
	_, end, err := l.c.Changelogs.End(ctx, l.topic, l.partition)
	return end, err
}

// readable returns the offsets that a scan may cover.
func (l shapeLog) readable(ctx context.Context) (start, end int64, err error) {
	start, end, err = l.c.Changelogs.End(ctx, l.topic, l.partition)
	if err == nil && !l.isOwner { // a read that waits for an open transaction would fence the owner
		end, err = l.c.EndOf(ctx, l.topic, l.partition)
	}
	return start, end, err
}

func (l shapeLog) Written(ctx context.Context, from int64) (bool, error) {
	_, end, err := l.readable(ctx)
	if err != nil || end <= from {
		return false, err
	}
	_, err = l.c.scan(ctx, changelog.Range{Topic: l.topic, Partition: l.partition, From: from, End: end},
		func(changelog.Record) error { return errFound })
	if errors.Is(err, errFound) || errors.Is(err, changelog.ErrTruncated) { // a disk may still have deleted records
		return true, nil
	}
	return false, err
}

func (l shapeLog) Newest(ctx context.Context, offsets int64, visit func(key, value []byte)) error {
	start, end, err := l.readable(ctx)
	if err != nil || start >= end {
		return err
	}
	last := changelog.Range{Topic: l.topic, Partition: l.partition, From: max(start, end-offsets), End: end}
	_, err = l.c.scan(ctx, last, func(r changelog.Record) error {
		visit(r.Key, r.Value)
		return nil
	})
	if errors.Is(err, changelog.ErrTruncated) { // some rows have expired meanwhile
		return l.Newest(ctx, offsets, visit)
	}
	return err
}

func (l shapeLog) compareFormat(ctx context.Context, d *state.Decl, onDisk string) error {
	n, err := upgrade.CompareFormat(ctx, l.c.Application, d, l, onDisk)
	if n != nil {
		l.c.Notice(*n)
	}
	return err
}

const (
	sampleSize  = 500 // records at each end of a changelog's partition
	sampleNames = 20  // members in a notice
)

// sample gives a notice if the oldest or the newest rows have members that the store's types lack.
// It is for rows whose types nobody has recorded.
func (l shapeLog) sample(ctx context.Context, d *state.Decl) error {
	own, ok := upgrade.ShapeOf(d)
	if !ok || len(d.KeySerdes) > 1 || len(d.ValueSerdes) > 1 {
		return nil // the rows of a store for both sides of a join are in the stores of the sides too
	}
	start, end, err := l.c.Changelogs.End(ctx, l.topic, l.partition)
	if err != nil || start >= end {
		return err
	}
	found := make(map[string]bool)
	for _, from := range slices.Compact([]int64{start, max(start, end-sampleSize)}) {
		left := sampleSize
		_, err := l.c.scan(ctx, changelog.Range{Topic: l.topic, Partition: l.partition, From: from, End: end},
			func(r changelog.Record) error {
				for _, t := range own.Keys {
					t.Unknown(r.Key, found)
				}
				for _, t := range own.Values {
					t.Unknown(r.Value, found)
				}
				if left--; left == 0 {
					return errFound
				}
				return nil
			})
		if err != nil && !errors.Is(err, errFound) && !errors.Is(err, changelog.ErrTruncated) {
			return err
		}
	}
	if names := slices.Sorted(maps.Keys(found)); len(names) > 0 {
		l.c.Notice(notice.Notice{Kind: notice.ChangedFormat, Store: d.Name, Subject: upgrade.ShapeSubject(d),
			Problem: fmt.Sprintf("stored rows have fields that the type drops: %q", names[:min(len(names), sampleNames)]),
			Remedy:  "if you need them, deploy serde.Converted at once: a value loses them when it is next written"})
	}
	return nil
}
