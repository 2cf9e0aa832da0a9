package reset

import (
	"context"
	"slices"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/cluster/control"
	"github.com/kolkstreams/kolk/internal/instance/correction"
	"github.com/kolkstreams/kolk/internal/tools/solo"
)

// ForRestore is a reset that a restore runs as its first step. The restore is the member of the
// group, and says where the inputs go on.
type ForRestore struct {
	plan    *Plan
	members []string
}

// PrepareForRestore changes nothing. It waits for static members to leave the group. Members that
// stay do not refuse a dry run, so that its checks can come before the downtime.
func PrepareForRestore(ctx context.Context, c *admin.Client, o Options, isDryRun bool) (*ForRestore, error) {
	o.isForRestore = true
	members, err := awaitEmpty(ctx, c, o)
	if err != nil {
		return nil, err
	}
	if len(members) > 0 && !isDryRun {
		return nil, o.refuseMembers(c, members)
	}
	p, err := survey(ctx, c, o)
	if err != nil {
		return nil, err
	}
	p.tombstones = make(map[string][]byte)
	return &ForRestore{p, members}, nil
}

// Members implements savepoint.Old.
func (r *ForRestore) Members() []string { return r.members }

// Undo makes the reset clear an entry of the journal. It keeps all others.
func (r *ForRestore) Undo(id string) { r.plan.tombstones[correction.JournalPrefix+id] = nil }

// Topics implements savepoint.Old.
func (r *ForRestore) Topics() (names []string) {
	for _, t := range r.plan.Delete {
		names = append(names, t.Name)
	}
	return names
}

// CheckACLs refuses if the brokers deny what Delete needs, or what the restore needs afterwards.
func (r *ForRestore) CheckACLs(ctx context.Context, ofRestore []admin.ACL) error {
	p, needs := r.plan, slices.Clone(ofRestore)
	need := func(topic, operation string) {
		needs = append(needs, admin.ACL{Resource: "topic", Name: topic, Operations: []string{operation}})
	}
	for _, topic := range p.inputs {
		need(topic, "READ") // for the lock
	}
	if len(p.tombstones) > 0 || p.o.IsRepair {
		need(control.Topic(p.c.Application), "WRITE")
	}
	if p.o.IsRepair { // it retires no dead letters
		return p.checkACLs(ctx, needs)
	}
	for _, topic := range p.c.LetterTopics() {
		ranges, err := p.c.Ranges(ctx, cluster.Written, topic)
		if err != nil && !cluster.IsGone(err) {
			return err
		}
		if slices.ContainsFunc(ranges, func(r changelog.Range) bool { return r.End > 0 }) {
			need(admin.ReplayedTopic(p.c.Application), "WRITE")
			break
		}
	}
	return p.checkACLs(ctx, needs)
}

// CheckUnchanged refuses a plan that is out of date. The restore must have joined the group.
func (r *ForRestore) CheckUnchanged(ctx context.Context) error { return r.plan.checkUnchanged(ctx) }

// Delete implements savepoint.Old.
func (r *ForRestore) Delete(ctx context.Context, m *solo.Member, inputs []string) error {
	p := r.plan
	if err := p.lock(ctx, m); err != nil {
		return err
	}
	if err := p.deleteAll(ctx, m); err != nil {
		return err
	}
	return m.DeleteOffsets(ctx, slices.Concat(inputs, p.gone))
}
