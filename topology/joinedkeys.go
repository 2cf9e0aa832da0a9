package topology

import (
	"context"
	"slices"

	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/serde"
)

// joinedKeys is the serde for the keys of a repartition topic that is joined with a topic of other
// applications. It tells a schema registry's serde the name of that topic, so that equal keys have
// equal bytes in both.
type joinedKeys[K comparable] struct {
	serde.Serde[K]
	with string
}

// String returns the name of the inner serde.
func (s joinedKeys[K]) String() string { return serde.Name(s.Serde) }

// Bind implements serde.Binder.
func (s joinedKeys[K]) Bind(ctx context.Context, at serde.Target) (serde.Serde[K], error) {
	at.JoinedWith = s.with
	return serde.Bind(ctx, s.Serde, at)
}

// keysOf returns the serde with which the keys of a repartition topic are written. key has the
// declared one.
func (n *node) keysOf(key anyCodec) any {
	if !key.typ.IsBinder(key.s) || span.TailOf(key.s) > 0 || n.hasPartitioner || n.root().leader != nil {
		return key.s
	}
	if with := n.joinedWith(); with != nil {
		return key.joined(key.s, with.topic.Name)
	}
	return key.s
}

// joinedWith returns the source of a topic of other applications that must be co-partitioned with
// the source n. There may be further repartition topics between the two. It returns nil if there is
// none.
func (n *node) joinedWith() *node {
	for _, s := range n.copartitionedSources() {
		if !s.topic.Repartition {
			return s
		}
	}
	return nil
}

// copartitionedSources returns the source n, and all that must be co-partitioned with it.
func (n *node) copartitionedSources() []*node {
	var groups [][]*node
	for _, x := range n.b.nodes {
		if x.partitionsLike != nil {
			groups = append(groups, []*node{x, x.partitionsLike})
		}
		for _, group := range x.copartitioned {
			groups = append(groups, sourcesOf(group))
		}
	}
	reached := map[*node]bool{n: true}
	for more := true; more; {
		more = false
		for _, group := range groups {
			if !slices.ContainsFunc(group, func(s *node) bool { return reached[s] }) {
				continue
			}
			for _, s := range group {
				more = more || !reached[s]
				reached[s] = true
			}
		}
	}
	return slices.DeleteFunc(slices.Clone(n.b.nodes), func(s *node) bool { return !reached[s] })
}
