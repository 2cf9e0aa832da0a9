// Package reset deletes the offsets and the internal topics of an application.
//
// That takes several requests, and a start in between would go on with a part of the state. So the
// first step commits a lock, which lists the topics to delete. The last step deletes the offsets,
// and with them the lock. Meanwhile the reset is the only member of the group: see package solo.
//
// So a second reset at the same time waits or is refused. A reset that loses the network gives up
// when its session ends, but a deletion that is in flight still happens.
//
// A reset may not see all offsets: without the topology, without DESCRIBE on an input, for a
// pattern, or for a deleted topic. It then finishes by deleting the whole group, which fails if an
// instance has joined. If it commits offsets that must stay, the group and the unseen offsets stay.
// Otherwise the empty group may stay until the brokers remove it.
//
// An input for which the operator has yet to choose a position keeps a lock: see cluster.Undecided.
package reset

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/correction"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/tools/dlq"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
	"github.com/kolkstreams/kolk/internal/tools/solo"
)

// ErrRefused means that nothing was changed, because somebody has to act or decide first.
var ErrRefused = errors.New("reset refused")

// Options are the decisions of the operator.
type Options struct {
	recompute.Consent
	Delete, Keep []string // topics whose owner the offsets do not tell
	// IsAtEnd says, by input, whether it goes on at its end, and is not read again.
	IsAtEnd map[string]bool
	// Patience is how long static members are waited for. Waits is called before.
	Patience time.Duration
	Waits    func(members string)
	// IsRepair is set for the restore that finishes `backfill --all`. No record is read again then, so
	// dead letters stay valid, and so do all results in the outputs.
	IsRepair bool

	isForRestore bool
}

// refusal returns what the refusals wrap. Those of a restore must not speak of a reset.
func (o Options) refusal() error {
	if o.isForRestore {
		return savepoint.ErrRefused
	}
	return ErrRefused
}

// verb returns the command that finishes an interrupted reset.
func (o Options) verb() string {
	if o.isForRestore {
		return cluster.ReplaceLock
	}
	return cluster.ResetLock
}

// Plan is what a reset does.
type Plan struct {
	Groups []string      `json:"groups"`
	Delete []admin.Topic `json:"delete"`
	Keep   []admin.Topic `json:"keep"`
	// Corrections counts those by `state set`, which the reset undoes.
	Corrections int `json:"corrections"`
	// AtEnd are the inputs that go on at their ends.
	AtEnd []string `json:"at_end"`
	// Undecided are the inputs that need --from or a restore. No instance starts until then.
	Undecided []string `json:"undecided"`
	Notes     []string `json:"notes"`

	c          *admin.Client
	o          Options
	offsets    cluster.GroupOffsets
	inputs     []string
	gone       []string // topics whose offsets have outlived them
	isBlind    bool     // the group may have offsets that are not seen, of topics without DESCRIBE
	tombstones map[string][]byte
}

// Prepare returns the plan. It changes nothing.
func Prepare(ctx context.Context, c *admin.Client, o Options) (*Plan, error) {
	members, err := awaitEmpty(ctx, c, o)
	if err != nil {
		return nil, err
	}
	if len(members) > 0 {
		return nil, o.refuseMembers(c, members)
	}
	p, err := survey(ctx, c, o)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(p.offsets, func(x cluster.Offset) bool { return x.Meta.Lock() == cluster.ReplaceLock }) {
		p.Notes = append(p.Notes, "`"+cluster.ReplaceLock+"` has not finished. Run that again instead, to get the "+
			"savepoint's state.")
	}
	role, journal := pause.Role{IsLive: !graph.IsDual(c.Application)}, []correction.Entry(nil)
	if slices.ContainsFunc(p.Keep, func(t admin.Topic) bool { return t.Kind == admin.Control }) {
		role, err = pause.RoleIn(ctx, c.Cluster)
		if err == nil {
			journal, err = p.readJournal(ctx, role)
		}
		if err != nil {
			return nil, err
		}
	}
	if err := p.chooseStarts(ctx, o); err != nil {
		return nil, err
	}
	if p.leavesOffsets() && p.isBlind {
		p.Notes = append(p.Notes, "Not checked: whether there are offsets of topics that you may not describe. They stay.")
	}
	if p.leavesOffsets() && len(p.gone) > 0 {
		p.Notes = append(p.Notes, "The offsets of these deleted topics stay: "+strings.Join(p.gone, ", ")+".")
	}
	if !role.IsLive { // no real output depends on a shadow, or on a retired version
		return p, nil
	}
	if err := p.checkHistory(ctx, journal); err != nil {
		return nil, err
	}
	return p, nil
}

// survey finds what there is to delete, and the inputs that get the lock.
func survey(ctx context.Context, c *admin.Client, o Options) (*Plan, error) {
	offsets, err := c.Committed(ctx, false)
	if err != nil {
		return nil, err
	}
	inv, err := c.Inventory(ctx)
	if err != nil {
		return nil, err
	}
	p := &Plan{c: c, o: o, offsets: offsets, Groups: []string{}, Delete: []admin.Topic{}, Keep: []admin.Topic{},
		AtEnd: []string{}, Undecided: []string{}, Notes: []string{}}
	p.isBlind = !c.HasTopology() || len(c.Graph.Anchors()) > 0 || slices.ContainsFunc(c.Graph.Inputs(),
		func(in *graph.Input) bool { return !in.IsInternal() && c.Topics.IsMissing(in.Name) })
	if p.gone, err = c.GoneTopics(ctx, offsets); err != nil {
		return nil, err
	}
	if len(offsets) > 0 || p.isBlind && len(inv.Groups) > 0 { // brokers remove a group without offsets by themselves
		p.Groups = append(p.Groups, c.Application)
	}
	if err := p.choose(ctx, inv, o); err != nil {
		return nil, err
	}
	p.inputs = slices.DeleteFunc(c.Resolved().InputTopics(c.Application), c.Topics.IsMissing)
	for _, o := range offsets {
		p.inputs = append(p.inputs, o.Topic)
	}
	slices.Sort(p.inputs)
	p.inputs = slices.DeleteFunc(slices.Compact(p.inputs), func(topic string) bool {
		return has(p.Delete, topic) || slices.Contains(p.gone, topic)
	})
	return p, nil
}

// awaitEmpty returns the members that stay in the group. It evicts nobody: from outside, a static
// member that has stopped looks like one that runs.
func awaitEmpty(ctx context.Context, c *admin.Client, o Options) ([]string, error) {
	for waited := time.Duration(0); ; waited += time.Second {
		g, err := c.Group(ctx)
		if err != nil || len(g.Members) == 0 || solo.Has(g) { // Execute waits for a verb
			return nil, err
		}
		var names []string
		areStatic := true
		for _, m := range g.Members {
			names = append(names, fmt.Sprintf("%q at %s", cmp.Or(m.InstanceID, m.ClientID), cmp.Or(m.Host, m.ClientHost)))
			areStatic = areStatic && m.InstanceID != ""
		}
		if !areStatic || waited >= o.Patience {
			return names, nil
		}
		if waited == 0 {
			o.Waits(strings.Join(names, ", "))
		}
		if !retry.Sleep(ctx, time.Second) {
			return nil, context.Cause(ctx)
		}
	}
}

// StaysMember explains why an instance that no longer runs may be named as a member.
const StaysMember = "one that was killed, or that has an InstanceID, stays a member for its session timeout"

func (o Options) refuseMembers(c *admin.Client, members []string) error {
	return fmt.Errorf("%w: group %s has members: %s; stop all instances; %s", o.refusal(), c.Application,
		strings.Join(members, ", "), StaysMember)
}

func has(topics []admin.Topic, name string) bool {
	return slices.ContainsFunc(topics, func(t admin.Topic) bool { return t.Name == name })
}

func (p *Plan) choose(ctx context.Context, inv admin.Inventory, o Options) error {
	var open []string
	for _, t := range slices.Concat(inv.Topics, inv.Shared, inv.Unsure) {
		canGo, err := p.hasNoDropsToKeep(ctx, t)
		switch {
		case err != nil:
			return err
		case canGo && !o.isForRestore:
			p.Delete = append(p.Delete, t)
		case t.OutlivesReset():
			p.Keep = append(p.Keep, t)
		case t.Kind == admin.Trial && o.isForRestore: // they are outputs, and the restore goes on in them
			p.Keep = append(p.Keep, t)
		case t.Name == admin.FailuresTopic(p.c.Application) && !p.c.HasTopology() && !slices.Contains(o.Delete, t.Name):
			p.Keep = append(p.Keep, t) // users may have an output of this name
		case has(inv.Topics, t.Name) || slices.Contains(o.Delete, t.Name):
			p.Delete = append(p.Delete, t)
		case slices.Contains(o.Keep, t.Name) || t.IsFormer: // no start reads it
			p.Keep = append(p.Keep, t)
		case t.Other != "":
			open = append(open, fmt.Sprintf("%s, which may also belong to application %s", t.Name, t.Other))
		default:
			open = append(open, t.Name)
		}
	}
	if len(open) > 0 {
		return fmt.Errorf("%w: the offsets do not prove that these topics belong to %s alone: %s; give each with "+
			"--delete TOPIC or --keep TOPIC to `reset`", o.refusal(), p.c.Application, strings.Join(open, "; "))
	}
	for _, name := range o.Keep {
		if has(p.Delete, name) {
			return fmt.Errorf("%w: topic %s cannot be kept: its records would count twice", ErrRefused, name)
		}
	}
	for _, name := range o.Delete { // an interrupted reset may have deleted it
		found, err := p.c.Find(ctx, []string{name})
		if err != nil {
			return err
		}
		if len(found) > 0 && !has(p.Delete, name) {
			return fmt.Errorf("%w: topic %s has no state of %s; leave it out", ErrRefused, name, p.c.Application)
		}
	}
	return nil
}

// hasNoDropsToKeep reports whether t is the topic of dropped records, and can go. A reset also
// serves to remove an application, so it leaves that topic only for the sake of its records. No
// real output lacks those of a shadow, which also forgets the erasures that would hide them.
func (p *Plan) hasNoDropsToKeep(ctx context.Context, t admin.Topic) (bool, error) {
	if t.Kind != admin.Dropped {
		return false, nil
	}
	ranges, err := p.c.Ranges(ctx, cluster.Written, t.Name)
	hasRecords := slices.ContainsFunc(ranges, func(r changelog.Range) bool { return r.From < r.End })
	if err != nil || !hasRecords || !graph.IsDual(p.c.Application) {
		return !hasRecords, err
	}
	role, err := pause.RoleIn(ctx, p.c.Cluster)
	return !role.IsLive && role.Heir == "", err
}

// IsEmpty reports whether the application has neither offsets nor state, and is to get no offsets.
func (p *Plan) IsEmpty() bool { return len(p.Groups)+len(p.Delete)+len(p.AtEnd) == 0 }

// leavesOffsets reports whether the reset commits offsets that stay, so that the group must stay.
func (p *Plan) leavesOffsets() bool { return len(p.AtEnd)+len(p.Undecided) > 0 }

// Execute resets the application.
func (p *Plan) Execute(ctx context.Context) error {
	c := p.c
	if p.IsEmpty() && len(c.DeadLetters)+len(p.tombstones) == 0 {
		return nil
	}
	if !p.IsEmpty() {
		if err := p.checkACLs(ctx, nil); err != nil {
			return err
		}
	}
	m, ctx, leave, err := solo.Join(ctx, c)
	if errors.Is(err, solo.ErrTaken) {
		return fmt.Errorf("%w: %w", ErrRefused, err)
	} else if err != nil {
		return fmt.Errorf("reset: %w", err)
	}
	defer leave()
	if err := p.checkUnchanged(ctx); err != nil {
		return err
	}
	if err := p.lock(ctx, m); err != nil {
		return fmt.Errorf("reset: %w; %s", cmp.Or(context.Cause(ctx), err), unfinished)
	}
	if err := p.deleteAll(ctx, m); err != nil {
		return fmt.Errorf("reset: %w; %s", cmp.Or(context.Cause(ctx), err), unfinished)
	}
	if !p.leavesOffsets() && (p.isBlind || len(p.gone) > 0) { // such offsets cannot be deleted by name
		err = m.DeleteGroup(ctx)
	} else if err = m.DeleteOffsets(ctx, slices.Concat(p.AtEnd, p.Undecided, p.gone)); err != nil {
		err = cmp.Or(context.Cause(ctx), err)
	}
	if err != nil {
		return fmt.Errorf("reset: %w; %s", err, unfinished)
	}
	return nil
}

const unfinished = "if `plan` says that `reset` has not finished, the application cannot start until it is run again"

// checkUnchanged refuses a plan that is out of date. The caller must be the member of the group.
func (p *Plan) checkUnchanged(ctx context.Context) error {
	c := p.c
	// The last transaction of a killed instance could bring offsets back.
	offsets, err := c.Committed(ctx, true)
	if err != nil {
		return fmt.Errorf("reset: %w; `doctor` finds transactions that hang", cmp.Or(context.Cause(ctx), err))
	}
	if !slices.EqualFunc(offsets, p.offsets, func(a, b cluster.Offset) bool {
		return a.Topic == b.Topic && a.Next == b.Next && a.Stamped == b.Stamped
	}) {
		return fmt.Errorf("%w: an instance or another command has changed the offsets of %s since the plan was made; "+
			"if its state is still to be deleted, run the command again", p.o.refusal(), c.Application)
	}
	return nil
}

// checkACLs refuses a reset that would lock the application and then get stuck.
func (p *Plan) checkACLs(ctx context.Context, more []admin.ACL) error {
	needs := []admin.ACL{{Resource: "group", Name: p.c.Application, Operations: []string{"READ", "DELETE"}}}
	for _, t := range p.Delete {
		needs = append(needs, admin.ACL{Resource: "topic", Name: t.Name, Operations: []string{"DELETE"}})
	}
	missing, err := p.c.MissingACLs(ctx, append(needs, more...))
	if err == nil && len(missing) > 0 {
		return fmt.Errorf("%w: grant %s", p.o.refusal(), admin.Grants(missing))
	}
	return err
}

// locks returns a lock for each partition that a task reads.
func (p *Plan) locks(ctx context.Context) (locks []kadm.Offset, ids map[string][16]byte, err error) {
	var parts []uint32
	topics := slices.Clone(p.inputs)
	for _, t := range p.Delete {
		if parts = append(parts, t.PartName(p.c.Application)); t.Kind == admin.Repartition || len(p.inputs) == 0 {
			topics = append(topics, t.Name) // without inputs, the lock lasts until the last topic is gone
		}
	}
	if len(topics) == 0 { // Find would return all
		return nil, nil, nil
	}
	var committed kadm.Offsets
	for _, o := range p.offsets {
		committed.AddOffset(o.Topic, o.Partition, o.Next, -1)
		for _, part := range o.Meta.Parts { // a refused start creates again what an earlier attempt has deleted
			if cluster.IsDeletionLock(&o.Meta) && !slices.Contains(parts, part.Name) {
				parts = append(parts, part.Name)
			}
		}
	}
	var found []cluster.Found
	err = p.c.Retry(ctx, "topics", func() (err error) {
		if found, err = p.c.Find(ctx, topics); err == nil && len(found) < len(topics) {
			return fmt.Errorf("one of %q: %w", topics, kerr.UnknownTopicOrPartition)
		}
		return err
	})
	lock, ids := cluster.DeletionLock(p.o.verb(), parts), make(map[string][16]byte)
	for _, f := range found {
		// Such a topic is locked already. If this reset dies, the next one must still find it undecided.
		if slices.Contains(p.Undecided, f.Name) && slices.Contains(p.offsets.Undecided(), f.Name) {
			continue
		}
		ids[f.Name] = f.ID
		for i := range f.Partitions {
			locks = append(locks,
				kadm.Offset{Topic: f.Name, Partition: i, At: committed[f.Name][i].At, LeaderEpoch: -1, Metadata: lock})
		}
	}
	return locks, ids, err
}

func (p *Plan) lock(ctx context.Context, m *solo.Member) error {
	if p.IsEmpty() {
		return nil
	}
	p.noteChosen(ctx)
	locks, ids, err := p.locks(ctx)
	if err != nil {
		return fmt.Errorf("find the partitions of the inputs: %w", err)
	}
	if err := m.CommitLocks(ctx, locks, func(topic string) [16]byte { return ids[topic] }); err != nil {
		return fmt.Errorf("lock the offsets of %q, which needs READ on topics and group: %w",
			slices.Sorted(maps.Keys(ids)), err)
	}
	return nil
}

func (p *Plan) retireLetters(ctx context.Context) error {
	if p.o.IsRepair {
		return nil
	}
	return dlq.Retire(ctx, p.c)
}

func (p *Plan) deleteAll(ctx context.Context, m *solo.Member) error {
	for _, step := range []func(context.Context) error{m.Confirm, p.retireLetters, m.Confirm, p.clearJournal} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	var topics []cluster.Found
	for _, t := range p.Delete {
		topics = append(topics, cluster.Found{Name: t.Name, ID: t.ID})
	}
	if err := m.DeleteTopics(ctx, topics); err != nil {
		return err
	}
	if err := p.commitEnds(ctx, m); err != nil {
		return err
	}
	return p.commitUndecided(ctx, m)
}
