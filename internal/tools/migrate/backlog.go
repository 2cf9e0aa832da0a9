package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/tools/places"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

const catchUp = "stop the application of the savepoint, run `savepoint catch-up` with its build, and create a new " +
	"savepoint"

// Backlog has the unread records of a partition whose keys have their state elsewhere now.
type Backlog struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Records   int64  `json:"records"`
	First     int64  `json:"first_offset"`
	Last      int64  `json:"last_offset"`

	newest     recordTimes
	needsPlace bool
	// mayStay is set if the records need no catch-up, which would take a sorted source past the
	// records in its new partitions.
	mayStay bool
}

// String says how many records there are, and where.
func (b Backlog) String() string {
	return fmt.Sprintf("%d in %s/%d from offset %d to %d", b.Records, b.Topic, b.Partition, b.First, b.Last)
}

// needsPlace reports whether the records of an input must be in the partitions of their keys.
func needsPlace(in *savepoint.Position) bool {
	index := slices.Index(in.Sub.Inputs, cmp.Or(in.Input.Match.Anchor, in.Input))
	return len(in.Input.Stores) > 0 || in.Input.SortedBy != nil ||
		slices.ContainsFunc(in.Sub.Copartitioned, func(c graph.Copartition) bool { return slices.Contains(c.Inputs, index) })
}

// findBacklog reads an input from its offsets on.
func findBacklog(ctx context.Context, c *admin.Client, catalog *text.Catalog, in *savepoint.Position) (
	all []Backlog, err error) {
	if !hasChanged(in) || in.Offsets == nil {
		return nil, nil
	}
	topic, _ := catalog.Topic(in.Topic)
	meetsSorted := slices.ContainsFunc(c.Graph.CutByTime(), func(s *graph.Sub) bool { return s.ID == in.Sub.ID })
	mayStay := meetsSorted && in.Input.Disorder == 0 && !needsPlace(in)
	ranges, err := c.Ranges(ctx, cluster.Written, in.Topic)
	for _, r := range ranges {
		if err != nil || int(r.Partition) >= len(in.Offsets) {
			break
		}
		b := Backlog{Topic: r.Topic, Partition: r.Partition, needsPlace: needsPlace(in), mayStay: mayStay}
		r.From = in.Offsets[r.Partition]
		err = c.Read(ctx, r, func(rec changelog.Record) error {
			p, err := topic.Partition(rec.Key, rec.Value, in.Partitions)
			old, oldErr := topic.Partition(rec.Key, rec.Value, in.Was)
			switch err = errors.Join(err, oldErr); {
			case current.IsOutage(err):
				return err
			case err != nil || rec.Key == nil && !in.Input.HasPartitioner: // it will fail, or has no state
				return nil
			case needsPlace(in) && old != r.Partition && (p != r.Partition || old != p%in.Was):
				return savepoint.Refuse("the unread record %s@%d would miss its state with %d partitions, and with %d; "+
					"another partitioner or partition count has placed it (docs/rescaling.md#a-table)",
					r, rec.Offset, in.Was, in.Partitions)
			case p == r.Partition || r.Partition >= in.Was:
				return nil
			}
			if b.Records++; b.Records == 1 {
				b.First = rec.Offset
			}
			at, err := timesOf(catalog, in, rec)
			b.Last, b.newest = rec.Offset, b.newest.latest(at)
			return err
		})
		if b.Records > 0 {
			all = append(all, b)
		}
	}
	return all, err
}

// checkInputs refuses partition counts and unread records with which the state cannot go on.
func (m *migration) checkInputs() error {
	var faults []error
	var backlog []string
	for _, in := range m.Positions {
		if !hasChanged(in) {
			continue
		}
		if reader := cmp.Or(in.Input.SortedBy, in.Input); in.Input.Sorts == nil && len(reader.Stores) > 0 &&
			in.Partitions%in.Was != 0 {
			faults = append(faults, savepoint.Refuse("%s had %d partitions and has %d; its state needs a multiple, "+
				"such as %d (docs/rescaling.md#a-table)", in.Topic, in.Was, in.Partitions,
				(in.Partitions/in.Was+1)*in.Was))
			continue
		}
		for p := range in.Was {
			if new(in.Committed(p).Meta).IsUnfinished() {
				return savepoint.Refuse("task %s had sent only some of the results that were due; %s", in.Sub.TaskID(p), catchUp)
			}
		}
		found, err := findBacklog(m.ctx, m.Client, m.catalog, in)
		if err == nil {
			err = m.noteLate(in)
		}
		if err != nil {
			return err
		}
		if len(found) > 0 && !needsPlace(in) { // it may be partitioned in any way
			m.Note("Unread records of %s may be overtaken by newer ones of their keys. `savepoint catch-up` prevents that.",
				in.Topic)
			continue
		}
		for _, b := range found {
			backlog = append(backlog, b.String())
		}
	}
	if len(backlog) > 0 {
		faults = append(faults, savepoint.Refuse("unread records were placed by the old partition count, and would miss "+
			"their state: %s; when all producers use the new count, %s", strings.Join(backlog, ", "), catchUp))
	}
	return errors.Join(faults...)
}

// noteLate warns if the old partitions were processed beyond the first record of a new one.
func (m *migration) noteLate(in *savepoint.Position) error {
	if in.Offsets == nil || in.Input.HasOwnTime {
		return nil
	}
	var behind int64
	ranges, err := m.Client.Ranges(m.ctx, cluster.Stable, in.Topic)
	for _, r := range ranges {
		if err == nil && r.Partition >= in.Was && r.Partition < in.Partitions {
			r.From = min(in.Offsets[r.Partition], r.End)
			err = m.Client.Read(m.ctx, r, func(first changelog.Record) error {
				behind = max(behind, in.Committed(r.Partition%in.Was).Meta.PartitionTime-first.Timestamp)
				return cluster.ErrStop
			})
		}
	}
	if behind > 0 {
		m.Note("New partitions of %s begin %v before the event time that the state has reached. With a shorter grace, "+
			"records are late.", in.Topic, time.Duration(behind)*time.Millisecond)
	}
	return err
}

// CatchUp says how far an application must run with its old partition counts.
type CatchUp struct {
	Backlog []Backlog                  `json:"backlog"`
	Counts  map[string]int32           `json:"counts"` // of the inputs that have grown
	Until   map[string]map[int32]int64 `json:"until"`  // the first offsets that stay unread
	Place   *int64                     `json:"-"`      // for pause.Request.Until
}

// PlanCatchUp finds the backlog of a stopped application. All inputs go on to the time of its last
// record, so that joins see what they would have seen. Going further would move the clocks past the
// records in the new partitions.
func PlanCatchUp(ctx context.Context, c *admin.Client) (*CatchUp, error) {
	m, err := savepoint.Survey(ctx, c)
	if err != nil {
		return nil, err
	}
	if m.WasRunning {
		return nil, savepoint.Refuse("instances of %s run; stop them, and wait for the session timeout of killed ones",
			c.Application)
	}
	return planCatchUp(ctx, c, m)
}

func planCatchUp(ctx context.Context, c *admin.Client, m *savepoint.Manifest) (*CatchUp, error) {
	out := &CatchUp{Backlog: []Backlog{}, Counts: make(map[string]int32), Until: make(map[string]map[int32]int64)}
	catalog := text.New(ctx, c.Graph, c.Application)
	starts := m.Starts(c.Graph, c.Beginning)
	for _, in := range inputsOf(c.Graph, m) {
		out.Until[in.Topic] = make(map[int32]int64)
		for p := range in.Partitions {
			u, err := unreadAt(ctx, starts, in, p)
			if err != nil {
				return nil, err
			}
			in.Offsets = append(in.Offsets, u.From)
			if p < in.Was {
				out.Until[in.Topic][p] = u.From
			}
		}
		err := out.finishLoad(ctx, starts, in)
		if err != nil {
			return nil, err
		}
		found, err := findBacklog(ctx, c, catalog, in)
		if err != nil {
			return nil, err
		}
		if out.Backlog = append(out.Backlog, found...); hasChanged(in) {
			out.Counts[in.Topic] = in.Was
		}
	}
	var newest recordTimes
	for _, b := range out.Backlog {
		if b.mayStay {
			continue
		}
		limits := out.Until[b.Topic]
		limits[b.Partition], newest = max(limits[b.Partition], b.Last+1), newest.latest(b.newest)
	}
	reader := places.Reader{Cluster: c.Cluster, Catalog: catalog}
	levelled, err := out.level(ctx, reader, starts, m)
	if err != nil {
		return nil, err
	}
	for _, in := range inputsOf(c.Graph, m) {
		if levelled[in.Topic] || len(out.Backlog) == 0 {
			continue
		}
		err = out.raiseTo(ctx, reader, in, newest)
		if err != nil {
			return nil, err
		}
	}
	return out, out.drainBetween(ctx, c)
}

// drainBetween takes the limits off the topics between sub-topologies, so that joins also see what
// the instance writes there. A loop may never end, and keeps its limits. So does a topic that has
// records after them, which would move the clocks.
func (x *CatchUp) drainBetween(ctx context.Context, c *admin.Client) error {
	for _, in := range c.Graph.Inputs() {
		if in.IsInternal() || c.Graph.IsSource(in) || x.Until[in.Name] == nil {
			continue
		}
		behind := c.Graph.OutputsBehind(in.Node)
		isLimited := slices.Contains(behind, in.Name) || slices.Contains(behind, graph.AnyTopic)
		ranges, err := c.Ranges(ctx, cluster.Written, in.Name)
		for _, r := range ranges {
			if r.From = max(r.From, x.Until[in.Name][r.Partition]); err == nil && !isLimited && r.From < r.End {
				err = c.Read(ctx, r, func(changelog.Record) error {
					isLimited = true
					return cluster.ErrStop
				})
			}
		}
		if err != nil {
			return err
		}
		if !isLimited {
			delete(x.Until, in.Name)
		}
	}
	return nil
}

// NextCatchUp returns the plan for what a paused instance has written behind its own limits. It is
// nil if there is nothing, or if another round would not help.
func NextCatchUp(ctx context.Context, c *admin.Client) (*CatchUp, error) {
	between := c.Graph.Between()
	if len(between) == 0 {
		return nil, nil
	}
	m, err := savepoint.Survey(ctx, c)
	if err != nil {
		return nil, err
	}
	plan, err := planCatchUp(ctx, c, m)
	isOwn := func(b Backlog) bool { return slices.Contains(between, b.Topic) }
	if err != nil || !slices.ContainsFunc(plan.Backlog, isOwn) ||
		slices.ContainsFunc(plan.Backlog, func(b Backlog) bool { return b.needsPlace && !isOwn(b) }) {
		return nil, err
	}
	return plan, nil
}

// CheckCaughtUp refuses if a stopped application still has unread records that a restore refuses.
func CheckCaughtUp(ctx context.Context, c *admin.Client) error {
	plan, err := PlanCatchUp(ctx, c)
	if err != nil {
		return err
	}
	var left []string
	for _, b := range plan.Backlog {
		if b.needsPlace {
			left = append(left, b.String())
		}
	}
	if len(left) > 0 {
		return savepoint.Refuse("%s has not caught up: more records were placed by the old partition count: %s; when all "+
			"producers use the new count, run `savepoint catch-up` again", c.Application, strings.Join(left, ", "))
	}
	return nil
}

// inputsOf returns the sources, and the user's other topics that have offsets, also matches that no
// longer fit a pattern.
func inputsOf(g *graph.Graph, m *savepoint.Manifest) (all []*savepoint.Position) {
	var matches []graph.Match
	for _, t := range m.Topics {
		if anchors := g.Matching(m.Application, t.Name); len(anchors) == 1 {
			matches = append(matches, graph.Match{Anchor: anchors[0], Topic: t.Name})
		}
	}
	for _, s := range g.Resolve(matches).Subs {
		for _, in := range s.Inputs {
			t, was := m.Source(s, in)
			// Its tasks have never committed, but records that need its rows may be in flight to them.
			if was == 0 && t != nil && t.Role == savepoint.Input && g.IsSource(in) {
				was = t.Count()
			}
			if was > 0 && !in.IsInternal() {
				all = append(all, &savepoint.Position{Topic: t.Name, Was: was, Partitions: t.Count(), Saved: t, Sub: s,
					Input: in})
			}
		}
	}
	return all
}
