package reset

import (
	"context"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/control"
	"github.com/kolkstreams/kolk/internal/instance/pause"
)

// noteOutputs tells `reconcile` and `dualrun compare` which results are from before the reset. No
// result depends on that, so a failure does not keep the application locked.
func (p *Plan) noteOutputs(ctx context.Context, atEnd []changelog.Range) {
	if p.IsEmpty() || p.o.IsRepair {
		return
	}
	if err := p.writeEnds(ctx, atEnd); err != nil && ctx.Err() == nil {
		p.c.Log.Warn("the ends of the outputs were not noted, so `reconcile` and `dualrun compare` will take the "+
			"results from before the reset for differences", "error", err)
	}
}

// noteChosen keeps the topics of ToEach for `reconcile`, before the lock replaces their lists.
func (p *Plan) noteChosen(ctx context.Context) {
	if err := p.writeChosen(ctx); err != nil && ctx.Err() == nil {
		p.c.Log.Warn("the topics of ToEach, if there are any, were not noted, so `reconcile` may not know all of them "+
			"after a restore", "error", err)
	}
}

func (p *Plan) writeChosen(ctx context.Context) error {
	role, err := pause.RoleIn(ctx, p.c.Cluster)
	if err != nil || !role.IsLive && role.Heir == "" { // a dual run has written only its copies
		return err
	}
	list, err := control.AllChosen(ctx, p.c.Cluster, p.offsets)
	if err != nil {
		return err
	}
	if _, err := control.Create(ctx, p.c.Cluster); err != nil {
		return err
	}
	return control.AddChosen(ctx, p.c.Cluster, list)
}

func (p *Plan) writeEnds(ctx context.Context, atEnd []changelog.Range) error {
	pauses := pause.NewClient(p.c.Cluster)
	defer pauses.Close()
	role, err := pauses.Role(ctx)
	if err != nil || !role.IsLive && role.Heir == "" { // a dual run has written only its copies
		return err
	}
	mark := control.Reset{Time: time.Now().UTC(), Ends: make(map[string]control.Ends), AtEnd: p.AtEnd}
	var outputs []string
	if role.IsLive {
		if p.c.HasTopology() {
			_, outputs = p.c.Graph.UserTopics()
		}
		outputs = slices.Concat(outputs, p.c.DeadLetters)
	} else {
		mark.Heir, mark.HeirGeneration = role.Heir, role.HeirGeneration
		if mark.Before, err = control.ReadReset(ctx, p.c.Cluster, p.c.Application); err != nil {
			return err
		}
		if last := mark.Before; last != nil && last.Heir == mark.Heir && last.HeirGeneration == mark.HeirGeneration {
			mark.Before = last.Before
		} else if last != nil {
			last.Before = nil // its heir is gone
		}
	}
	var ranges []changelog.Range
	for _, topic := range outputs {
		more, err := p.c.Ranges(ctx, cluster.Written, topic)
		if err != nil && !cluster.IsGone(err) {
			return err
		}
		ranges = append(ranges, more...)
	}
	for _, r := range append(ranges, atEnd...) {
		if _, ok := mark.Ends[r.Topic]; !ok {
			mark.Ends[r.Topic] = control.Ends{ID: r.ID, Offsets: make(map[int32]int64)}
		}
		mark.Ends[r.Topic].Offsets[r.Partition] = r.End
	}
	return control.WriteReset(ctx, p.c.Cluster, mark)
}
