package topology

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/codec/shape"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/serde"
)

// Among co-partitioned topics, one is the leader: a topic whose keys cannot move, if there is one.
// The first choice is a user's topic, then a repartition topic with state, then a Repartitioned
// one. A repartition topic may follow the leader. Its keys keep their bytes, but go to the
// partitions that they have in the leader's topic.
//
// Stores downstream of a follower have this choice in their format: see state.Decl.Placement. So a
// start refuses a change that would separate keys from their rows.

// sourceKeys describes the keys in the topic of a source.
type sourceKeys struct {
	keyType reflect.Type // nil for the responses of a foreign-key join
	key     anyCodec
	hash    graph.KeyHash
	origin  *node // for the repartition topic of Topic.Repartitioned: the source of that topic
	// keepsKeys is set for a repartition topic if no function has changed the keys since their source.
	keepsKeys bool
	// Build sets these:
	peers  []*node // the sources that must be co-partitioned, with this one
	leader *node   // nil if the bytes of the topic's own keys decide
	// These are as in graph.Placing.
	isKeyed, isJoined, hasTable, canFollow bool
}

func (n *node) setKeys(key anyCodec) { n.key, n.keyType = key, key.typ.Of }

// keys returns the declared serde of a source's keys, or nil.
func (n *node) keys() any { return n.key.find(n.b) }

func (n *node) keyName() string { return serde.Name(n.keys()) }

// hasOneSpelling reports whether a serde with this name decodes only the bytes that it encodes.
func hasOneSpelling(name string) bool {
	return slices.Contains([]string{"string", "int64", "int32", "int16", "bool", "none"}, name)
}

// hasSchema reports whether the bytes of a serde with this name begin with a schema id.
func hasSchema(name string) bool {
	return slices.Contains([]string{"avro", "protobuf", "json schema"}, name)
}

// copiesKeys reports whether a repartition topic may be partitioned by bytes that another program
// has chosen for its keys.
func (n *node) copiesKeys() bool {
	return n.keepsKeys && n.leader == nil && !hasOneSpelling(n.keyName()) && !hasSchema(n.keyName()) &&
		!shape.Normalizes(n.keys())
}

// pinnedSources returns the sources that feed a store, which depends on the partitions of their
// keys.
func (b *Builder) pinnedSources() map[*node]bool {
	pinned := make(map[*node]bool)
	for _, n := range b.nodes {
		if slices.ContainsFunc(n.stores, n.changes) {
			for _, src := range n.sources() {
				pinned[src] = true
			}
		}
	}
	return pinned
}

// placeKeys sets the peers and leaders of all sources.
func (b *Builder) placeKeys() {
	pinned := b.pinnedSources()
	const ofUser, withState, repartitioned, free, foreign = 0, 1, 2, 3, 4
	rank := func(n *node) int {
		switch {
		case n.partitionsLike != nil:
			return foreign
		case !n.topic.Repartition:
			return ofUser
		case n.origin != nil:
			return repartitioned
		case pinned[n] || n.hasPartitioner || n.hash != graph.Java:
			return withState
		}
		return free
	}
	for _, n := range b.nodes {
		if n.kind == source {
			n.run.Placing = n.placing
		}
		if n.leader = nil; n.keyType == nil {
			continue
		}
		n.peers = slices.DeleteFunc(n.copartitionedSources(), func(p *node) bool { return p.keyType != n.keyType })
		first := slices.MinFunc(n.peers, func(x, y *node) int {
			return cmp.Or(rank(x)-rank(y), strings.Compare(x.topic.Name, y.topic.Name))
		})
		n.canFollow = rank(n) >= repartitioned
		switch r := rank(n); {
		case first.hasPartitioner && first.byKey == nil: // checkPartitioners reports it
		case r == repartitioned,
			r == free && (first.origin != nil || first.hash != graph.Java || n.neverMeets(first)),
			r == foreign && (n.root().origin != nil || first.hash != graph.Java):
			n.leader = first
		}
	}
	for _, n := range b.nodes {
		for _, sides := range n.copartitioned {
			for _, src := range sourcesOf(sides) {
				src.isKeyed, src.isJoined = true, src.isJoined || len(sides) > 1
			}
		}
		if n.partitionsLike != nil {
			n.isJoined, n.partitionsLike.isJoined = true, true
		}
		if n.run.ReplacesRows {
			for _, src := range n.sources() {
				src.hasTable = true
			}
		}
	}
}

// isUndeclared reports whether a source reads a user's topic that names no partitioner.
func (n *node) isUndeclared() bool {
	return !n.topic.Repartition && !n.hasPartitioner && n.hash == graph.Java
}

// takesAnyHash returns graph.Placing.TakesAnyHash.
func (n *node) takesAnyHash() bool {
	return n.isUndeclared() && !slices.ContainsFunc(n.peers, func(p *node) bool { return !p.isUndeclared() })
}

// keyEncoder returns graph.Placing.BindKey.
func (n *node) keyEncoder(app string) func(context.Context) (func(any) []byte, error) {
	by := n.placedBy()
	// WithKey may give JoinForeign a serde that writes the bytes of the table's producers.
	hasOtherSerde := n.leader == nil && by != n && !serde.Same(n.keys(), by.keys())
	hasUnknownBytes := by.topic.Repartition && (by.copiesKeys() || hasSchema(by.keyName()))
	if !n.spellingsMayDiffer() || hasOtherSerde || hasUnknownBytes || by.topic.Pattern != nil {
		return nil
	}
	return func(ctx context.Context) (func(any) []byte, error) {
		key := by.keySerde()
		bound, err := key.typ.Bind(ctx, key.s, by.keyTarget(app))
		if err != nil {
			return nil, err
		}
		codec, tail := key.typ.Codec(bound), span.TailOf(key.s)
		return func(k any) []byte {
			b := operator.TryEncode(codec, nil, k)
			return b[:max(0, len(b)-tail)]
		}, nil
	}
}

// streamRemedy says how to change the stream that n joins with a table, so that the join is
// co-partitioned. It returns the source of that stream too, or nil if there is no such change.
func (n *node) streamRemedy() (stream *node, remedy string) {
	if n.joinedTable == nil {
		return nil, ""
	}
	from := n.parents[0].sources()
	if len(from) != 1 {
		return nil, ""
	}
	stream = from[0]
	leader, name, isPinned := stream.commonLeader(), stream.topic.Name, n.b.pinnedSources()[stream]
	switch {
	case leader == nil:
		return nil, ""
	case !stream.topic.Repartition && !isPinned:
		return stream, "add .Repartitioned() to the Topic of " + name
	case !stream.isPlain:
		return nil, ""
	case leader.hasPartitioner:
		remedy = fmt.Sprintf("write RepartitionBy(%q, ...) with the partitioner of %s", name, leader.topic.Name)
	default:
		remedy = fmt.Sprintf("write RepartitionAs(%q, %s)", name, leader.hash.Code())
	}
	remedy += " in place of Repartition"
	if isPinned {
		remedy += ", which does not follow a table while it feeds a store; if that store has rows already, " +
			"keep this Repartition for it, and give the join a repartition topic of its own"
	}
	return stream, remedy
}

// commonLeader returns a source that places keys as all other peers of n do. It returns nil if they
// differ, or if n cannot follow them.
func (n *node) commonLeader() *node {
	var leader *node
	for _, p := range n.peers {
		if p == n {
			continue
		}
		by := p.placedBy()
		leader = cmp.Or(leader, by)
		if by == n || by.hasPartitioner && by.byKey == nil ||
			by.hasPartitioner != leader.hasPartitioner || by.hash != leader.hash {
			return nil
		}
	}
	return leader
}

// neverMeets reports whether equal keys surely have different bytes in two topics. A serde of the
// user may well write the bytes of another one.
func (n *node) neverMeets(o *node) bool {
	return n.keyName() != o.keyName() && isKnownFormat(n.keyName()) && isKnownFormat(o.keyName())
}

// isKnownFormat reports whether serdes with another name surely write other bytes than one with
// this name, if they are known too.
func isKnownFormat(name string) bool {
	return hasOneSpelling(name) || hasSchema(name) || name == "json" || name == "uuid" || name == "protobuf-key"
}

// root returns n, or for a topic of a foreign-key join the source of the table that it belongs to.
func (n *node) root() *node {
	for n.partitionsLike != nil {
		n = n.partitionsLike
	}
	return n
}

// placedBy returns the source whose topic decides the partitions of n's keys.
func (n *node) placedBy() *node { return cmp.Or(n.root().leader, n.root()) }

// keySerde returns the serde of a source's keys, to be bound to keyTarget.
func (n *node) keySerde() anyCodec {
	key := n.key
	if key.s = n.keys(); n.topic.Repartition {
		key.s = n.keysOf(key)
	}
	return key
}

// keyTarget returns the target with which a serde encodes keys as they are in the topic of a
// source.
func (n *node) keyTarget(app string) serde.Target {
	at := serde.Target{Topic: n.topic.Name, Key: true, Use: serde.Copies}
	if n.topic.Repartition {
		at.Topic, at.Use = n.topic.Full(app), serde.Owns
	}
	return at
}

// placerWith returns the Placer for the topic of a source, whose serde is bound.
func (n *node) placerWith(bound operator.Codec) operator.Placer {
	return operator.Placer{Topic: n.topic.Name, Key: bound, Tail: span.TailOf(n.keySerde().s), Hash: n.hash,
		ByKey: n.placeKey}
}

// placer returns the Placer of a source's leader, or nil if it needs none.
func (n *node) placer(w *wiring) *operator.Placer {
	env := w.task.Env()
	if n.leader == nil || env.Partitions(n.topic.Full(env.App)) == 1 {
		return nil
	}
	at := n.leader.keyTarget(env.App)
	return new(n.leader.placerWith(n.leader.keySerde().bind(w, at.Topic, true, at.Use)))
}

// placing returns what placerWith uses, without types.
func (n *node) placing(app string) graph.Placing {
	by := n.placedBy()
	p := graph.Placing{Own: n.root().keys(), Key: by.keys(), At: by.keyTarget(app), Hash: by.hash, ByKey: by.byKey,
		IsByValue: by.hasPartitioner && by.byKey == nil, TakesAnyHash: n.takesAnyHash(),
		IsKeyed: n.isKeyed, IsJoined: n.isJoined, IsTable: n.hasTable, CanFollow: n.canFollow}
	if len(n.peers) > 0 {
		p.Group, p.BindKey = 1+n.peers[0].id, n.keyEncoder(app)
	}
	if with := by.joinedWith(); with != nil && by.topic.Repartition && by.leader == nil && span.TailOf(p.Key) == 0 {
		p.At.JoinedWith = with.topic.Name
	}
	return p
}

// placement returns state.Decl.Placement for a store.
func (b *Builder) placement(d *state.Decl) string {
	for _, n := range b.nodes {
		if !n.changes(d) {
			continue
		}
		for _, src := range n.sources() {
			switch l := src.leader; {
			case l == nil:
			case l.byKey != nil:
				return "function"
			case l.origin == nil && hasSchema(l.keyName()): // each subject has its own schema id
				return fmt.Sprint(l.topic.Name, ",", l.hash)
			default:
				return fmt.Sprint(strings.ReplaceAll(l.keyName(), " ", "-"), ",", l.hash)
			}
		}
	}
	return ""
}
