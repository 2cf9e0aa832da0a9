package graph

import (
	"cmp"
	"slices"
)

// Sorting says whether the order of an input matters, and what Build has done about it. With
// topology.NewUnordered, only SkipsOldRows is set.
//
// The task of a sorted input has no state. It only passes its records on, each with its event time
// as its place, to repartition topics whose readers sort them. If the input's own operators have
// state, they read a sorting topic, which has each record in the partition of the same number.
type Sorting struct {
	// NeededBy are the operators whose results depend on the order of the input, the nearest first.
	// It is empty for a repartition topic that must be sorted for its late records anyway.
	NeededBy []*Node
	// LogOrder says why a user's topic is taken in Kafka's order, even if NeededBy has operators.
	LogOrder LogOrder
	// Disorder is above zero for a user's topic that is sorted. Its places go back by up to so many
	// ms.
	Disorder int64
	// SortedBy is the sorting topic of a user's topic, and Sorts the reverse. For a pattern, that is
	// the anchor.
	SortedBy, Sorts *Input
	// HasUnsorted is set for a repartition topic whose writers leave the sorting of an input to its
	// reader. WriterDisorder is the Disorder of that input.
	HasUnsorted    bool
	WriterDisorder int64
	// SkipsOldRows is set for a repartition topic with the rows of a Table. The table skips a row if
	// it has taken a later one of that key in the log, as compaction would. A ToTable and a sink do
	// that only with tombstones.
	SkipsOldRows bool
	// TakesAnyOrder is set for a repartition topic that is not sorted, because its records only reach
	// aggregations that commute, and whose windows have fixed bounds.
	TakesAnyOrder bool
}

// LogOrder is a reason not to sort a user's topic.
type LogOrder uint8

// The reasons.
const (
	Untimed            LogOrder = iota + 1 // without an event time of its own, the log is the truth
	NoDelayDeclared                        // topology.NewStrict(0)
	DeclaredInLogOrder                     // topology.Topic.InLogOrder
	Captured                               // a database has ordered the changes
	Restored                               // the topic is the changelog of its table
)

// Source returns the user's input that a sorting topic sorts. For any other input it returns in.
func (in *Input) Source() *Input { return cmp.Or(in.Sorts, in) }

// ClosesCycle reports whether a repartition topic of an ordered graph cannot be sorted, because it
// closes a cycle of sub-topologies.
func (in *Input) ClosesCycle() bool { return in.Repartition && !in.IsSorted && !in.TakesAnyOrder }

// OptOut returns the name of the option that ends the sorting of a user's topic. It is empty if the
// topic is not sorted.
func (in *Input) OptOut() string {
	switch {
	case in.Disorder == 0:
		return ""
	case slices.ContainsFunc(in.NeededBy, func(n *Node) bool { return !n.MayCommute }):
		return "InLogOrder"
	}
	return "AnyOrder"
}

// findWriterDisorder sets WriterDisorder and HasUnsorted.
func (f *Flow) findWriterDisorder() {
	for _, in := range f.inputsAmong(f.Nodes) {
		for _, sink := range f.Before[in.Node] {
			for _, source := range f.inputsAmong(sink.Upstream()) {
				in.WriterDisorder = max(in.WriterDisorder, source.Disorder)
			}
		}
		in.HasUnsorted = in.IsSorted && in.WriterDisorder > 0
	}
}
