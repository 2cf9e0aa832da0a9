package savepoint

import "github.com/kolkstreams/kolk/internal/engine/graph"

// partitionCounts returns the counts of all inputs, given those of the user's topics. State can
// move only to a multiple of its count. So a repartition topic follows the inputs if that gives a
// multiple, and otherwise keeps its saved count.
func (p *Plan) partitionCounts(users map[string]int32) (map[string]int32, []graph.PartitionFault) {
	g := p.Client.Graph
	fresh, _ := graph.PartitionCounts(g, p.Application, users)
	p.kept = make(map[string]int32)
	for _, sub := range g.Subs {
		for _, in := range sub.Inputs {
			_, was := p.source(sub, in)
			topic := in.Full(p.Application)
			switch {
			case !in.Repartition || was == 0:
			case fresh[topic]%was == 0:
				p.kept[topic] = fresh[topic]
			default:
				p.kept[topic] = was
			}
		}
	}
	return graph.KeptPartitionCounts(g, p.Application, users, p.kept)
}
