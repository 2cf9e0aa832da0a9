package progress

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// Barrier finds out, over some surveys, whether the records that some inputs had at its first
// survey have been processed, and all that follows from them in the topics of later stages. It
// passes also while new records keep coming.
type Barrier struct {
	stages [][]*graph.Input
	ends   map[TopicPartition]int64 // of the first stage, as far as they are known
	// skipsWork is set if calls and steps that are under way do not count.
	skipsWork bool
}

// NewBarrier returns a barrier over declared inputs. Each stage is written by those before it.
func NewBarrier(stages ...[]*graph.Input) *Barrier {
	return &Barrier{stages: stages, ends: make(map[TopicPartition]int64)}
}

// RoundTrip returns a barrier for the records that a node has sent back so far: they are committed,
// they are answered, and the answers are processed. Nothing on that way leaves work for later.
func (p *Plan) RoundTrip(n *graph.Node) *Barrier {
	inputs := func(sources []*graph.Node) (all []*graph.Input) {
		for _, source := range sources {
			all = append(all, p.flow.Input[source])
		}
		return all
	}
	own := inputs(p.sourcesOf(n))
	b := NewBarrier(own, inputs(p.flow.After[p.returnsTo(n)]), own)
	b.skipsWork = true
	return b
}

// Upstream returns a barrier for the records that are on their way to a sub-topology.
func (p *Plan) Upstream(s *graph.Sub) *Barrier {
	var sinks []*graph.Node
	for _, in := range s.Inputs {
		sinks = append(sinks, p.flow.Before[in.Node]...)
	}
	var stages [][]*graph.Input
	for _, n := range graph.Walk(p.before, sinks...) {
		if in := p.flow.Input[n]; in != nil {
			stages = append(stages, []*graph.Input{in})
		}
	}
	nodesBefore := func(stage []*graph.Input) int { return len(graph.Walk(p.before, stage[0].Node)) }
	slices.SortStableFunc(stages, func(a, b []*graph.Input) int { return nodesBefore(a) - nodesBefore(b) })
	return NewBarrier(stages...)
}

// returnsTo returns the sink to which a node sends records back, or nil.
func (p *Plan) returnsTo(n *graph.Node) *graph.Node {
	if s := p.flow.Sub[n]; s != nil {
		if i := slices.IndexFunc(s.Nodes, func(m *graph.Node) bool { return m.Returns == n }); i >= 0 {
			return s.Nodes[i]
		}
	}
	return nil
}

// Pass takes a survey that was asked for after the barrier was made. It reports whether all stages
// are committed. The ends of that survey then include all that the last stage has sent.
func (b *Barrier) Pass(s *Survey) bool {
	for len(b.stages) > 0 && s.HasOffsets && b.Left(s) == 0 {
		b.stages = b.stages[1:]
		clear(b.ends)
	}
	return len(b.stages) == 0
}

// Left returns how many offsets of the present stage are not committed. A partition without an end,
// or with work under way for the records before it, counts as one.
func (b *Barrier) Left(s *Survey) (n int64) {
	if len(b.stages) == 0 {
		return 0
	}
	for _, in := range b.stages[0] {
		for _, p := range s.byInput[in.Node] {
			if p.End < 0 {
				n++
				continue
			}
			if _, ok := b.ends[p.TopicPartition]; !ok {
				b.ends[p.TopicPartition] = p.End
			}
			end := min(b.ends[p.TopicPartition], p.End, p.Limit) // a partition can lose records
			if n += max(0, end-max(p.Next, 0)); !b.skipsWork && p.isUnderWay(end) {
				n++
			}
		}
	}
	return n
}

// isUnderWay does not wait for the calls of later records or other inputs, which may never all
// have ended. Release 598abfd does not tell them apart.
func (p *Partition) isUnderWay(end int64) bool {
	if p.Meta == nil || p.Next < end {
		return false
	}
	if p.Next == end && (p.Meta.IsUnfinished() || p.Meta.HasUnplacedCalls()) {
		return true
	}
	first, ok := p.Meta.Marked().FirstCall.Get()
	return ok && first < end
}
