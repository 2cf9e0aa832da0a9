package local

import (
	"fmt"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/watermark"
)

// decoded is the metadata of an offset, in both forms.
type decoded struct {
	metadata string
	meta     *meta.Meta
}

// Times returns the committed event times as tasks with this environment see them. isIdle says that
// no task has anything left to read.
func (g *Group) Times(env *engine.Env, isIdle bool) (watermark.Look, error) {
	if g.times == nil {
		g.times = make(map[Partition]decoded)
	}
	for p, c := range g.Offsets {
		if g.times[p].metadata != c.Metadata {
			m, err := meta.DecodeMeta(c.Metadata)
			if err != nil {
				return nil, fmt.Errorf("metadata of the offset of %s: %w", p, err)
			}
			g.times[p] = decoded{c.Metadata, &m}
		}
	}
	return func(in *graph.Input) (out []watermark.Partition) {
		topic := in.Full(g.App)
		for n := range g.Count(topic) {
			p, x := Partition{topic, n}, watermark.Partition{Time: -1, Clock: -1, Sent: -1}
			if m := g.times[p].meta; m != nil {
				x = watermark.PartitionOf(m, env.Wall(), env.MaxAhead)
			}
			// While there are other records to read, the partition does not count as read: the next
			// record of an internal topic may make a task send what it holds back.
			x.Read = g.Offsets[p].Next >= g.End(p) && (isIdle || !in.HasUpstream() || x.Time < 0)
			out = append(out, x)
		}
		return out
	}, nil
}

// Watermark returns the watermark of a task.
func (g *Group) Watermark(t *Task, plan *watermark.Plan, times watermark.Look) engine.Watermark {
	at, by := plan.Watermark(t.Sub, times)
	ends := make([]int64, len(t.Sub.Inputs))
	for _, i := range t.Inputs {
		if in := t.Sub.Inputs[i]; in.HasUpstream() {
			ends[i] = g.End(Partition{in.Full(g.App), t.Partition})
		}
	}
	return engine.Watermark{At: at, Ends: ends, Idle: by.Input == nil}
}
