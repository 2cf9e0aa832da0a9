//go:build scenarios

package simulator

import (
	"bytes"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/testing/catalog"
	"github.com/kolkstreams/kolk/internal/tools/reconcile"
)

// After a cut-over, each table output must have the rows of the heir. The records that the command
// sends for that follow from no input. So they are judged here, and the models do not get them.

// corrector notes the records of a cut-over before they are sent, since it may be killed then.
type corrector struct{ *versions }

func signature(r *kgo.Record) string {
	return fmt.Sprint(r.Topic, r.Key, r.Value, r.Timestamp.UnixMilli())
}

// OnProduceRecordBuffered implements kgo.HookProduceRecordBuffered.
func (c corrector) OnProduceRecordBuffered(r *kgo.Record) { c.corrections.Store(signature(r), true) }

func (v *versions) isCorrection(r *kgo.Record) bool {
	if v.writerOf(r) != nil {
		return false
	}
	_, isNoted := v.corrections.Load(signature(r))
	return isNoted
}

// tableKey is a key in a topic.
type tableKey struct{ topic, key string }

// lastValues returns a copy of some rows with more records applied. Tombstones stay as nil.
func lastValues(rows map[tableKey][]byte, records []*kgo.Record) map[tableKey][]byte {
	all := make(map[tableKey][]byte)
	maps.Copy(all, rows)
	for _, r := range records {
		all[tableKey{r.Topic, string(r.Key)}] = r.Value
	}
	return all
}

// checkTables compares the real outputs with the heir's rows. tried has what it has sent as a
// shadow.
func (s *run) checkTables(h *handover, heir string, tried []*kgo.Record) error {
	top, err := s.build(heir)
	if err != nil {
		return err
	}
	all, err := s.readAll(s.topics(isOutput))
	if err != nil {
		return err
	}
	isBefore := func(ends map[partition]int64) func(*kgo.Record) bool {
		return func(r *kgo.Record) bool { return r.Offset < ends[partition{topic: r.Topic, number: r.Partition}] }
	}
	isOfHeir := func(r *kgo.Record) bool { return s.versions.writerOf(r) == heir && !isBefore(s.versions.checked)(r) }
	isCorrection := func(r *kgo.Record) bool { return s.versions.isCorrection(r) && !isBefore(s.versions.checked)(r) }
	live, earlier := split(all, isOfHeir)
	sent, results := split(earlier, isCorrection)
	start := h.given
	if heir == h.trial {
		saved, _ := split(all, isBefore(h.since))
		start, h.given = lastValues(nil, saved), lastValues(nil, results)
	}
	s.versions.checked = make(map[partition]int64)
	for _, r := range all {
		s.versions.checked[partition{topic: r.Topic, number: r.Partition}] = r.Offset + 1
	}
	g := graph.GraphOf(top)
	for _, r := range sent {
		if reconcile.ShapeOf(g, r.Topic).HasEvents {
			return fmt.Errorf("the cut-over has sent an event to %s/%d@%d", r.Topic, r.Partition, r.Offset)
		}
		s.reached("a cut-over has corrected a table")
	}
	own, got := lastValues(nil, slices.Concat(tried, live)), lastValues(nil, all)
	want := lastValues(start, slices.Concat(tried, live))
	for _, k := range slices.Concat(slices.Collect(maps.Keys(want)), slices.Collect(maps.Keys(got))) {
		if bytes.Equal(want[k], got[k]) || reconcile.ShapeOf(g, k.topic).HasEvents {
			continue
		}
		// A savepoint lacks the topics of ToEach, and a topic without deletes keeps its keys.
		_, isOwn := own[k]
		if !isOwn && (catalog.IsOfToEach(k.topic) || want[k] == nil && dropsDeletes(g, k.topic)) {
			continue
		}
		return fmt.Errorf("after the cut-over to %s, key %q of %s has %q, and that version has %q", heir, k.key, k.topic,
			got[k], want[k])
	}
	return nil
}

func dropsDeletes(g *graph.Graph, topic string) bool {
	flow := graph.NewFlow(graph.Parents|graph.Repartitions, g.Subs...)
	return slices.ContainsFunc(g.Outputs(), func(out *graph.Output) bool {
		return out.Name == topic && slices.ContainsFunc(flow.Upstream(nil, out.Node), func(n *graph.Node) bool {
			return n.DropsDeletes
		})
	})
}
