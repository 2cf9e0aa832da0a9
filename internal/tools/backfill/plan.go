package backfill

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/repair"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/instance/correction"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/tools/dlq"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
	"github.com/kolkstreams/kolk/internal/tools/reconcile"
	"github.com/kolkstreams/kolk/internal/tools/replace"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

// Options say what is backfilled, and how.
type Options struct {
	recompute.Options
	Stores []string
	// All, in place of Stores, recomputes every task into a savepoint in the directory Recomputed.
	// Restore is the command that restores it, as the operator would type it.
	All                 bool
	Recomputed, Restore string
	// Tables names the outputs of events of which only the last value of each key counts.
	Tables []string
	// SendPast names the outputs that get the events and final results of the past.
	SendPast      []string
	SharedOutputs []string
	// Consent accepts what Plan.MissingHistory and Plan.MayBeMissing list, and lets erased records
	// count again where the rows of their key cannot be kept.
	recompute.Consent
	// Save is the directory for a savepoint of the old state. If it is empty, none is written.
	Save        string
	MinFreeDisk int64
	MaxPause    time.Duration
	MaxIdle     time.Duration // of the instances; the recomputation has none
	// Build is buildinfo.Stamp of the command.
	Build string
	// Note gets a sentence for each step.
	Note func(format string, args ...any)
}

// Plan is a backfill that has written nothing yet. Execute fills in the numbers.
type Plan struct {
	Offsets int64          `json:"offsets"` // of the inputs, to be read
	Stores  []*StoreReport `json:"stores"`
	Topics  []*TopicReport `json:"topics"`
	// Uncorrected has the other outputs of the processors upstream.
	Uncorrected    []Uncorrected `json:"uncorrected,omitempty"`
	MissingHistory []string      `json:"missing_history,omitempty"`
	// MayBeMissing has the reasons that only Execute can find. It accepts no others.
	MayBeMissing []string      `json:"may_be_missing,omitempty"`
	Corrections  []*Correction `json:"corrections,omitempty"`
	// Dropped counts the records that the recomputation has dropped, by operator and reason.
	Dropped   map[string]map[string]int64 `json:"dropped,omitempty"`
	Savepoint string                      `json:"savepoint,omitempty"`
	PausedMs  int64                       `json:"paused_ms"`
	// Recomputed and Restore are those of the Options.
	Recomputed string `json:"recomputed,omitempty"`
	Restore    string `json:"restore,omitempty"`

	o       Options
	c       *admin.Client
	job     *recompute.Job
	scope   *scope
	catalog *text.Catalog
	span    recompute.Span
	reach   *recompute.Reach
	outputs []*output
	replays dlq.UnreadReplays
	// since is the event time from which on the recomputation has all records; -1 if none is missing.
	since       int64
	isRehearsal bool
}

// StoreReport counts the rows of a replaced store.
type StoreReport struct {
	Name      string `json:"name"`
	Added     int64  `json:"added"`
	Changed   int64  `json:"changed"`
	Deleted   int64  `json:"deleted"`
	Unchanged int64  `json:"unchanged"`
	// IsInternal is set for the records that an operator holds. Their numbers say nothing.
	IsInternal bool `json:"-"`
	// Expired counts those of Deleted that had left the store already, and were only in its changelog.
	Expired int64 `json:"-"`
	// Kept counts the rows of kept windows that differ from the recomputation.
	Kept int64 `json:"kept,omitempty"`
	// Absent counts those of Kept that only the recomputation has.
	Absent int64 `json:"-"`
	Keeping
}

// TopicReport says what an output downstream gets.
type TopicReport struct {
	Name string `json:"name"`
	Gets string `json:"gets"`
	Sent int64  `json:"sent"`
	// IsCompared is set if the numbers are valid, and IsCorrected if the topic gets what it lacks.
	IsCompared  bool `json:"-"`
	IsCorrected bool `json:"-"`
	// Unsent counts what the topic lacks, if it is not corrected or this is a dry run.
	Unsent int64 `json:"unsent,omitzero"`
	// Unknown counts the keys that differ, and whose right values are not known: see allstart.go.
	Unknown int64 `json:"unknown,omitzero"`
	// Unchecked counts the events that the topic lacks, but may have had: see ledger.findCut.
	Unchecked int64 `json:"unchecked,omitzero"`
	// Unmatched counts the records that stay in the topic, although the recomputation lacks them.
	Unmatched int64 `json:"unmatched"`
	// Withheld counts the past results that would bring an erased key back.
	Withheld int64 `json:"withheld"`
	// GetsPastEvents is set if it gets results only because Options.SendPast names it.
	GetsPastEvents bool `json:"-"`
	// Kept counts the results of kept windows that differ from the recomputation.
	Kept int64 `json:"kept,omitempty"`
	// Absent counts those of Kept that only the recomputation has.
	Absent int64 `json:"-"`
	Keeping
}

// output is a topic that gets results.
type output struct {
	*TopicReport
	reconcile.Shape
	sinks []*graph.Node
	// isAskedAsTable is set if Options.Tables has it. It may then get tombstones for any key.
	isAskedAsTable bool
	atStart        knowledge
	// cutBefore is the event time before which the topic may have lost events; 0 if it has lost none.
	cutBefore int64
}

// Prepare plans a backfill, and only reads. Refusals wrap savepoint.ErrRefused. ctx must last until
// Close.
func Prepare(ctx context.Context, c *admin.Client, o Options) (_ *Plan, err error) {
	if o.Env.KeepsAborted {
		return nil, savepoint.Refuse("under at-least-once, no transaction can replace a store; " +
			"run the application exactly-once for the backfill")
	}
	c.Repairs.IsCorrected = correction.Corrected(ctx, c.Cluster)
	p := &Plan{o: o, c: c, since: -1, Savepoint: o.Save, Recomputed: o.Recomputed, Restore: o.Restore,
		catalog: text.New(ctx, c.Resolved(), c.Application)}
	p.scope, err = newScope(c.Resolved(), o.Stores)
	if err != nil {
		return nil, err
	}
	if err := p.checkTopology(ctx); err != nil {
		return nil, err
	}
	for _, s := range p.scope.replaced() {
		if c.Topics.IsMissing(graph.LogTopic(c.Application, s.Decl)) {
			return nil, notDeployed(s.Name)
		}
		p.Stores = append(p.Stores, &StoreReport{Name: s.Name, IsInternal: s.Layout.IsInternal})
	}
	replay := o.Options
	replay.Memory /= 2 // the spools, the savepoint and the transaction run beside it
	p.job, err = recompute.Open(ctx, c, replay)
	if err != nil {
		return nil, err
	}
	p.job.Tables = o.Tables
	err = p.prepare(ctx)
	if err != nil {
		p.Close()
		return nil, err
	}
	return p, nil
}

// checkTopology refuses operators and stores that no backfill can handle. fed are the sinks that
// get results.
func (p *Plan) checkTopology(ctx context.Context, fed ...*graph.Node) error {
	why := repair.ObstacleToAll(p.c.Resolved())
	if !p.o.All {
		why = p.scope.replaces.Obstacle(fed...)
	}
	if why != "" {
		return p.refuseForRebuild(ctx, "%s", why)
	}
	return nil
}

// refuseForRebuild returns a refusal that no flag overrides, with the command that can help.
func (p *Plan) refuseForRebuild(ctx context.Context, format string, args ...any) error {
	situation := p.c.Situation(ctx)
	next := situation.Rebuild(p.c.Resolved())
	if p.o.All {
		next = situation.Reprocess(p.c.Resolved())
	}
	return savepoint.Refuse("%s; %s", fmt.Sprintf(format, args...), next)
}

// Close removes the scratch files.
func (p *Plan) Close() { p.job.Close() }

func (p *Plan) prepare(ctx context.Context) error {
	role, err := p.liveRole(ctx)
	if err != nil {
		return err
	}
	p.job.Reset, err = recompute.LastReset(ctx, p.c, role)
	if err != nil {
		return err
	}
	// The journal comes first, so that the position has the records of all its keys.
	err = cmp.Or(p.findOutputs(ctx), p.readJournal(ctx))
	if err != nil {
		return err
	}
	at, span, err := p.position(ctx)
	if err != nil {
		return err
	}
	p.span, p.Offsets = span, span.Size()
	if err := p.checkDeployed(at); err != nil {
		return err
	}
	// This comes before the history, whose refusal recommends a flag that would not help here.
	if err := p.checkInitialTimers(ctx); err != nil {
		return err
	}
	if p.o.Save != "" {
		if err := savepoint.CheckDir(p.o.Save); err != nil {
			return err
		}
	}
	if p.o.All {
		if err := cmp.Or(savepoint.CheckDir(p.o.Recomputed), replace.CheckRepair(ctx, p.c, true)); err != nil {
			return err
		}
	}
	return p.checkHistory(ctx, at)
}

func (p *Plan) liveRole(ctx context.Context) (pause.Role, error) {
	role, err := pause.RoleIn(ctx, p.c.Cluster)
	if err == nil && !role.IsLive {
		err = savepoint.Refuse("%s does not write the real outputs; backfill the live version of the dual run",
			p.c.Application)
	}
	return role, err
}

// position returns the committed offsets, and the input that a recomputation needs to get there.
func (p *Plan) position(ctx context.Context) (recompute.Position, recompute.Span, error) {
	offsets, err := p.c.Offsets(ctx, false)
	if err != nil {
		return nil, recompute.Span{}, err
	}
	at, err := p.job.PositionAt(offsets.At)
	if err != nil {
		return nil, recompute.Span{}, err
	}
	span, err := p.job.Span(at, p.job.Graph.IsOrdered) // see recompute.Run.approach
	return at, span, err
}

func notDeployed(store string) error {
	return savepoint.Refuse("the application and this build differ in store %q; "+
		"deploy this build first, and wait until all its tasks have committed", store)
}

// checkDeployed refuses offsets that were not committed with the stores of this build.
func (p *Plan) checkDeployed(at recompute.Position) error {
	for partition, c := range at {
		if verb := c.Meta.Lock(); verb != "" {
			return savepoint.Refuse("`%s` has not finished; run that again first", verb)
		}
		for _, s := range p.scope.stores {
			if !s.isFedBy(p.job.Inputs[partition.Topic]) {
				continue
			}
			part := partOf(&c.Meta, s.Decl)
			if part == nil || c.Behind(part) || c.Moved() || !hasFormat(part, s.Decl) {
				return notDeployed(s.Name)
			}
		}
	}
	return nil
}

func (s *store) slot() int { return slices.Index(s.sub.Stores, s.Decl) }

func (s *store) isFedBy(in *graph.Input) bool {
	return slices.Contains(s.sub.Inputs, in) && in.Feeds(s.slot())
}

func partOf(m *meta.Meta, d *state.Decl) *meta.Part { return m.Part(meta.NameHash(d.Full())) }

func hasFormat(p *meta.Part, d *state.Decl) bool {
	return meta.SameFormat(p.Format, meta.FormatHash(meta.StoreFormat(d)))
}

func (p *Plan) findOutputs(ctx context.Context) error {
	s := p.scope
	for _, sink := range s.replaces.Sinks() {
		to := s.Output[sink]
		if slices.ContainsFunc(p.Topics, func(t *TopicReport) bool { return t.Name == to.Name }) {
			continue
		}
		out := &output{TopicReport: &TopicReport{Name: to.Name}, Shape: reconcile.ShapeOf(p.job.Graph, to.Name)}
		out.sinks = filter(s.Nodes, func(n *graph.Node) bool { return s.Output[n] != nil && s.Output[n].Topic == to.Topic })
		p.Topics = append(p.Topics, out.TopicReport)
		isElsewhere := func(n *graph.Node) bool { return !slices.Contains(s.downstream, n) }
		switch {
		case to.Dynamic:
			out.Gets = "nothing: records choose their topics"
		case slices.ContainsFunc(out.sinks, isElsewhere):
			out.Gets = "nothing: other operators write it too"
		case slices.Contains(p.o.Tables, to.Name):
			out.Shape, out.IsCorrected, out.isAskedAsTable = out.AsTable(), true, true
			out.Gets = "the last value of each key if it differs, and a tombstone if the key is no longer sent"
		case !out.HasEvents:
			out.Gets, out.IsCorrected = "the values that change", true
		case p.job.WhyOtherTimes(to.Name) != "":
			out.Gets = "nothing: its events cannot be matched, because " + p.job.WhyOtherTimes(to.Name)
		case slices.Contains(p.o.SendPast, to.Name):
			out.Gets, out.GetsPastEvents = "the past results that it lacks, or has with another value", true
			out.IsCorrected = true
		case p.o.All:
			out.Gets, out.IsCompared = "no past results without --send-past or --table", true
		default:
			out.Gets = "no past results without --send-past"
		}
		out.IsCompared = out.IsCompared || out.IsCorrected
		if out.IsCompared {
			p.outputs = append(p.outputs, out)
		}
	}
	for _, topic := range slices.Concat(p.o.SendPast, p.o.Tables) {
		if !p.sendsTo(topic) {
			return p.refuseOutput(ctx, topic)
		}
	}
	// What an output gets must be as complete as the stores, also the other side of a join.
	var fed []*graph.Node
	for _, out := range p.outputs {
		fed = append(fed, out.sinks...)
	}
	s.extendUpstream(p.job.Graph, slices.Concat(s.writers, fed))
	p.Uncorrected = p.uncorrectedOutputs(ctx)
	return p.checkTopology(ctx, fed...)
}

// refuseOutput says why a topic that the options name cannot be corrected.
func (p *Plan) refuseOutput(ctx context.Context, topic string) error {
	if i := slices.IndexFunc(p.Topics, func(t *TopicReport) bool { return t.Name == topic }); i >= 0 {
		return savepoint.Refuse("topic %q cannot get past results; it gets %s", topic, p.Topics[i].Gets)
	}
	if _, outputs := p.job.Graph.UserTopics(); slices.Contains(outputs, topic) && !p.o.All {
		return p.refuseForRebuild(ctx, "topic %q cannot get past results: it is not downstream of these stores", topic)
	}
	return savepoint.Refuse("topic %q cannot get past results: no operator writes it; `describe` lists the outputs",
		topic)
}

// Preview returns the arguments of the `reconcile` that compares all that Execute may change.
func (p *Plan) Preview() []string {
	args := []string{"reconcile"}
	for _, s := range p.scope.replaced() {
		if !s.Layout.IsInternal {
			args = append(args, "--store", s.Name)
		}
	}
	for _, out := range p.outputs {
		args = append(args, "--topic", out.Name)
	}
	if p.o.Start != nil {
		args = append(args, "--start", p.o.Start.Dir)
	}
	args = append(args, "--show", "0")
	if since := p.keptInAll(); since > 0 && since != engine.Never {
		args = append(args, "--since", text.Time(since).Format(time.RFC3339Nano))
	}
	return args
}

// keptInAll returns the time before which Execute changes nothing that Preview compares. It is the
// earliest of their limits, because a later one would hide changes. What has no times has no limit.
func (p *Plan) keptInAll() int64 {
	since := int64(engine.Never)
	for i, s := range p.scope.replaced() {
		if !s.Layout.IsInternal {
			since = min(since, p.Stores[i].unchangedBefore())
		}
	}
	for _, out := range p.outputs {
		if !out.HasTimes() {
			return 0
		}
		since = min(since, out.unchangedBefore())
	}
	return since
}

func (p *Plan) sendsTo(topic string) bool {
	return slices.ContainsFunc(p.outputs, func(o *output) bool { return o.Name == topic && o.IsCorrected })
}
