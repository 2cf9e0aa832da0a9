package dualrun

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/tools/diff"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
	"github.com/kolkstreams/kolk/internal/tools/reconcile"
)

// onlyOld returns a report for each output that the old version has, and the new one may lack.
func (r *Run) onlyOld(ctx context.Context, acks []pause.Ack, compared []string) (reports []diff.Report) {
	leaveOut := func(topic, why string) {
		if topic = graph.RealTopic(r.Old.Application, topic); !slices.Contains(compared, topic) {
			compared = append(compared, topic)
			reports = append(reports, diff.Report{Name: topic, Want: "old", Got: "new", Doubts: []string{why}})
		}
	}
	const unknown = "topics that only the old version has chosen with ToEach are not known, and are left out: "
	since, chosen := r.startInSeconds(), make(map[uint32]bool)
	for _, ack := range acks {
		for _, topic := range ack.Outputs {
			if topic != graph.AnyTopic {
				leaveOut(topic, "it is left out: only the old version writes it")
			}
		}
		if ack.Chosen == nil {
			continue
		}
		if ack.Chosen.Since > since {
			leaveOut(graph.AnyTopic, unknown+"its list is complete only from "+
				time.Unix(ack.Chosen.Since, 0).UTC().Format(time.RFC3339)+" on, which is after the start")
		}
		for hash, at := range ack.Chosen.Last {
			if at >= since {
				chosen[hash] = true
			}
		}
	}
	for _, topic := range compared {
		delete(chosen, meta.NameHash(topic))
	}
	if len(chosen) == 0 {
		return reports
	}
	names, _ := reconcile.TopicsByHash(ctx, r.Old.Client) // a hash still says that something is left out
	for _, hash := range slices.Sorted(maps.Keys(chosen)) {
		name, isListed := names[hash]
		if !isListed {
			name = fmt.Sprintf("(topic with the hash %08x)", hash)
		}
		leaveOut(name, "it is left out: only the old version has chosen it with ToEach")
	}
	return reports
}

// skew is by how much the clock of an instance may be behind that of the verb.
const skew = time.Minute

// startInSeconds returns a time before the old version has written any result that is compared. It
// is 0 if the dual run has begun without a savepoint.
func (r *Run) startInSeconds() int64 { return max(0, r.New.Role.Copied.Add(-skew).Unix()) }

// skipEarlierRun deals with a reset of the old version, after which it has sent its results again.
// They are left out if both versions have begun at the first record, and else in doubt.
func (r *Run) skipEarlierRun(ctx context.Context, outputs []*output) error {
	reset, err := recompute.LastReset(ctx, r.Old.Client, r.Old.Role)
	if reset == nil || reset.Time.Before(r.New.Role.Copied) {
		return err
	}
	isWhole, err := pause.RanWithoutRestore(ctx, r.Old.Cluster)
	isWhole = isWhole && r.New.Role.Copied.IsZero() && !slices.ContainsFunc(r.config.Graph.Inputs(),
		func(in *graph.Input) bool {
			return r.config.Graph.IsSource(in) && (in.Start != graph.Start{} || slices.Contains(reset.AtEnd, in.Name))
		})
	if err != nil {
		return err
	}
	for _, x := range outputs {
		_, isKnown := reset.Ends[x.names[0]]
		if x.hasRepeats = !isWhole || !isKnown; x.hasRepeats {
			continue
		}
		ranges, err := r.Old.Ranges(ctx, cluster.Written, x.names[0])
		if err != nil {
			return err
		}
		for _, p := range ranges {
			x.next.Raise(p.Topic, p.Partition, reset.End(p.Topic, p.ID, p.Partition))
		}
		x.report.Notes = append(x.report.Notes, "results from before the reset of the old version do not count")
	}
	return nil
}
