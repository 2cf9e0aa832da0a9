package instance

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/notice"
)

// endBackfilledNotices ends the notices of the stores that some backfills have replaced. Only the
// offsets tell whether they have committed.
func (in *Instance) endBackfilledNotices(stamps []int64) {
	env := in.env
	env.Host.Go(func() {
		offsets, err := env.Cluster.Committed(env.Context, true)
		if err != nil {
			env.Log.Info("the notices of backfilled stores stay until the next start", "error", err)
			return
		}
		for _, subject := range backfilledSubjects(env.Graph, env.Application, offsets, stamps) {
			env.Observer.Notice(notice.End(subject))
		}
	})
}

func backfilledSubjects(g *graph.Graph, app string, offsets []cluster.Offset, stamps []int64) (all []string) {
	isComplete := func(part string) bool {
		return !slices.ContainsFunc(offsets, func(o cluster.Offset) bool {
			p := o.Meta.Part(meta.NameHash(part))
			return p != nil && p.Since >= 0 && g.Reads(app, o.Topic)
		})
	}
	for _, d := range g.Stores() {
		clock := meta.BackfillClock(d)
		hasStamp := func(o cluster.Offset) bool { return slices.Contains(stamps, o.Meta.Clocks[clock]) }
		if !slices.ContainsFunc(offsets, hasStamp) {
			continue
		}
		all = append(all, "store "+d.Name, "counts of store "+d.Name)
		if isComplete(d.Full()) {
			all = append(all, "rows of store "+d.Name)
		}
	}
	if len(all) == 0 {
		return nil
	}
	for _, out := range g.Outputs() {
		if out.Repartition && isComplete(out.Full("")) {
			all = append(all, "topic "+out.Full(app))
		}
	}
	return all
}
