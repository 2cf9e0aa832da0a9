package recompute

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// Horizon says how much history the settings of the inputs keep for a recomputation.
type Horizon struct {
	Ms             int64 // engine.Never if they keep all
	Topic, Setting string
	// SizeLimited has the topics whose retention.bytes may remove records earlier.
	SizeLimited []string
	// Unknown has the topics whose settings the brokers do not tell.
	Unknown []string
}

// defaultRetentionMs is Kafka's default of retention.ms.
const defaultRetentionMs = 7 * 24 * 60 * 60 * 1000

// HorizonOf returns the shortest history of an input that a store depends on. It foretells the
// causes Retention and Compaction of a Reach.
func HorizonOf(g *graph.Graph, settings map[string]cluster.Settings) Horizon {
	var writers []*graph.Node
	for _, sub := range g.Subs {
		writers = append(writers, slices.DeleteFunc(slices.Clone(sub.Nodes), func(n *graph.Node) bool {
			return n.WrittenStore == ""
		})...)
	}
	f, h := newLineage(g, writers...), Horizon{Ms: engine.Never}
	for _, in := range g.Inputs() {
		if in.IsInternal() || !slices.Contains(f.nodes, in.Node) {
			continue
		}
		limitBy := func(name string, ms int64) {
			if ms >= 0 && ms < h.Ms {
				h.Ms, h.Topic, h.Setting = ms, in.Name, name
			}
		}
		s := settings[in.Name]
		if !s.Compacts && !s.Deletes {
			h.Unknown = append(h.Unknown, in.Name)
			continue
		}
		if s.Deletes {
			limitBy("retention.ms", s.RetentionMs.Or(defaultRetentionMs))
			if s.RetentionBytes.Or(0) > 0 {
				h.SizeLimited = append(h.SizeLimited, in.Name)
			}
		}
		if s.Compacts && f.needsEarlier(in.Node, writers) {
			limitBy("min.compaction.lag.ms", s.CompactionLagMs.Or(0))
		}
	}
	return h
}
