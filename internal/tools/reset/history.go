package reset

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/repair"
	"github.com/kolkstreams/kolk/internal/instance/correction"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
)

// checkHistory refuses to delete state that the inputs do not give again.
func (p *Plan) checkHistory(ctx context.Context, journal []correction.Entry) error {
	consent := p.o.Consent
	for _, o := range p.offsets {
		switch o.Meta.Lock() {
		case "":
		case cluster.ResetLock: // an earlier reset has passed these checks, and must be finished
			return nil
		default: // the state is gone already
			consent.AllowsMissingHistory = true
		}
	}
	if p.IsEmpty() || consent.AllowsMissingHistory && consent.AllowsErasedHistory {
		return nil
	}
	survey, mayLast := recompute.NewSurvey(p.c, journal), !p.c.HasTopology() && p.hasLastingChangelog(ctx)
	for _, topic := range p.inputs {
		partitions, err := p.rereads(ctx, topic)
		if err == nil {
			err = survey.Add(ctx, partitions, mayLast)
		}
		if err != nil {
			return err
		}
	}
	situation := repair.Situation{IsCorrected: correction.Corrected(ctx, p.c.Cluster)}
	return survey.Rebuild(situation.Reprocess(p.c.Resolved())).Check(ctx, p.c, consent)
}

// hasLastingChangelog reports whether the reset deletes rows that never expire, by the settings of
// the changelogs.
func (p *Plan) hasLastingChangelog(ctx context.Context) bool {
	var topics []string
	for _, t := range p.Delete {
		if t.Kind == admin.Changelog {
			topics = append(topics, t.Name)
		}
	}
	if len(topics) == 0 {
		return false
	}
	settings, _ := cluster.ReadSettings(ctx, p.c.Client, topics...) // unknown ones may keep anything
	return slices.ContainsFunc(topics, func(topic string) bool { return !settings[topic].Deletes })
}

// rereads returns what the next start reads of a topic; nothing if it does not read it again.
func (p *Plan) rereads(ctx context.Context, topic string) (all []recompute.Reread, _ error) {
	in := inputOf(p.c.Resolved(), topic)
	isAtEnd, isChosen := p.o.IsAtEnd[topic]
	if isAtEnd || p.c.HasTopology() && in == nil {
		return nil, nil
	}
	var start graph.Start
	if in != nil && in.IsMatch() {
		start = in.Match.Anchor.Start
	} else if in != nil {
		start = in.Start
	}
	// The topic was found before, so a broker that misses it now is probably behind.
	isMiss := func(err error) bool { return errors.Is(err, kerr.UnknownTopicOrPartition) }
	var ranges []changelog.Range
	err := retry.Policy{If: isMiss, Pause: time.Second, Within: 10 * time.Second}.Do(ctx, func() (err error) {
		ranges, err = p.c.Ranges(ctx, cluster.Stable, topic)
		return err
	})
	if err != nil {
		return nil, err
	}
	isWrittenAgain := slices.Contains(p.c.Graph.Between(), topic) && !isChosen
	for _, r := range ranges {
		source := p.offsets.At(topic, r.Partition).Meta.Source
		x := recompute.Reread{Range: r, Needed: max(source.Began.Or(0), 0), Reached: source.Offset.Or(0)}
		if start != (graph.Start{}) {
			x.Start, err = p.c.Beginning(ctx, topic, r.Partition, start)
			if err != nil {
				return nil, err
			}
		}
		if isWrittenAgain {
			x.Needed, x.Reached = r.End, 0
		}
		all = append(all, x)
	}
	return all, nil
}
