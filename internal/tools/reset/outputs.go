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
	if p.IsEmpty() {
		return
	}
	if err := p.writeEnds(ctx, atEnd); err != nil && ctx.Err() == nil {
		p.c.Log.Warn("the ends of the outputs were not noted, so `reconcile` and `dualrun compare` will take the "+
			"results from before the reset for differences", "error", err)
	}
}

func (p *Plan) writeEnds(ctx context.Context, atEnd []changelog.Range) error {
	pauses := pause.NewClient(p.c.Cluster)
	defer pauses.Close()
	if role, err := pauses.Role(ctx); err != nil || !role.IsLive { // then another version writes the outputs
		return err
	}
	var outputs []string
	if p.c.HasTopology() {
		_, outputs = p.c.Graph.UserTopics()
	}
	var ranges []changelog.Range
	for _, topic := range slices.Concat(outputs, p.c.DeadLetters) {
		more, err := p.c.Ranges(ctx, cluster.Written, topic)
		if err != nil && !cluster.IsGone(err) {
			return err
		}
		ranges = append(ranges, more...)
	}
	mark := control.Reset{Time: time.Now().UTC(), Ends: make(map[string]control.Ends), AtEnd: p.AtEnd}
	for _, r := range append(ranges, atEnd...) {
		if _, ok := mark.Ends[r.Topic]; !ok {
			mark.Ends[r.Topic] = control.Ends{ID: r.ID, Offsets: make(map[int32]int64)}
		}
		mark.Ends[r.Topic].Offsets[r.Partition] = r.End
	}
	return control.WriteReset(ctx, p.c.Cluster, mark)
}
