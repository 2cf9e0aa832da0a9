package batch

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/tools/places"
)

// awaitsProducers reports whether the job must leave its newest records to the next run. A service
// would let them wait for earlier ones that are on their way, but those come after the job's ends.
func (j *job) awaitsProducers() bool {
	return j.mode == KeepOpen && j.graph.IsOrdered && j.maxIdle > 0
}

// cutEnds lowers each end to the first record whose place is later than MaxIdle before endedAt. A
// source that Build sorts may have earlier records behind that one. It is read to its end, and the
// later records wait in the topic that sorts it.
func (j *job) cutEnds(ctx context.Context) error {
	committed, err := j.pauses.Committed(ctx, false)
	if err != nil {
		return err
	}
	config := j.cluster.Config
	config.Notice = nil                                     // the instance gives the notices
	c, err := admin.Open(ctx, admin.Config{Config: config}) // j.cluster reads no records
	if err != nil {
		return err
	}
	defer c.Close()
	ranges, err := c.Ranges(ctx, cluster.Stable, slices.Sorted(maps.Keys(j.ends))...)
	if err != nil {
		return err
	}
	reader := places.Reader{Cluster: c.Cluster, Catalog: text.New(ctx, j.graph, j.cluster.Application),
		MaxAhead: j.maxAhead.Milliseconds()}
	var unread []places.Unread
	for _, r := range ranges {
		r.End = j.ends[r.Topic][r.Partition]
		unread = append(unread, unreadIn(r, j.source(r.Topic), committed.At(r.Topic, r.Partition).Committed))
	}
	arrived := j.endedAt.Add(-j.maxIdle).UnixMilli()
	j.until = &arrived
	for _, u := range unread {
		cut, err := reader.FirstAfter(ctx, u, arrived)
		if err != nil {
			return err
		}
		if cut < u.End {
			j.cutAt = time.UnixMilli(arrived).UTC()
		}
		if u.Input.Disorder == 0 {
			j.ends[u.Topic][u.Partition] = cut
		}
	}
	return nil
}

// unreadIn returns the part of a range that may stay for the next run.
func unreadIn(r changelog.Range, in *graph.Input, at meta.Committed) places.Unread {
	r.From = max(r.From, at.Next)
	if in.Load != graph.LoadsNothing { // a load comes before all other records, however new its rows are
		r.From = max(r.From, at.Meta.LoadEnd(r.Partition, r.End))
	}
	return places.Unread{Range: r, Input: in, Marks: at.Meta.Marked()}
}

// source returns the input that reads a topic of the ends.
func (j *job) source(topic string) *graph.Input {
	for _, in := range j.graph.Inputs() {
		if in.Name == topic {
			return in
		}
	}
	return j.graph.Matching(j.cluster.Application, topic)[0]
}
