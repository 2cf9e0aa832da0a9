package plan

import (
	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
)

// Explain returns the refusals for people: each cause once, and its next step on a line of its own.
func (p *Plan) Explain() (texts []string) {
	for _, fault := range upgrade.Merge(cluster.MergeTopicErrors(p.faults)) {
		switch e := fault.(type) {
		case *upgrade.Refusal:
			texts = append(texts, e.Problem()+"\nNext step: "+e.Step+"\nSee: "+e.Page)
		case *changelog.TopicError:
			texts = append(texts, "kolk: topic "+e.Topic+": "+e.Problem+"\nNext step: "+e.Remedy)
		default:
			texts = append(texts, e.Error())
		}
	}
	return texts
}
