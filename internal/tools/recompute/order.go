package recompute

import (
	"iter"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// Live is the order of an application that keeps up with its producers.
func (j *Job) Live() (o local.Order) {
	withStores := graph.NewFlow(graph.Parents|graph.Repartitions|graph.SharedStores, j.Graph.Subs...)
	for _, n := range j.flow.Nodes {
		grace, isTimed := GraceOf(j.flow, n)
		mayBeLate := isTimed && IsRacy(j.flow, slices.Values(withStores.Upstream(nil, n)))
		if mayBeLate && (o.Disorder == 0 || grace < o.Disorder) {
			o.Disorder = grace + 1
		}
	}
	// A stream that waits for rows has found those that were there when it came, however old it is.
	for _, in := range j.Inputs {
		for _, origin := range in.AwaitedOrigins {
			o.Rows = append(o.Rows, origin.Name)
		}
		if in.AwaitsRows {
			for _, n := range j.flow.Upstream(nil, in.Node) { // without the tables of earlier joins
				if from := j.flow.Input[n]; from != nil && !from.IsInternal() {
					o.Streams = append(o.Streams, from.Name)
				}
			}
		}
	}
	return o
}

// HasKeptOrder reports whether a task has gone by the log since a time.
func HasKeptOrder(m meta.Meta, since time.Time) bool {
	hasPlaces := m.IsOrdered() || m.PartitionTime < 0 // a partition without records has none
	return hasPlaces && !m.Marked().LacksTimes && !HasDeviated(m, since)
}

// HasDeviated reports whether a task has noted since a time that it went by another order.
func HasDeviated(m meta.Meta, since time.Time) bool {
	at, isNoted := m.Marked().Order.Disorder.Get()
	return isNoted && at >= since.UnixMilli()-meta.ClockSkew
}

// IsRacy reports whether the log leaves open in which order records reach some nodes.
func IsRacy(f *graph.Flow, upstream iter.Seq[*graph.Node]) bool {
	sources := 0
	for n := range upstream {
		if in := f.Input[n]; in != nil {
			sources++
			if in.IsMatch() {
				return true
			}
		}
	}
	return sources > 1
}

// GraceOf returns by how many ms a record may be behind at a node, if the node goes by event time.
func GraceOf(f *graph.Flow, n *graph.Node) (ms int64, ok bool) {
	d := f.StoreOf(n)
	return max(n.Grace, d.Cell-1), d.HasRetention() || n.Holds == graph.UntilEventTime && n.Sends != graph.Finals
}
