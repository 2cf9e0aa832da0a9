package dualrun

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/replayed"
	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
	"github.com/kolkstreams/kolk/internal/instance/correction"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
	"github.com/kolkstreams/kolk/internal/tools/replace"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

// Start is the plan of a start.
type Start struct {
	Application string            `json:"application"`
	Outputs     map[string]string `json:"outputs"`           // the copies, by real topic
	Between     []string          `json:"between,omitempty"` // the outputs that the application reads again
	HasState    bool              `json:"has_state"`         // an earlier start has restored it
	Notes       []string          `json:"notes,omitempty"`

	r *Run
	// isWhole is set if the dual run begins without state, and gets all records that the inputs had.
	isWhole bool
	// settled has the erasures whose records such a dual run does not read.
	settled []correction.Entry
}

// PlanStart checks what it can without the state.
func (r *Run) PlanStart(ctx context.Context) (*Start, error) {
	g := r.config.Graph
	p := &Start{Application: r.New.Application, Outputs: make(map[string]string), Between: g.Between(), r: r}
	switch {
	case r.New.Role.IsLive || r.New.Role.Heir != "":
		return nil, refuse("%s has been cut over; choose another label", p.Application)
	case !r.Old.Role.IsLive:
		return nil, r.Old.notLive()
	}
	for _, d := range g.Stores() {
		if slices.Contains(p.Between, d.Source) {
			return nil, refuse("store %s is restored from %s, which the old version writes; "+
				"leave out topology.SourceIsChangelog", d.Name, d.Source)
		}
	}
	if _, err := r.Old.Pauses.Members(ctx); err != nil {
		return nil, err
	}
	if err := r.checkOrigin(ctx); err != nil {
		return nil, err
	}
	outputs, err := r.outputs(ctx)
	if err != nil {
		return nil, err
	}
	for _, name := range outputs {
		p.Outputs[name] = graph.TrialTopic(p.Application, name)
		if r.New.Topics.IsMissing(name) {
			return nil, refuse("the output %s does not exist, and its copy gets its settings; create it", name)
		}
	}
	return p, p.findState(ctx)
}

// findState sets HasState. It reads the role last, because a start writes that before the offsets.
func (p *Start) findState(ctx context.Context) error {
	v := p.r.New
	offsets, hasState, err := v.state(ctx)
	if err == nil {
		v.Role, err = v.Pauses.Role(ctx)
	}
	p.HasState = err == nil && v.Role.Generation > 0 && hasState &&
		!slices.ContainsFunc(offsets, func(o cluster.Offset) bool { return o.Meta.Lock() != "" })
	return err
}

// Check refuses a start whose state would lack records, or have erased ones. Without a savepoint, s
// is empty, and the inputs that from does not name begin at their first record.
func (p *Start) Check(ctx context.Context, s *savepoint.Savepoint, from []savepoint.From,
	consent recompute.Consent) error {
	c := p.r.New
	if s.ID == "" {
		return p.checkHistory(ctx, from, consent)
	}
	if s.Application != p.r.Old.Application || s.Cluster != c.ID {
		return refuse("the savepoint is of %s in cluster %s; give one of %s in this cluster", s.Application, s.Cluster,
			p.r.Old.Application)
	}
	ranges, err := c.Ranges(ctx, cluster.Written, c.inputs(c.Graph.IsSource)...)
	if err != nil {
		return err
	}
	for _, r := range ranges {
		// Without an offset, the restore says where the input begins, and checks that.
		if next := s.Topic(r.Topic).Committed(r.Partition).Next; next >= 0 && next < r.From {
			return refuse("retention does not cover the start: the records of %s/%d before offset %d are deleted; "+
				"without --savepoint, the dual run starts from the present state", r.Topic, r.Partition, r.From)
		}
	}
	return p.checkDrained(ctx, s)
}

// checkHistory is Check for a start without state.
func (p *Start) checkHistory(ctx context.Context, from []savepoint.From, consent recompute.Consent) error {
	c := p.r.New
	erasures, err := p.r.Old.erasures(ctx)
	if err != nil {
		return err
	}
	survey := recompute.NewSurvey(c.Client, erasures)
	for _, topic := range c.inputs(c.Graph.IsSource) {
		partitions, err := c.rereads(ctx, topic, from)
		if err == nil {
			err = survey.Add(ctx, partitions, false)
		}
		if err != nil {
			return err
		}
	}
	rebuild := survey.Rebuild("leave out --from, to start from the present state")
	p.isWhole = survey.IsWhole() && !slices.ContainsFunc(from, func(f savepoint.From) bool { return f.Topic != "" })
	p.settled = slices.DeleteFunc(erasures, func(e correction.Entry) bool { return hasEntry(rebuild.Revived, e) })
	return rebuild.Check(ctx, c.Client, consent)
}

// rereads returns what a version without state reads of an input.
func (v *Version) rereads(ctx context.Context, topic string, from []savepoint.From) (all []recompute.Reread, _ error) {
	ranges, err := v.Ranges(ctx, cluster.Written, topic)
	if err != nil {
		return nil, err
	}
	for _, r := range ranges {
		var next int64
		for _, f := range from {
			if f.Topic == topic && f.IsOffset && f.Partition == r.Partition {
				next = f.Offset
			} else if f.Topic == topic && !f.IsOffset {
				next, err = v.Beginning(ctx, topic, r.Partition, f.Start)
				if err != nil {
					return nil, err
				}
				if next <= r.From && !f.Start.Latest {
					next = 0 // deleted records may be of this time too
				}
			}
		}
		all = append(all, recompute.Reread{Range: r, Start: next, Needed: next})
	}
	return all, nil
}

// checkDrained refuses unread records between sub-topologies, because the copies begin empty.
func (p *Start) checkDrained(ctx context.Context, s *savepoint.Savepoint) error {
	starts := s.Starts(p.r.Old.Graph, p.r.Old.Beginning)
	for _, name := range p.r.Old.Graph.Between() {
		t := s.Topic(name)
		if !t.HasOffsets() {
			if t != nil && slices.ContainsFunc(t.Partitions, func(x savepoint.Partition) bool { return x.Start < x.End }) {
				p.Notes = append(p.Notes, fmt.Sprintf("%s has no offsets for %s, and the dual run does not read the records "+
					"that are there now. If the old version reads it too, run that until it has committed, and start from a "+
					"newer savepoint, with a label that has no state yet.", s.Application, name))
			}
			continue
		}
		if err := p.checkRead(ctx, starts, t); err != nil {
			return err
		}
	}
	return nil
}

// checkRead refuses the records of a topic that the old version had yet to read at the savepoint.
func (p *Start) checkRead(ctx context.Context, starts *upgrade.Starts, t *savepoint.Topic) error {
	sub, in := readerOf(p.r.Old.Graph, t.Name)
	for i := range t.Count() {
		at, err := starts.Input(ctx, sub, in, i)
		if err != nil {
			return err
		}
		saved := t.Partitions[i]
		unread := changelog.Range{Topic: t.Name, Partition: i, From: max(at.Next, saved.Start), End: saved.End}
		if unread.From >= unread.End {
			continue
		}
		err = p.r.Old.Read(ctx, unread, func(r changelog.Record) error {
			return refuse("%s was unread at the savepoint; take another while the application runs without lag, "+
				"if need be after you have stopped the producers of its inputs", current.RecordName(t.Name, i, r.Offset))
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// readerOf returns the input for one of the topics of Graph.Between.
func readerOf(g *graph.Graph, topic string) (*graph.Sub, *graph.Input) {
	for _, sub := range g.Subs {
		for _, in := range sub.Inputs {
			if !in.IsInternal() && in.Name == topic {
				return sub, in
			}
		}
	}
	return nil, nil
}

// Restore gives the dual run its topics and its state. Call Check before, and Finish afterwards.
func (p *Start) Restore(ctx context.Context, s *savepoint.Savepoint, o savepoint.RestoreOptions) error {
	err := p.restore(ctx, s, o)
	if errors.Is(err, savepoint.ErrRefused) && p.findState(ctx) == nil && p.HasState {
		p.Notes = append(p.Notes, fmt.Sprintf("Another start has given %s its state meanwhile, and it keeps that.",
			p.Application))
		return nil
	}
	return err
}

func (p *Start) restore(ctx context.Context, s *savepoint.Savepoint, o savepoint.RestoreOptions) error {
	r := p.r
	ctx = usertopic.Trial(ctx, p.Application)
	if err := replayed.HandOver(ctx, r.New.Cluster, r.Old.Application); err != nil { // s may name no application
		return err
	}
	role := pause.Role{Of: r.Old.Application, Starts: make(pause.Offsets), Copied: s.Created, AlwaysCut: true}
	for name, own := range p.Outputs {
		var ranges []changelog.Range
		err := r.New.Retry(ctx, "topics", func() (err error) {
			if _, err = r.New.EnsureTrial(ctx, name); err == nil {
				ranges, err = r.New.Ranges(ctx, cluster.Written, own)
			}
			return err
		})
		if err != nil {
			return err
		}
		for _, x := range ranges { // it may have records of a dual run that was reset
			role.Starts.Raise(own, x.Partition, x.End)
			if t := s.Topic(name); x.Partition < t.Count() {
				role.Starts.Raise(name, x.Partition, t.Partitions[x.Partition].End)
			} else if p.isWhole {
				role.Starts.Raise(name, x.Partition, 0)
			}
		}
	}
	if s.ID == "" {
		o.From = append([]savepoint.From{{}}, o.From...)
	}
	o.Renamed = make(map[string]string)
	for i, name := range r.Old.Graph.Between() {
		own := p.Outputs[p.Between[i]]
		o.Renamed[name], o.From = own, append(o.From, savepoint.From{Topic: own, Start: graph.Start{Latest: true}})
	}
	v, err := r.open(ctx, p.Application) // it knows the new topics
	if err != nil {
		return err
	}
	defer v.close()
	o.Before = func(ctx context.Context) error { // only the start that gives the state may describe it
		if err := p.findState(ctx); err != nil {
			return err
		}
		if r.New.Role.IsLive || r.New.Role.Heir != "" {
			return refuse("%s has been cut over; choose another label", p.Application)
		}
		if err := r.New.setRole(ctx, role); err != nil {
			return err
		}
		return correction.Append(ctx, r.New.Cluster, p.settled)
	}
	prepare := replace.Prepare
	if s.ID == "" { // it rebuilds its state from the inputs, which has checks of its own
		prepare = savepoint.Prepare
	}
	plan, err := prepare(ctx, v.Client, s, o)
	if err != nil {
		return err
	}
	for _, f := range plan.Fills {
		if f.Decl != nil && f.Sub != nil && f.Saved == nil {
			p.Notes = append(p.Notes, fmt.Sprintf("Store %s starts empty.", f.Decl.Name))
		}
	}
	if err := r.New.Pauses.Prepare(ctx); err != nil {
		return err
	}
	if err := plan.Execute(ctx); err != nil || !plan.IsDone {
		return err
	}
	if err := p.findState(ctx); err != nil || p.HasState {
		return err
	}
	return r.New.setRole(ctx, role) // `savepoint restore` has given the state
}

// Finish lets instances of the dual run start.
func (p *Start) Finish(ctx context.Context) error {
	role := p.r.New.Role
	if role.IsStarted {
		return nil
	}
	role.IsStarted = true
	err := p.r.New.setRole(ctx, role)
	if err != nil && p.findState(ctx) == nil && p.r.New.Role.IsStarted { // by another start
		return nil
	}
	return err
}

// inputs returns some of the topics that the version reads if it has the new topology.
func (v *Version) inputs(keep func(*graph.Input) bool) (topics []string) {
	for _, in := range v.Resolved().Inputs() {
		if keep(in) {
			topics = append(topics, in.Full(v.Application))
		}
	}
	return topics
}
