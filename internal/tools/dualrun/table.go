package dualrun

import (
	"bytes"
	"context"
	"slices"
	"sync"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/tools/amend"
	"github.com/kolkstreams/kolk/internal/tools/diff"
)

// table is a real topic, and the heir's copy of it.
type table struct {
	Corrected
	own    string // empty if the heir has no copy
	topic  *text.Topic
	starts pause.Offsets
	// inherits is set if the real topic had the heir's rows at the start.
	inherits bool
	// knowsAllKeys is set if the heir has no row of a key without a record.
	knowsAllKeys bool
	// isPartial is set if the heir's rows may lack records that the giver's have.
	isPartial  bool
	partitions map[string]int32 // by topic
	next       pause.Offsets    // to read
	mu         sync.Mutex       // for logs
	logs       *diff.Logs
}

func (s *tableSet) newTable(ctx context.Context, catalog *text.Catalog, name string) *table {
	g, role := s.r.config.Graph, s.to.Role
	x := &table{Corrected: Corrected{Name: name}, own: graph.TrialTopic(s.to.Application, name), starts: role.Starts,
		next: make(pause.Offsets), partitions: make(map[string]int32)}
	var isNamed bool
	x.topic, isNamed = catalog.Topic(name)
	if !isNamed {
		x.topic = chosenTopic(g, catalog, x.topic)
	}
	for partition, at := range role.Starts[x.own] {
		x.next.Raise(x.own, partition, at)
	}
	flow := graph.NewFlow(graph.Parents|graph.Repartitions, g.Subs...)
	upstream := flow.Upstream(nil, slices.DeleteFunc(slices.Clone(flow.Nodes), func(n *graph.Node) bool {
		out := flow.Output[n]
		return out == nil || out.Repartition || isNamed && out.Name != name || !isNamed && !out.Dynamic
	})...)
	hasWindows := func(n *graph.Node) bool { return n.Sends == graph.Updates && flow.StoreOf(n).Layout.Form.Tail() > 0 }
	dropsDeletes := slices.ContainsFunc(upstream, func(n *graph.Node) bool { return n.DropsDeletes })
	hasStart := role.Starts[name] != nil
	x.inherits = hasStart && !slices.Contains(s.options.SharedOutputs, name)
	// Compaction removes the row of the start once the giver has replaced it.
	x.knowsAllKeys = x.inherits && !dropsDeletes && !(x.hasPast() && s.r.compaction(ctx, name) != "")
	// The operator has accepted short totals, but nobody was asked about partial windows.
	lacksInput := !hasStart && role.Copied.IsZero() && role.Heir == ""
	x.isPartial = (lacksInput || s.lacksWindows) && slices.ContainsFunc(upstream, hasWindows)
	return x
}

// findLostDeletes distrusts the rows of the start once the heir's copy has been compacted. That
// removes tombstones too, so the cut-over would send a row that the heir has deleted.
func (s *tableSet) findLostDeletes(ctx context.Context, x *table) error {
	if !x.inherits || !x.hasPast() || s.r.compaction(ctx, x.own) == "" {
		return nil
	}
	ranges, err := s.to.existingRanges(ctx, cluster.Stable, x.own)
	if err != nil {
		return err
	}
	for _, r := range ranges {
		r.From = max(r.From, x.starts[x.own][r.Partition])
		if r.From >= r.End {
			continue
		}
		hasGap, err := s.to.HasGap(ctx, r, engine.Never)
		if err != nil || hasGap {
			x.inherits = false
			return err
		}
	}
	return nil
}

// hasPast reports whether the real topic had records at the start.
func (x *table) hasPast() bool {
	for _, at := range x.starts[x.Name] {
		if at > 0 {
			return true
		}
	}
	return false
}

// read continues to read the partitions of one of the two topics.
func (x *table) read(ctx context.Context, c *cluster.Cluster, ranges []changelog.Range) error {
	for i, r := range ranges {
		x.partitions[r.Topic] = int32(len(ranges))
		start := x.starts[r.Topic][r.Partition]
		isCut := x.next[r.Topic][r.Partition] < r.From
		switch {
		case r.Topic == x.own && isCut: // a row of the start may have had an update
			x.inherits, x.knowsAllKeys = false, false
		case r.Topic == x.Name && isCut && start > 0:
			x.knowsAllKeys = false
		}
		if r.Topic == x.Name && x.next[r.Topic][r.Partition] < start { // an open transaction may keep the end before it
			ranges[i].End = max(r.End, start)
		}
	}
	return readNew(ctx, c, ranges, x.next, x.put)
}

// put adds a record. Keys are decoded, because the versions may have other schema ids.
func (x *table) put(r changelog.Range, k changelog.Record) error {
	if k.Key == nil {
		return nil
	}
	id, isOwn := shortened(jsonOf(x.topic.Key, k.Key)), r.Topic == x.own
	row := encodeRow(isOwn, r.Partition, k)
	x.mu.Lock()
	defer x.mu.Unlock()
	if isOwn {
		return x.logs.Want.Put(id, row)
	}
	if k.Offset < x.starts[x.Name][r.Partition] {
		if err := x.logs.Want.Put(id, row); err != nil {
			return err
		}
	}
	return x.logs.Got.Put(id, row)
}

func (x *table) isSame(a, b tableRow) bool {
	if a.Value == nil || b.Value == nil {
		return a.Value == nil && b.Value == nil
	}
	return bytes.Equal(a.Value, b.Value) || bytes.Equal(jsonOf(x.topic.Value, a.Value), jsonOf(x.topic.Value, b.Value))
}

// tableRow is the last record of a key. The zero value stands for none.
type tableRow struct {
	engine.Record
	isOwn     bool // it is from the heir's copy
	partition int32
}

// encodeRow returns a byte for isOwn, and the row of amend.AppendRow.
func encodeRow(isOwn bool, partition int32, k changelog.Record) []byte {
	row := make([]byte, 1, 32+len(k.Key)+len(k.Value))
	if isOwn {
		row[0] = 1
	}
	r := engine.Record{Key: k.Key, Value: k.Value, Time: k.Timestamp}
	for _, h := range k.Headers {
		r.Headers = append(r.Headers, engine.Header(h))
	}
	return amend.AppendRow(row, partition, r)
}

func decodeRow(row []byte) (r tableRow) {
	if row != nil {
		r.isOwn = row[0] == 1
		r.partition, r.Record = amend.DecodeRow(row[1:])
	}
	return r
}
