package recompute

import (
	"slices"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// findRedated finds the outputs that follow from a record of the recomputation whose wrong time the
// application has replaced. The wall clock may have chosen the new time, so no recomputation gives
// it again.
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
		sub := flow.Sub[in.Node]
		for p := range j.c.Topics.Count(topic) {
			now := offsets.At(topic, p).Meta.Lost[meta.Redated]
			atStart := j.Saved(j.Start, topic).Committed(p).Meta.Lost[meta.Redated]
			if now.Records == 0 || now == atStart {
				continue
			}
			isRetained, err := j.hasRecordsUpTo(sub, p, now.Last)
			if err != nil {
				return UnlessDeleted(err)
			}
			for _, n := range flow.Downstream(nil, sub.Nodes...) {
				if out := flow.Output[n]; out != nil && isRetained {
					j.redated[out.Name] = true
				}
			}
		}
	}
	return nil
}

// hasRecordsUpTo reports whether the inputs of a task may still have a record that was written up
// to a time of the wall clock.
func (j *Job) hasRecordsUpTo(sub *graph.Sub, partition int32, at int64) (bool, error) {
	var topics []string
	for _, in := range sub.Inputs {
		if in.Repartition { // its records are recomputed from those of any partition
			return true, nil
		}
		topics = append(topics, in.Full(j.c.Application))
	}
	ranges, err := j.c.Ranges(j.ctx, cluster.Written, topics...)
	if err != nil {
		return false, err
	}
	for _, r := range ranges {
		if r.Partition != partition || r.From >= r.End {
			continue
		}
		// The first record is not enough: it may be the one with the wrong timestamp.
		hasOldOne := r.From == 0
		r.End = min(r.End, r.From+sampleSize)
		err := j.c.Read(j.ctx, r, func(x changelog.Record) error {
			hasOldOne = hasOldOne || x.Timestamp <= at+meta.ClockSkew
			return nil
		})
		if err != nil || hasOldOne {
			return hasOldOne, err
		}
	}
	return false, nil
}

// WhyOtherTimes says why the records of an output may have other times than a recomputation gives
// them. It is empty if they have the same.
func (j *Job) WhyOtherTimes(topic string) string {
	switch {
	case j.Settings(topic).HasAppendTime:
		return "the brokers replace the times of its records"
	case j.redated[topic]:
		return "the application has replaced wrong times of its records; give --start a savepoint from after that"
	}
	return ""
}
