package recompute

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/cluster/control"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

// Saved returns a topic in a savepoint, which may be that of an application with another name.
func (j *Job) Saved(s *savepoint.Savepoint, topic string) *savepoint.Topic {
	if s == nil {
		return nil
	}
	if t := s.Topic(topic); t != nil {
		return t
	}
	t := s.Topic(s.Application + strings.TrimPrefix(topic, j.c.Application))
	if t != nil && (t.Role == savepoint.Internal || t.Role == savepoint.Changelog) {
		return t
	}
	return nil
}

// CheckSavepoint returns an error if a savepoint is damaged, or is of other topics. s may be nil.
func (j *Job) CheckSavepoint(s *savepoint.Savepoint) error {
	if s == nil {
		return nil
	}
	for _, topic := range slices.Sorted(maps.Keys(j.Inputs)) {
		in := j.Inputs[topic]
		switch t, n := j.Saved(s, topic), j.c.Topics.Count(topic); {
		case t == nil && (in.IsMatch() || in.Sorts != nil || j.feedsOnlyNewStores(s, in)):
		case t.Count() != n:
			return CannotTell("%s has %d partitions, and %d in the savepoint %s; use a later one", topic, n, t.Count(), s.Dir)
		case !in.IsInternal() && t.ID != j.c.Topics.HexID(topic):
			return CannotTell("%s is another topic than in the savepoint %s; use a later one", topic, s.Dir)
		}
	}
	return s.Verify(j.ctx)
}

// feedsOnlyNewStores reports whether an input is a repartition topic that was added together with
// its stores, after a savepoint. If the savepoint has one of them, their records may wait there in
// a topic of another name, and the recomputation would lose them.
func (j *Job) feedsOnlyNewStores(s *savepoint.Savepoint, in *graph.Input) bool {
	isSaved := func(slot int) bool {
		return j.Saved(s, graph.LogTopic(j.c.Application, j.flow.Sub[in.Node].Stores[slot])) != nil
	}
	return in.Repartition && len(in.Stores) > 0 && !slices.ContainsFunc(in.Stores, isSaved)
}

// ReadSaved visits the records of a topic in a savepoint, which may be nil.
func (j *Job) ReadSaved(s *savepoint.Savepoint, topic string,
	visit func(partition int32, key, value []byte, at int64) error) (err error) {
	t := j.Saved(s, topic)
	for n := int32(0); n < t.Count() && err == nil; n++ {
		err = s.Read(j.ctx, t, n, func(r *engine.Record) error { return visit(n, r.Key, r.Value, r.Time) })
	}
	return err
}

// StartOf returns the offset of an input at the start. After Span, it also allows for
// topology.From.
//
// That is where the application did begin, so only stored facts count. upgrade.Starts says where a
// task would begin now: for topology.Latest, that is after the records which it has read since.
func (j *Job) StartOf(p local.Partition) int64 {
	began, _ := j.spanned.Began(p)
	if j.Start == nil {
		return max(began, j.resetStart(p))
	}
	if next := j.Saved(j.Start, p.Topic).Committed(p.Number).Next; next >= 0 {
		return next
	}
	return began
}

// resetStart returns the offset at which a reset has let an input begin.
func (j *Job) resetStart(p local.Partition) (at int64) {
	if j.Reset != nil && slices.Contains(j.Reset.AtEnd, p.Topic) {
		at = j.Reset.End(p.Topic, j.c.Topics.ID(p.Topic), p.Number)
	}
	return at
}

// LastReset returns the last reset of an application, or else of the one from which it has taken
// the outputs over; nil if none is known.
func LastReset(ctx context.Context, c *admin.Client, role pause.Role) (*control.Reset, error) {
	r, err := control.ReadReset(ctx, c.Cluster, c.Application)
	if r != nil || err != nil || role.Of == "" {
		return r, err
	}
	r, err = control.ReadReset(ctx, c.Cluster, role.Of)
	if r != nil && r.Heir == c.Application {
		// Each fence gives a role a new generation, so only the giver's still names the cut-over.
		giver, err := pause.RoleOf(ctx, c.Cluster, role.Of)
		if err != nil {
			return nil, err
		}
		if giver.Heir == r.Heir && giver.HeirGeneration == r.HeirGeneration {
			r = r.Before // the other one has sent nothing since its reset
		}
	}
	if r != nil {
		r.AtEnd = nil // those were the offsets of the other application
	} else if errors.Is(err, kerr.TopicAuthorizationFailed) {
		err = nil
	}
	return r, err
}

// addStart gives a recomputation the offsets, the rows and the waiting records of the savepoint.
func (j *Job) addStart(c *local.Config, inputs Position) {
	c.Offsets = make(map[local.Partition]local.Offset)
	for p := range inputs {
		t := j.Saved(j.Start, p.Topic)
		switch saved := t.Committed(p.Number); {
		// The waiting records get other offsets, so the cursor must go. And the run is a pass of its own.
		case saved.Meta.Cursor != nil || saved.Meta.Source.Readings.AreKnown():
			saved.Meta.Cursor, saved.Meta.Source.Readings = nil, saved.Meta.Source.Readings.Continued()
			c.Offsets[p] = local.Offset{Next: saved.Next, Metadata: saved.Meta.Encode()}
		case saved.Known:
			c.Offsets[p] = local.Offset{Next: t.Partitions[p.Number].Next, Metadata: t.Partitions[p.Number].Metadata}
		}
	}
	c.Saved = func(p local.Partition, visit func(*engine.Record) error) error {
		return j.Start.Read(j.ctx, j.Saved(j.Start, p.Topic), p.Number, visit)
	}
	c.Unread = func(in *graph.Input, visit func(int32, *engine.Record) error) error {
		topic := in.Full(j.Env.App)
		return j.replays.saved[topic].Unread(j.Start.Unread(j.Saved(j.Start, topic), in))(j.ctx, visit)
	}
}
