// Package plan says what the start of a build would do with the state in Kafka. It runs the checks
// of a start itself, on a read-only connection.
package plan

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/cluster/retention"
	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
	"github.com/kolkstreams/kolk/internal/instance/correction"
	"github.com/kolkstreams/kolk/internal/instance/keysample"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/instance/writers"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/state"
)

// What becomes of a store.
const (
	Kept      = "kept"
	Converted = "converted"
	New       = "new"
	Refused   = "refused"
	Removed   = "removed"   // the build no longer has it; its changelog stays
	Unchecked = "unchecked" // the start would end before it looks at the store
)

// Store is a store with what becomes of it.
type Store struct {
	Name    string `json:"name"`
	Verdict string `json:"verdict"`
	Topic   string `json:"topic"`
}

// Notice is the JSON of a notice. The instances would have most of them too.
type Notice struct {
	Subject string `json:"subject"`
	Problem string `json:"problem"`
	Remedy  string `json:"remedy"`
}

// Plan is what a start would do.
type Plan struct {
	Stores   []Store  `json:"stores"`
	Refusals []string `json:"refusals"`
	Notices  []Notice `json:"notices"`
	// Settings has the values that follow from topology.NewStrict. It is empty with
	// topology.NewUnordered.
	Settings string `json:"settings,omitempty"`
	// Warnings are about shapes and settings that can give wrong results. No instance has them.
	Warnings []Notice `json:"warnings,omitempty"`
	// Order says where results may depend on timing, and which tables are loaded first.
	Order []string `json:"order,omitempty"`
	// Waits names the sorted topics, each with its operators and its opt-out.
	Waits []string `json:"waits,omitempty"`
	// Delays names the final results and timers that an operator upstream can delay.
	Delays []string `json:"delays,omitempty"`
	// Repairs says how far back a backfill can go, by the settings of the inputs.
	Repairs string `json:"repairs,omitempty"`
	// Doubt says why a start may be refused although there are no Refusals.
	Doubt string `json:"doubt,omitempty"`
	// Heir is the version for which the application has given up the real outputs, if it has.
	Heir string `json:"heir,omitempty"`
	// HasSinks is set if the brokers know the group of a SQL sink. Make does not check sinks.
	HasSinks bool `json:"-"`

	faults []error // of Refusals
}

// Refuse adds a reason for which the build cannot run.
func (p *Plan) Refuse(reason error) {
	p.Refusals = append(p.Refusals, reason.Error())
	p.faults = append(p.faults, reason)
}

type planner struct {
	Plan
	c       *admin.Client
	catalog *text.Catalog
	offsets *cluster.Offsets // nil if the start would end before it compares stores
	refused []string         // topics of stores
}

// Make returns the plan. allowMoved and shared are AllowMovedOffsets and SharedOutputs of Config.
func Make(ctx context.Context, cfg admin.Config, allowMoved bool, shared ...string) (_ *Plan, err error) {
	p := &planner{catalog: text.New(ctx, cfg.Graph, cfg.Application)}
	p.Plan = Plan{Stores: []Store{}, Refusals: []string{}, Notices: []Notice{}}
	cfg.Notice = p.notice
	if p.c, err = admin.Open(ctx, cfg); err != nil {
		return nil, err
	}
	defer p.c.Close()
	p.c.Repairs.IsCorrected = correction.Corrected(ctx, p.c.Cluster)
	if err := p.checkStart(ctx, allowMoved); err != nil {
		return nil, err
	}
	for _, s := range p.c.Resolved().Subs {
		for _, d := range s.Stores {
			verdict, err := p.verdict(ctx, s, d, allowMoved)
			if err != nil {
				return nil, fmt.Errorf("store %q: %w", d.Name, err)
			}
			p.Stores = append(p.Stores, Store{d.Name, verdict, graph.LogTopic(cfg.Application, d)})
		}
	}
	// Only a plan has these notices. In Health they would call a right application degraded for good.
	for _, b := range cfg.Graph.BlockingCalls() {
		p.Notices = append(p.Notices, Notice{fmt.Sprintf("operator %s (%s)", b.Call.Label(), b.Call.Place), b.String(),
			"keep calls shorter than half of Config.TransactionTimeout; for many calls at a time, send all records " +
				"through the look-up, or put Repartition right after it"})
	}
	inv, err := p.c.Inventory(ctx)
	for _, t := range inv.Topics {
		if name, ok := strings.CutSuffix(t.Name[len(cfg.Application)+1:], "-changelog"); ok && t.IsFormer {
			p.Stores = append(p.Stores, Store{name, Removed, t.Name})
		}
	}
	for _, t := range inv.Shared {
		p.notice(t.Collision())
	}
	p.checkRole(ctx)
	t := times{cfg.MaxIdle, cfg.MaxAhead}
	p.warn("replicas of topics", nil, p.checkStrictness(ctx, cfg.Graph, t))
	p.checkNewSorting(t)
	p.Order = DescribeOrder(cfg.Graph)
	p.Waits = describeWaits(cfg.Graph, t)
	p.Delays = describeDelays(cfg.Graph)
	p.Repairs = p.describeRepairs(ctx)
	p.warn("removed stores", nil, p.checkDeploy(ctx, inv.Topics))
	p.warn("SQL sinks", nil, p.findSinks(ctx))
	p.warn("times of tables", nil, p.checkTableTimes(ctx))
	p.warn("dead letter topics", nil, p.checkDeadLetters(ctx))
	found, _, lookErr := writers.Find(ctx, p.c.Cluster, shared)
	p.warn("other writers of the outputs", p.checkNewcomer(ctx, found, shared), lookErr)
	keys, lookErr := keysample.Look(ctx, p.c.Cluster)
	if p.c.TopicFaults == nil { // else the topics need other changes first
		for _, refusal := range keys.Refusals {
			p.refuse(refusal)
		}
	}
	p.warn("partitions of keys", slices.DeleteFunc(keys.Notices, p.isRefusedTopic), lookErr)
	return &p.Plan, cmp.Or(err, context.Cause(ctx))
}

// checkNewcomer refuses a new application that would be a second writer. It returns the notices of
// other writers that such a refusal does not replace.
func (p *planner) checkNewcomer(ctx context.Context, found []notice.Notice, shared []string) []notice.Notice {
	if !slices.ContainsFunc(found, func(n notice.Notice) bool { return n.Kind == notice.SecondWriter }) {
		return found
	}
	own, err := p.c.Committed(ctx, false)
	if err == nil {
		err = writers.CheckNewcomer(ctx, p.c.Cluster, own, shared, 0)
	}
	refusal, ok := errors.AsType[*upgrade.Refusal](err)
	if !ok {
		return found
	}
	p.refuse(refusal)
	return slices.DeleteFunc(found, func(n notice.Notice) bool { return n.Subject == refusal.Subject })
}

// isRefusedTopic reports whether a notice is about a topic that has a refusal. After a growth, its
// misplaced keys would state the cause again, with another remedy.
func (p *planner) isRefusedTopic(n notice.Notice) bool {
	return slices.ContainsFunc(p.faults, func(err error) bool {
		e, ok := errors.AsType[*changelog.TopicError](err)
		return ok && n.Subject == "topic "+e.Topic
	})
}

// checkRole finds a retirement. No start depends on it, so a role that cannot be read is no error.
func (p *planner) checkRole(ctx context.Context) {
	heir, _ := pause.FindHeir(ctx, p.c.Cluster, 10*time.Second)
	p.Heir = heir.Name
	switch app := "application " + p.c.Application; {
	case heir.Doubt != nil:
		p.Notices = append(p.Notices, Notice{app, "a cut-over has stopped it, and " + heir.Doubt.Error(),
			"look at `status --application " + heir.Name + "`"})
	case heir.IsPending:
		p.Notices = append(p.Notices, Notice{app, "a cut-over between it and " + heir.Name + " has not finished",
			"unless that command is still running, run it again; `status` names it"})
	case heir.IsFinal():
		p.Notices = append(p.Notices, Notice{app, "it is retired, and has given the real outputs to " + heir.Name,
			"to plan a deploy, give --application " + heir.Name})
	}
}

// checkDeadLetters looks for the topics that only the settings name. A start does not need them.
func (p *planner) checkDeadLetters(ctx context.Context) error {
	for _, topic := range p.c.DeadLetters {
		if slices.Contains(p.c.Graph.DeadLetters, topic) {
			continue
		}
		found, err := p.c.Admin.Metadata(ctx, topic)
		if err = cmp.Or(err, found.Topics[topic].Err); cluster.IsGone(err) {
			p.Notices = append(p.Notices, Notice{"topic " + topic,
				"it does not exist, so the first dead letter ends the application", "create it"})
		} else if err != nil {
			return fmt.Errorf("describe topic %s: %w", topic, err)
		}
	}
	return nil
}

// warn notes the result of a look that no start depends on.
func (p *planner) warn(subject string, found []notice.Notice, err error) {
	for _, n := range found {
		p.notice(n)
	}
	if err != nil {
		p.Notices = append(p.Notices, Notice{Subject: subject, Problem: "not all were checked: " + err.Error()})
	}
}

func (p *planner) notice(n notice.Notice) {
	if shown := (Notice{n.Subject, n.Problem, n.Remedy}); n.Problem != "" && !slices.Contains(p.Notices, shown) {
		p.Notices = append(p.Notices, shown)
	}
}

func (p *planner) noteAccepted(fault error) {
	p.notice(notice.Notice{Kind: notice.AcceptedGap, Subject: "accepted by AllowMovedOffsets", Problem: fault.Error()})
}

// refuse notes each of some joined reasons, and the stores that they name.
func (p *planner) refuse(err error) {
	if err == nil || slices.Contains(p.Refusals, err.Error()) {
		return
	}
	if reflect.TypeOf(err) == reflect.TypeOf(errors.Join(err)) {
		for _, part := range err.(interface{ Unwrap() []error }).Unwrap() {
			p.refuse(part)
		}
		return
	}
	p.Refuse(err)
	if e, ok := errors.AsType[*changelog.TopicError](err); ok {
		p.refused = append(p.refused, e.Topic)
	} else if e, ok := errors.AsType[*state.Unbound](err); ok {
		p.refused = append(p.refused, e.Topic)
	}
	for _, d := range p.c.Graph.Stores() {
		if upgrade.IsAbout(err, d) {
			p.refused = append(p.refused, graph.LogTopic(p.c.Application, d))
		}
	}
}

// checkStart has the order of instance.Start, but goes on after a refusal where it can.
func (p *planner) checkStart(ctx context.Context, allowMoved bool) error {
	c := p.c
	if admin.IsDenied(c.TopicFaults) { // the instances may have other credentials
		return c.TopicFaults
	}
	if p.refuse(c.TopicFaults); c.TopicFaults != nil {
		return nil
	}
	var found, strict cluster.StateCheck
	err := c.Retry(ctx, "offsets", func() (err error) {
		if found, err = c.CheckState(ctx, allowMoved); err == nil && allowMoved {
			strict, err = c.CheckState(ctx, false)
		}
		return err
	})
	if errors.Is(err, upgrade.ErrIncompatible) {
		p.refuse(err)
		return nil
	} else if err != nil {
		return err
	}
	p.refuse(errors.Join(found.Faults...))
	for _, n := range found.Notices {
		p.notice(n)
	}
	for _, fault := range strict.Faults {
		if !slices.Contains(p.Refusals, fault.Error()) {
			p.noteAccepted(fault)
		}
	}
	if err := c.CompareShapes(ctx); errors.Is(err, upgrade.ErrIncompatible) {
		p.refuse(err)
	} else if err != nil {
		return err
	}
	if c.LacksShapes() {
		p.Doubt = "the JSON types were not compared; grant READ and DESCRIBE_CONFIGS on topic " +
			graph.ShapesTopic(c.Application) + ", and see that it has a leader"
	}
	binding, end := context.WithCancel(ctx) // serdes send notices until it ends
	defer end()
	var keys usertopic.KeyChanges
	binding = keys.Collect(usertopic.WithNotices(usertopic.DryRun(binding), p.notice))
	for _, bind := range c.Graph.Bind {
		err := bind(binding, c.Application)
		if current.IsOutage(err) {
			return err
		}
		p.refuse(err)
	}
	for _, in := range c.Resolved().Inputs() {
		if !in.IsMatch() {
			continue
		}
		// A start passes over a match that its serdes refuse.
		if err := in.Match.Anchor.Pattern.Bind(binding, in.Name); current.IsOutage(err) {
			return err
		}
	}
	if err := c.CheckKeyChanges(ctx, keys.All()); errors.Is(err, upgrade.ErrIncompatible) {
		p.refuse(err)
	} else if err != nil {
		return err
	}
	return p.checkInputs(ctx)
}

// checkInputs finds records that were deleted before they were read. A task ends at its first fetch
// then.
func (p *planner) checkInputs(ctx context.Context) error {
	topics := p.c.Resolved().InputTopics(p.c.Application)
	// The offsets come second, because a running application deletes what it has read.
	ranges, err := p.c.Ranges(ctx, cluster.Stable, slices.DeleteFunc(topics, p.c.Topics.IsMissing)...)
	if err != nil {
		return err
	}
	if p.offsets, err = p.c.Offsets(ctx, false); err != nil {
		return err
	}
	for _, r := range ranges {
		if next := p.offsets.At(r.Topic, r.Partition).Next; next >= 0 && next < r.From {
			p.refuse(&upgrade.Refusal{Subject: fmt.Sprintf("input %s (offsets %d to %d)", r, next, r.From-1),
				Cause: "records were deleted before they were read",
				Step: "at the cost of these records, set the group's offset to the earliest one, " +
					"and start once with Config.AllowMovedOffsets",
				Page: "docs/recovery.md#deleted-input"})
		}
	}
	return nil
}

func (p *planner) verdict(ctx context.Context, s *graph.Sub, d *state.Decl, allowMoved bool) (string, error) {
	topic := graph.LogTopic(p.c.Application, d)
	switch {
	case slices.Contains(p.refused, topic):
		return Refused, nil
	case p.offsets == nil:
		return Unchecked, nil
	case p.c.Topics.IsMissing(topic), d.Source != "" && p.offsets.At(topic, 0).Next < 0:
		return New, nil
	case d.Source != "":
		return Kept, nil
	}
	ranges, err := p.c.Ranges(ctx, cluster.Stable, topic)
	if err != nil {
		return "", err
	}
	isUsed := slices.ContainsFunc(p.offsets.Task(s, 0), func(c meta.Committed) bool {
		part := c.Meta.Part(meta.NameHash(d.Full()))
		return part != nil && !c.Behind(part) && part.Log == p.offsets.Log(d)
	})
	for _, r := range ranges {
		cut, err := retention.FindTruncation(ctx, p.offsets, d, r.Partition, r.From)
		switch {
		case err != nil:
			return "", err
		case cut.Refusal != nil && allowMoved:
			p.noteAccepted(cut.Refusal)
		case cut.Refusal != nil:
			p.refuse(cut.Refusal)
			return Refused, nil
		}
		if fault, err := p.sample(ctx, d, r); err != nil || fault != nil {
			p.refuse(fault)
			return Refused, err
		}
		isUsed = isUsed || r.End > 0
	}
	stored, err := p.c.StoredShapes(ctx, s, d)
	if lost := upgrade.Losses(d, stored); lost != "" && p.c.AllowDroppedFields {
		p.add(Notice{Subject: "store " + d.Name, Problem: "accepted by AllowDroppedFields: " + lost})
	}
	switch own, _ := upgrade.ShapeOf(d); {
	case !isUsed:
		return New, err
	case own.Converts(stored):
		return Converted, err
	}
	return Kept, err
}

// sampleSize is how many offsets are read at the end of each partition. Earlier records may have
// been replaced, so it would prove nothing if they could not be decoded.
const sampleSize = 500

// sample returns a fault if one of the newest rows cannot be decoded. A start does not notice that,
// but ends when a record needs the row.
func (p *planner) sample(ctx context.Context, d *state.Decl, r changelog.Range) (fault, err error) {
	store, err := p.catalog.Store(d.Name)
	if err != nil || d.Layout.IsInternal {
		return nil, err
	}
	faults := make(map[string]error) // by key
	r.From = max(r.From, r.End-sampleSize)
	err = p.c.Read(ctx, r, func(row changelog.Record) error {
		if delete(faults, string(row.Key)); row.Value == nil || d.IsAuxiliary(row.Key) {
			return nil
		}
		if _, err := store.Value.Decode(row.Value); current.IsOutage(err) {
			return err
		} else if err != nil {
			faults[string(row.Key)] = &upgrade.Refusal{Subject: upgrade.StoreSubject(d),
				Cause: fmt.Sprintf("the row at %s@%d cannot be decoded, so an instance would exit when it needs the row: %v",
					r, row.Offset, err),
				Step: "use the serde that wrote it",
				Page: "docs/changing.md#a-changed-format"}
		}
		return nil
	})
	if len(faults) > 0 && err == nil {
		return faults[slices.Min(slices.Collect(maps.Keys(faults)))], nil
	}
	if errors.Is(err, changelog.ErrTruncated) { // the rows have expired meanwhile
		err = nil
	}
	return nil, err
}
