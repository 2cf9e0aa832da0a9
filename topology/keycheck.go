package topology

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/codec/shape"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/operator/buffer"
	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/serde"
)

// checkKeys makes the reader of a source check a sample of its keys. partition is the function of
// PartitionedBy, or nil.
func checkKeys(w *wiring, n *node, reader *operator.Source, partition func(k, v any, n int) int) *operator.Source {
	p := w.task.Readers().PartitionCheck(w.input)
	if p == nil {
		return reader
	}
	p.Hash, p.IsInternal, p.CopiesKeys, p.With = n.hash, n.topic.Repartition, n.copiesKeys(), nil
	for _, peer := range n.peers {
		if peer.topic.Pattern != nil { // its first match stands for all
			inputs := w.task.Sub.Inputs
			first := slices.IndexFunc(inputs, func(in *graph.Input) bool {
				return in.IsMatch() && in.Match.Anchor.Topic == *peer.topic
			})
			if first >= 0 && first != w.input {
				p.With = append(p.With, inputs[first].Name)
			}
		} else if peer != n {
			p.With = append(p.With, peer.topic.Full(w.task.Env().App))
		}
	}
	if p.IsInternal {
		p.Origins = n.origins()
	}
	p.JoinsByBytes, p.TakesAnyHash = n.joinsByBytes(), n.takesAnyHash()
	reader.CheckPartitions(p, span.TailOf(n.keySerde().s), partition)
	if s := n.spellingStore(); s != nil {
		own := anyCodec{s: s.keys, typ: n.key.typ}
		reader.CheckSpelling(own.bind(w, graph.Changelog(w.task.Env().App, s.decl), true, serde.Owns), n.placer(w))
	}
	return reader
}

// joinsByBytes reports whether a join of streams may store the keys of a source with the bytes of
// their producer. Then their spelling matters even within a partition.
func (n *node) joinsByBytes() bool {
	return !hasSchema(n.keyName()) && !shape.Normalizes(n.keys()) &&
		!slices.ContainsFunc(n.peers, func(p *node) bool { return p.leader != nil || p.keyName() != n.keyName() }) &&
		slices.ContainsFunc(n.b.stores, func(s *storeRef) bool { return s.decl.Kind == buffer.JoinKind && s.node.isAfter(n) })
}

// origins returns the names of the user's topics upstream of a source.
func (n *node) origins() (names []string) {
	reached := []*node{n}
	for i := 0; i < len(reached); i++ {
		if reached[i].from == nil {
			names = append(names, reached[i].topic.Name)
			continue
		}
		for _, src := range reached[i].from.sources() {
			if src.partitionsLike != nil {
				src = src.root()
			}
			if !slices.Contains(reached, src) {
				reached = append(reached, src)
			}
		}
	}
	return names
}

// spellingsMayDiffer reports whether equal keys of a source and its peers can have different bytes.
func (n *node) spellingsMayDiffer() bool {
	mayDiffer := func(p *node) bool { return !hasOneSpelling(p.keyName()) || p.keyName() != n.keyName() }
	return slices.ContainsFunc(n.peers, mayDiffer)
}

// spellingStore returns the store with whose keys those of a source and its peers are compared, or
// nil if they need no comparison. Unlike the serde of a source, that of a store can always encode.
func (n *node) spellingStore() *storeRef {
	if !n.spellingsMayDiffer() || n.placedBy().hasPartitioner && !n.joinsByBytes() {
		return nil
	}
	var found *storeRef
	for _, s := range n.b.stores {
		if !s.isUsed || s.keyType != n.keyType {
			continue
		}
		for _, src := range s.node.sources() {
			if !slices.Contains(n.peers, src) {
				continue
			}
			// Another format may differ from key to key, as by a length. That tells two topics apart, but
			// would give one topic several spellings.
			if serde.Name(s.keys) == src.placedBy().keyName() {
				return s
			}
			if found == nil && slices.ContainsFunc(n.peers, func(p *node) bool { return p.placedBy() != src.placedBy() }) {
				found = s
			}
		}
	}
	return found
}
