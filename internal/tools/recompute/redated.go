package recompute

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// findRedated finds the outputs of the sub-topologies that have replaced a wrong time, and of those
// downstream. The wall clock may have chosen the new time, so no recomputation gives it again.
func (j *Job) findRedated() error {
	if !slices.ContainsFunc(j.Graph.Inputs(), func(in *graph.Input) bool { return in.IgnoresTime }) {
		return nil
	}
	offsets, err := j.c.Offsets(j.ctx, false)
	if err != nil {
		return err
	}
	flow := graph.NewFlow(graph.Parents|graph.Repartitions|graph.Rereads, j.Graph.Subs...)
	for topic, in := range j.Inputs {
		for p := range j.c.Topics.Count(topic) {
			if offsets.At(topic, p).Meta.Lost[meta.Redated].Records == 0 {
				continue
			}
			for _, n := range flow.Downstream(nil, flow.Sub[in.Node].Nodes...) {
				if out := flow.Output[n]; out != nil {
					j.redated[out.Name] = true
				}
			}
		}
	}
	return nil
}

// WhyOtherTimes says why the records of an output may have other times than a recomputation gives
// them. It is empty if they have the same.
func (j *Job) WhyOtherTimes(topic string) string {
	switch {
	case j.Settings(topic).HasAppendTime:
		return "the brokers replace the times of its records"
	case j.redated[topic]:
		return "the application has replaced wrong times of its records"
	}
	return ""
}
