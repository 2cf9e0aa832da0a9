package topology

import (
	"reflect"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator"
)

// This file tells the values that a serde has decoded from those that a function has made.

// valuePassers are the operators that send the values they get, at once or later.
var valuePassers = slices.Concat(valueReaders, []*op{opSource, opSink, opRelay, opKeyFilter, opMerge, opInOrder,
	opJoinBuffer, opTableSource, opToTable, opTableFilter, opSkipUnchanged, opToStream, opUpdates, opOnCommit, opSuppress})

// sendsDecoded reports whether all values that n sends are as a source has decoded them.
func (n *node) sendsDecoded() bool {
	return !slices.ContainsFunc(graph.Walk(func(x *node) []*node { return x.parents }, n), func(x *node) bool {
		return x.kind != source && !slices.Contains(valuePassers, x.op)
	})
}

// makes reports whether n sends values of the type t, or pointers to it, that a function has made.
func (n *node) makes(t reflect.Type) bool {
	sent := n.valueType
	if sent.PkgPath() == reflect.TypeFor[operator.Port]().PkgPath() && strings.HasPrefix(sent.Name(), "Change[") {
		update, _ := sent.FieldByName("New")
		sent = update.Type
	}
	return withoutPointer(sent) == t && !slices.Contains(valuePassers, n.op)
}

// upstream returns n and all nodes whose records reach it, also through repartition topics.
func (n *node) upstream() []*node {
	return graph.Walk(func(x *node) []*node {
		if x.from != nil {
			return []*node{x.from}
		}
		return x.parents
	}, n)
}
