package topology

import (
	"context"
	"reflect"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/serde"
)

// markRowKeys sets graph.Node.RowKeys.
func (b *Builder) markRowKeys() {
	for _, t := range b.tables {
		if src := t.soleTopic(); src != nil {
			t.node.run.RowKeys = src.topic.bindRowKeys
		}
	}
}

// soleTopic returns the source of the topic that has a record for each row in the changelog of t,
// in the partition of the same number, and whose tombstones delete these rows. It may be nil.
func (t *tableInfo) soleTopic() *topicSource {
	n := t.node
	if !n.run.ReplacesRows || !t.stored() || t.rows.source != nil {
		return nil
	}
	sources := n.sources()
	if len(sources) != 1 || sources[0].source == nil {
		return nil
	}
	src := sources[0].source
	getsTombstones := n.op == opTableSource ||
		slices.ContainsFunc(src.tombstoneEnds, func(e tombstoneEnd) bool { return e.node == n })
	mayAddRows := func(m *node) bool { return m != n && m.changes(t.rows.decl) }
	if !getsTombstones || slices.ContainsFunc(n.b.nodes, mayAddRows) || !serde.Same(t.rows.keys, src.topic.key.s) {
		return nil
	}
	return src
}

// bindRowKeys implements graph.Node.RowKeys.
func (t *topicSpec) bindRowKeys(ctx context.Context, topic, changelog string) (graph.RowKey, error) {
	read, err := t.key.typ.Bind(ctx, t.key.s, serde.Target{Topic: topic, Key: true, Use: serde.Reads})
	if err != nil {
		return nil, err
	}
	stored, err := t.key.typ.Bind(ctx, t.key.s, serde.Target{Topic: changelog, Key: true, Use: serde.Owns})
	if err != nil {
		return nil, err
	}
	from, to := t.key.typ.Codec(read), t.key.typ.Codec(stored)
	return func(key []byte, header func(string) []byte) ([]byte, error) {
		k := reflect.New(t.key.typ.Of).Interface()
		if err := decodeInto(k, from, key, header); err != nil {
			return nil, err
		}
		return to.Encode(nil, k)
	}, nil
}
