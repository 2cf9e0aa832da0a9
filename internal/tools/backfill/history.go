package backfill

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/tools/grown"
	"github.com/kolkstreams/kolk/internal/tools/places"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

// noteMissing adds a reason why the recomputation may lack what the application has seen.
func (p *Plan) noteMissing(format string, args ...any) {
	why := fmt.Sprintf(format, args...)
	if !slices.Contains(p.MissingHistory, why) {
		p.MissingHistory = append(p.MissingHistory, why)
	}
}

func (p *Plan) refuseMissing() error {
	if len(p.MissingHistory) == 0 || p.o.AllowsMissingHistory {
		return nil
	}
	return savepoint.Refuse("%s; right totals could be replaced with wrong ones, so give --start a savepoint that "+
		"covers this, or accept it with --allow-missing-history", strings.Join(p.MissingHistory, "; "))
}

// checkHistory looks for the gaps that show before any record is processed.
func (p *Plan) checkHistory(ctx context.Context, at recompute.Position) error {
	for _, n := range p.scope.upstream {
		for _, table := range n.Globals {
			p.noteMissing("past records are joined with the present rows of global table %q", table)
		}
		if in := p.scope.Input[n]; in != nil && !in.IsInternal() {
			if err := p.checkInput(ctx, in, at); err != nil {
				return err
			}
		}
	}
	if p.o.Start != nil {
		if err := p.checkStart(); err != nil {
			return err
		}
	}
	return p.refuseMissing()
}

func (p *Plan) checkInput(ctx context.Context, in *graph.Input, at recompute.Position) error {
	var ranges []changelog.Range
	for n := range p.c.Topics.Count(in.Name) {
		partition := local.Partition{Topic: in.Name, Number: n}
		read, start := p.span.Ranges[partition], p.job.StartOf(partition)
		r := changelog.Range{Topic: in.Name, Partition: n, ID: p.c.Topics.ID(in.Name), From: read.From, End: read.End}
		ranges = append(ranges, r)
		now, saved := at[partition], p.job.Saved(p.o.Start, in.Name).Committed(n)
		_, knowsStart := at.Began(partition)
		if p.o.Start == nil && in.Start != (graph.Start{}) && !knowsStart {
			p.noteMissing("the application may not have begun at the first record of %s", in.Name)
		}
		if start > max(now.Next, 0) {
			return savepoint.Refuse("the start is ahead of the application in %s; give --start an earlier savepoint", partition)
		}
		if now.Meta.RestoredAt() != saved.Meta.RestoredAt() {
			p.noteMissing("a restore or a dual run has set the state, which may have more than the inputs")
		}
		// Compaction alone can move the first offset too. inputWatch judges that.
		if read.From > start && p.job.Setting(in.Name, "cleanup.policy") != "compact" {
			p.noteMissing("retention has removed records of %s", in.Name)
			first, err := p.firstTime(ctx, in, r)
			if err != nil {
				return err
			}
			p.since = max(p.since, min(first, now.Meta.PartitionTime), 0)
		}
	}
	if notes := grown.Note(ctx, p.c, ranges); len(notes) > 0 {
		return savepoint.Refuse("%s Give --start a savepoint from after the last rescaling", notes[0])
	}
	return nil
}

// firstTime returns the event time of the first record in a range, or engine.Never.
func (p *Plan) firstTime(ctx context.Context, in *graph.Input, r changelog.Range) (int64, error) {
	reader := places.Reader{Cluster: p.c.Cluster, Catalog: p.catalog, MaxAhead: p.o.Env.MaxAhead}
	return reader.First(ctx, []places.Unread{{Range: r, Input: in}})
}

func (p *Plan) checkStart() error {
	saved, err := p.job.PositionAt(func(topic string, n int32) meta.Committed {
		return p.job.Saved(p.o.Start, topic).Committed(n)
	})
	if err != nil {
		return err
	}
	for _, n := range p.scope.upstream {
		d := p.scope.StoreOf(n)
		if d.Name == "" || d.MayLag {
			continue
		}
		for _, c := range saved {
			if part := partOf(&c.Meta, d); part != nil && !hasFormat(part, d) {
				return savepoint.Refuse("store %q has another format in the savepoint; give --start a later one", d.Name)
			}
		}
		if since := p.sinceOf(n, saved); since >= 0 {
			p.noteMissing("store %q lacks history in the savepoint", d.Name)
			p.since = max(p.since, since)
		}
	}
	return nil
}

// sinceOf returns the event time from which on the store of a node has all records at a position;
// -1 if none is missing.
func (p *Plan) sinceOf(n *graph.Node, at recompute.Position) int64 {
	s := p.scope
	own := &store{Decl: s.StoreOf(n), sub: s.Sub[n]}
	var sinks []*graph.Node
	if !meta.IsBackfilled(own.Decl, slices.Collect(maps.Values(at))) {
		sinks = filter(s.records.Upstream(nil, n), func(m *graph.Node) bool { return s.Output[m] != nil })
	}
	since := int64(-1)
	for partition, c := range at {
		in := p.job.Inputs[partition.Topic]
		if own.isFedBy(in) {
			since = max(since, c.Since(meta.NameHash(own.Full()), own.Own))
		}
		for _, sink := range sinks {
			if slices.Contains(sink.Upstream(), in.Node) {
				since = max(since, c.TopicSince(s.Output[sink]))
			}
		}
	}
	return since
}

// inputWatch returns the hook that finds the gaps which only the records show.
func (p *Plan) inputWatch() func(local.Partition, []engine.Record) {
	next := make(map[local.Partition]int64)
	for partition := range p.span.Ranges {
		if in := p.job.Inputs[partition.Topic]; in != nil && p.scope.needsEachRecord(in.Node) {
			next[partition] = p.job.StartOf(partition)
		}
	}
	isReplay := func(h engine.Header) bool { return h.Key == engine.ReplayHeader }
	return func(partition local.Partition, recs []engine.Record) {
		from, isWatched := next[partition]
		if !isWatched || len(recs) == 0 {
			return
		}
		next[partition] = recs[len(recs)-1].Offset + 1
		if next[partition]-from > int64(len(recs)) && p.job.MayBeCompacted(partition.Topic) {
			p.noteMissing("compaction may have removed records of %s", partition.Topic)
		}
		if slices.ContainsFunc(recs, func(r engine.Record) bool { return slices.ContainsFunc(r.Headers, isReplay) }) {
			p.noteMissing("%s has replayed dead letters, which count twice if their originals no longer fail", partition.Topic)
		}
	}
}

// dropWatch returns the hook that fills Dropped.
func (p *Plan) dropWatch() func(engine.Drop, local.Origin) {
	labels := make(map[string]string)
	for _, n := range p.scope.upstream {
		labels[n.Name] = n.Label()
	}
	return func(d engine.Drop, _ local.Origin) {
		label, isUpstream := labels[d.Node]
		if !isUpstream {
			return
		}
		if p.Dropped[label] == nil {
			p.Dropped[label] = make(map[string]int64)
		}
		p.Dropped[label][d.Reason]++
	}
}

// checkDrops looks for records that only the application or only the recomputation has dropped.
// The log does not show that a row was there before an older record arrived.
func (p *Plan) checkDrops(at recompute.Position) {
	lost := make(map[string]int64)
	var ahead int64 // dropped by the application since the start, and not by the recomputation
	for partition, c := range at {
		sub := p.scope.Sub[p.job.Inputs[partition.Topic].Node]
		if !overlap(sub.Nodes, p.scope.upstream) {
			continue
		}
		ahead -= p.job.Saved(p.o.Start, partition.Topic).Committed(partition.Number).Meta.Lost["ahead"].Records
		ahead += c.Meta.Lost["ahead"].Records
		for reason, total := range c.Meta.Lost {
			lost[reason] += total.Records
		}
	}
	hasHistory := func(n *graph.Node) bool { return n.WrittenStore != "" && p.sinceOf(n, at) < 0 }
	for _, n := range p.scope.upstream {
		dropped := p.Dropped[n.Label()]
		ahead -= dropped["ahead"]
		if dropped["skipped"] > lost["skipped"] && recompute.Stops(cmp.Or(n.OnError, p.o.Env.OnProcess)) {
			p.noteMissing("operator %q fails for past records", n.Label())
		}
		// A new join has no total to compare with.
		if dropped["no_row"] > lost["no_row"] && slices.ContainsFunc(p.scope.Downstream(nil, n), hasHistory) {
			p.noteMissing("operator %q finds fewer rows than it did in the application", n.Label())
		}
	}
	if ahead > 0 {
		p.noteMissing("records that MaxAhead has dropped are no longer ahead, and could make others late")
	}
}
