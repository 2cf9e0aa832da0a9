package plan

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/repair"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/state"
)

// removal is a changelog or a repartition topic that only earlier builds have.
type removal struct {
	topic    string
	store    string // empty for a repartition topic
	isBuffer bool
	// fallsBehind is set if it is up to date with an input that this build reads too.
	fallsBehind bool
}

func (r removal) subject() string {
	if r.store == "" {
		return "topic " + r.topic
	}
	return "store " + r.store
}

// checkDeploy warns of what a deploy costs although the build can start.
func (p *planner) checkDeploy(ctx context.Context, topics []admin.Topic) error {
	if len(p.Refusals) > 0 {
		return nil
	}
	p.checkJSONRollback()
	removed, err := p.removals(ctx, topics)
	if err != nil {
		return err
	}
	p.checkReplaced(ctx, removed)
	for _, r := range removed {
		if r.isBuffer {
			p.add(Notice{r.subject(), "if records or timers begin to wait there before the deploy, this build is refused",
				"`pause` the previous build before the deploy (docs/changing.md#remove-an-operator-that-buffers)"})
		}
		if r.fallsBehind {
			p.add(Notice{r.subject(), "this build stops updating that state, so a rollback can be refused",
				"to roll back with a gap in that state, start the previous build once with --allow-moved-offsets=true " +
					"(docs/changing.md#after-a-rollback)"})
		}
	}
	return nil
}

// add adds a notice, or only its subject if another one says the same.
func (p *planner) add(n Notice) {
	i := slices.IndexFunc(p.Notices, func(x Notice) bool { return x.Problem == n.Problem && x.Remedy == n.Remedy })
	if i < 0 {
		p.Notices = append(p.Notices, n)
		return
	}
	p.Notices[i].Subject += ", " + n.Subject
}

func (p *planner) removals(ctx context.Context, topics []admin.Topic) (all []removal, err error) {
	offsets, err := p.c.Committed(ctx, false)
	if err != nil {
		return nil, err
	}
	app := p.c.Application
	inputs := p.c.Resolved().InputTopics(app)
	for _, t := range topics {
		if !t.IsFormer || p.writesVariantOf(t.Name) {
			continue
		}
		r := removal{topic: t.Name}
		if t.Kind == admin.Changelog {
			r.store = strings.TrimSuffix(t.Name[len(app)+1:], "-changelog")
		}
		var format uint64
		for _, o := range offsets {
			part := o.Meta.Part(t.PartName(app))
			if part == nil {
				continue
			}
			format = max(format, part.Format)
			if !o.Behind(part) && slices.Contains(inputs, o.Topic) {
				r.fallsBehind = true
			}
		}
		r.isBuffer = upgrade.IsBuffer(p.c.Graph, format)
		all = append(all, r)
	}
	return all, nil
}

// writesVariantOf reports whether the records of a repartition topic only go to another form of it,
// which leaves no gap.
func (p *planner) writesVariantOf(topic string) bool {
	return slices.ContainsFunc(p.c.Graph.Outputs(), func(o *graph.Output) bool {
		return slices.ContainsFunc(o.Variants(), func(v graph.Topic) bool { return v.Full(p.c.Application) == topic })
	})
}

// hasVerdict reports whether a store of this build has one of some verdicts.
func (p *planner) hasVerdict(d *state.Decl, verdicts ...string) bool {
	return slices.ContainsFunc(p.Stores, func(s Store) bool {
		return s.Name == d.Name && slices.Contains(verdicts, s.Verdict)
	})
}

// checkReplaced finds the stores that keep what they have computed from a store that starts empty.
func (p *planner) checkReplaced(ctx context.Context, removed []removal) {
	situation := sync.OnceValue(func() repair.Situation { return p.offsets.Situation(ctx) })
	f := graph.NewFlow(graph.Parents|graph.Repartitions|graph.Rereads|graph.SharedStores, p.c.Graph.Subs...)
	stores := p.c.Graph.Stores()
	for _, d := range stores {
		isTable := slices.ContainsFunc(f.Writers[d.Name], func(n *graph.Node) bool { return n.Sends == graph.Updates })
		replaces := func(r removal) bool {
			mayHaveNewName := r.fallsBehind && !r.isBuffer && (isTable || d.Fresh)
			return mayHaveNewName || upgrade.BaseOf(r.store) == cmp.Or(d.OldName, d.Name)
		}
		// A store with a Source refills from that topic.
		if d.Source != "" || d.Derived || !p.hasVerdict(d, New) || !slices.ContainsFunc(removed, replaces) {
			continue
		}
		var downstream []string
		for _, n := range f.Downstream(nil, f.Writers[d.Name]...) {
			downstream = slices.Concat(downstream, n.Together, n.Stores)
		}
		for _, kept := range stores {
			if slices.Contains(downstream, kept.Name) && p.hasVerdict(kept, Kept, Converted) {
				p.add(Notice{"store " + kept.Name, "the rows are kept, but store " + d.Name +
					" upstream starts empty, so results can be stale or count twice",
					repair.For(p.c.Resolved(), situation(), d.Name)})
			}
		}
	}
}

func (p *planner) checkJSONRollback() {
	for _, d := range p.c.Graph.Stores() {
		own, _ := upgrade.ShapeOf(d)
		lost, canAccept := own.Rollback(p.c.RecordedShapes(d))
		if lost == "" {
			continue
		}
		remedy := "create a savepoint before the deploy (docs/changing.md#roll-back)"
		if canAccept {
			remedy = "to roll back and lose the new fields, run the previous build with --allow-dropped-fields=true " +
				"(docs/changing.md#roll-back-an-added-field)"
		}
		p.add(Notice{"store " + d.Name,
			"once this build has written a row, a rollback is refused with: " + lost, remedy})
	}
}

// findSinks sets Plan.HasSinks.
func (p *planner) findSinks(ctx context.Context) error {
	groups, err := p.c.Admin.ListGroups(ctx)
	prefix := report.SinkState{}.Group(p.c.Application)
	p.HasSinks = slices.ContainsFunc(groups.Groups(), func(g string) bool { return strings.HasPrefix(g, prefix) })
	return err
}
