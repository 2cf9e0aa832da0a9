package recompute

import (
	"slices"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/order"
	"github.com/kolkstreams/kolk/internal/tools/places"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

// Waiting describes the records that an application at rest has read from its sources, and still
// has in the topics that sort them. A recomputation must leave the same ones waiting.
type Waiting struct {
	Until map[string]int64 // see local.Config.Until
	// Topics are those whose waiting records Until describes. In others, a record waits although its
	// task has taken a later one.
	Topics []string
}

// FindWaiting reads the topics that sort sources: in a savepoint, or if that is nil on the brokers.
func (j *Job) FindWaiting(at Position, s *savepoint.Savepoint) (Waiting, error) {
	w := Waiting{Until: make(map[string]int64)}
	for _, sub := range j.Graph.Subs {
		var topics []string
		firsts := make(map[int32]int64) // by task
		for _, in := range sub.Inputs {
			if !in.HasUnsorted {
				continue
			}
			topic := in.Full(j.c.Application)
			topics = append(topics, topic)
			err := j.visitWaiting(topic, at, s, func(partition int32, place int64) {
				if first, ok := firsts[partition]; !ok || place < first {
					firsts[partition] = place
				}
			})
			if err != nil {
				return w, UnlessDeleted(err)
			}
		}
		isDivided := true
		for partition, first := range firsts {
			for _, in := range sub.Inputs {
				isDivided = isDivided && at.lastPlace(local.Partition{Topic: in.Full(j.c.Application), Number: partition}) < first
			}
		}
		if !isDivided {
			continue
		}
		w.Topics = slices.Concat(w.Topics, topics)
		for partition, first := range firsts {
			w.Until[sub.TaskID(partition)] = first - 1
		}
	}
	return w, nil
}

// FirstInFlight returns a time before which a recomputation sends none of the records that are
// still in a sorted topic: in a savepoint, or if that is nil on the brokers at a position.
func (j *Job) FirstInFlight(topic string, at Position, s *savepoint.Savepoint) (int64, error) {
	first, in := int64(engine.Never), j.Inputs[topic]
	err := j.visitInFlight(topic, at, s, func(_ int32, r *engine.Record) {
		first = min(first, places.PlaceOf(r))
		if in.Delay != graph.NoDelay { // a recomputation may release a held record earlier
			first = min(first, r.Time)
		}
	})
	return first, err
}

// FirstOrigins returns, by partition, the least offset in the user's topic of the records that are
// still in its sorting topic. at and s are as for FirstInFlight.
func (j *Job) FirstOrigins(topic string, at Position, s *savepoint.Savepoint) (map[int32]int64, error) {
	firsts := make(map[int32]int64)
	err := j.visitInFlight(topic, at, s, func(partition int32, r *engine.Record) {
		offset, hasOrigin := places.OriginOf(r)
		if first, ok := firsts[partition]; hasOrigin && (!ok || offset < first) {
			firsts[partition] = offset
		}
	})
	return firsts, err
}

func (j *Job) visitInFlight(topic string, at Position, s *savepoint.Savepoint,
	visit func(partition int32, r *engine.Record)) error {
	if s != nil {
		return s.Unread(j.Saved(s, topic), j.Inputs[topic])(j.ctx, func(partition int32, r *engine.Record) error {
			visit(partition, r)
			return nil
		})
	}
	ranges, err := j.c.Ranges(j.ctx, cluster.Written, topic)
	for i := 0; i < len(ranges) && err == nil; i++ {
		r := ranges[i]
		r.From = max(r.From, at[local.Partition{Topic: topic, Number: r.Partition}].Next)
		if r.From < r.End {
			err = j.c.Read(j.ctx, r, func(x changelog.Record) error {
				visit(r.Partition, &engine.Record{Time: x.Timestamp, Headers: HeadersOf(&x)})
				return nil
			})
		}
	}
	return err
}

// visitWaiting visits at least the earliest waiting place of each partition.
func (j *Job) visitWaiting(topic string, at Position, s *savepoint.Savepoint, visit func(int32, int64)) error {
	if s != nil {
		return j.visitInFlight(topic, nil, s, func(n int32, r *engine.Record) { visit(n, places.PlaceOf(r)) })
	}
	ranges, err := j.c.Ranges(j.ctx, cluster.Written, topic)
	if err != nil {
		return err
	}
	for _, r := range ranges {
		first, err := places.FirstWaiting(j.ctx, j.c.Cluster, r, at[local.Partition{Topic: topic, Number: r.Partition}])
		if err != nil {
			return err
		}
		if first != engine.Never {
			visit(r.Partition, first)
		}
	}
	return nil
}

// lastPlace returns the time of the latest place that was taken of a partition.
func (at Position) lastPlace(p local.Partition) int64 {
	m := at[p].Meta
	last := m.Marked().Order.Place.Or(order.Beginning)
	if m.Cursor != nil && m.Cursor.Seen > 0 {
		last = max(last, m.Cursor.Last.Time)
	}
	return last
}
