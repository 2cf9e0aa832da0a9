package local

import (
	"fmt"
	"maps"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// decoded is the metadata of an offset, in both forms.
type decoded struct {
	metadata string
	meta     *meta.Meta
}

// decode returns the metadata of an offset, which the caller must not change.
func (g *Group) decode(p Partition, o Offset) (*meta.Meta, error) {
	if known, ok := g.times[p]; ok && known.metadata == o.Metadata {
		return known.meta, nil
	}
	m, err := meta.DecodeMeta(o.Metadata)
	if err != nil {
		return nil, fmt.Errorf("metadata of the offset of %s: %w", p, err)
	}
	if g.times == nil {
		g.times = make(map[Partition]decoded)
	}
	g.times[p] = decoded{o.Metadata, &m}
	return &m, nil
}

// survey returns the committed offsets and the ends of all inputs, at a time of the wall clock.
func (g *Group) survey(of *graph.Graph, wall int64, tasks []*Task) (*progress.Survey, error) {
	offsets := g.Offsets
	if g.ReadsUncommitted {
		offsets = maps.Clone(offsets)
		for _, t := range tasks {
			present, err := t.PresentOffsets()
			if err != nil {
				return nil, err
			}
			g.noteOffsets(offsets, t, present)
		}
	}
	var all []progress.Partition
	for _, in := range of.Inputs() {
		topic := in.Full(g.App)
		for n := range g.Count(topic) {
			p := Partition{topic, n}
			x := progress.Partition{TopicPartition: progress.TopicPartition{Topic: topic, Partition: n}, Input: in,
				Next: -1, End: g.End(p), Limit: engine.NoLimit}
			if c, ok := offsets[p]; ok {
				m, err := g.decode(p, c)
				if err != nil {
					return nil, err
				}
				x.Next, x.Meta = c.Next, m
			}
			if g.Limit != nil {
				x.Limit = g.Limit(p)
			}
			all = append(all, x)
		}
	}
	return g.Surveyor.Survey(all, time.UnixMilli(wall)), nil
}

// Survey gives a survey to those of some tasks that have any need for one. It reports whether that
// has brought anything new, and returns when a stall or CloseIdle may next move a clock.
func (g *Group) Survey(of *graph.Graph, tasks ...*Task) (isNew bool, idleAt int64, err error) {
	var s *progress.Survey
	idleAt = engine.Never
	for _, t := range tasks {
		wall := t.Env().Wall()
		needs, err := t.Needs(wall)
		if err != nil {
			return false, 0, err
		}
		if !needs.Survey.Exists() && !needs.Ends.Exists() && !g.IsCaughtUp {
			continue
		}
		if s == nil {
			if s, err = g.survey(of, wall, tasks); err != nil {
				return false, 0, err
			}
		}
		hasNew, err := t.Answer(t.Question(wall), s)
		if err == nil {
			needs, err = t.Needs(wall)
		}
		if err != nil {
			return false, 0, err
		}
		isNew, idleAt = isNew || hasNew, min(idleAt, needs.IdleAt)
	}
	return isNew, idleAt, nil
}
