package admin

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// Declared is a topic that an application needs.
type Declared struct {
	Name       string            `json:"name"`
	Use        string            `json:"use"`
	IsInternal bool              `json:"internal"`            // a start creates it
	Partitions int32             `json:"partitions,omitzero"` // 0 if the user's topics decide
	Replicas   int16             `json:"replicas,omitzero"`
	Config     map[string]string `json:"config,omitempty"`
}

// The uses of entries whose Name is no topic.
const (
	Pattern = "input pattern"
	Chosen  = "outputs that records choose"
)

// DeclaredTopics returns the topics of a topology without a request. partitions is the number that
// the user's topics have, or 0.
func DeclaredTopics(cfg Config, partitions int32) ([]Declared, error) {
	if partitions > 0 {
		return declaredTopics(cfg, partitions)
	}
	// A count that is the same for few and for many is fixed by the topology.
	few, _ := declaredTopics(cfg, 1)
	all, err := declaredTopics(cfg, 1<<30)
	for i := range all {
		if all[i].Partitions != few[i].Partitions {
			all[i].Partitions = 0
		}
	}
	return all, err
}

func declaredTopics(cfg Config, partitions int32) (all []Declared, err error) {
	g, app := cfg.Graph, cfg.Application
	// plan and doctor report counts that do not fit.
	counts, _ := graph.PartitionCounts(g, app, graph.FillPartitionCounts(g, app, nil, partitions))
	inputs, outputs := g.UserTopics()
	letters := names(g.DeadLetters, cfg.DeadLetters)
	for _, name := range names(inputs, outputs, letters) {
		var uses []string
		if slices.Contains(inputs, name) {
			uses = append(uses, "input")
		}
		if slices.Contains(letters, name) {
			uses = append(uses, "dead letters")
		} else if slices.Contains(outputs, name) {
			uses = append(uses, "output")
		}
		t := Declared{Name: name, Use: strings.Join(uses, ", "), Partitions: counts[name]}
		if cluster.MustCompact(cfg.Config, name) {
			t.Config = map[string]string{"cleanup.policy": "compact"}
		}
		all = append(all, t)
	}
	for _, in := range g.Anchors() {
		all = append(all, Declared{Name: in.Pattern.Expr, Use: Pattern, Partitions: in.Pattern.Partitions})
	}
	for _, out := range g.Outputs() {
		if out.Dynamic {
			all = append(all, Declared{Name: "(" + out.Node.Name + ")", Use: Chosen})
		}
	}
	for _, s := range cluster.Specs(cfg.Config, counts) {
		config, err := s.Config()
		if err != nil {
			return nil, fmt.Errorf("topic %s: %w", s.Name, err)
		}
		all = append(all, Declared{s.Name, kindOf(app, s.Name), true, s.Partitions, s.Replicas, config})
	}
	return all, nil
}
