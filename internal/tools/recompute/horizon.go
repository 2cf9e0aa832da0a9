package recompute

import (
	"cmp"
	"slices"
	"strconv"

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

// HorizonOf returns the shortest history of an input that a store depends on. It foretells the
// causes Retention and Compaction of a Reach. setting is like Job.Setting.
func HorizonOf(g *graph.Graph, setting func(topic, name string) string) Horizon {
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
		limitBy := func(name, byDefault string) {
			ms, err := strconv.ParseInt(cmp.Or(setting(in.Name, name), byDefault), 10, 64)
			if err == nil && ms >= 0 && ms < h.Ms {
				h.Ms, h.Topic, h.Setting = ms, in.Name, name
			}
		}
		policy := setting(in.Name, "cleanup.policy")
		if policy == "" {
			h.Unknown = append(h.Unknown, in.Name)
			continue
		}
		if policy != "compact" {
			limitBy("retention.ms", "604800000")
			if size, _ := strconv.ParseInt(setting(in.Name, "retention.bytes"), 10, 64); size > 0 {
				h.SizeLimited = append(h.SizeLimited, in.Name)
			}
		}
		if policy != "delete" && f.NeedsEachRecord(in.Node) {
			limitBy("min.compaction.lag.ms", "0")
		}
	}
	return h
}
