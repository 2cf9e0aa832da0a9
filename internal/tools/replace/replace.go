// Package replace restores a savepoint so that erased keys stay erased, also in place of the state
// that an application has.
//
// The journal of corrections follows the state. The savepoint has the earlier corrections. Later
// erasures are repeated on its rows, and later entries of `state set` are left out or cleared.
//
// To replace state, it plans a reset, and then the restore as if that reset had happened. So all
// checks of both come before the first deletion. They run as one member of the group, and the
// restore's lock replaces that of the reset. So no instance starts in between, also not after a
// kill. Both locks name this command, whose next attempt resets whatever it finds.
package replace

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/cluster/control"
	"github.com/kolkstreams/kolk/internal/cluster/retention"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/tools/reset"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

// Options are those beside the options of the restore.
type Options struct {
	Reset reset.Options
	// IsDryRun lets the checks run beside the instances: see CheckStopped.
	IsDryRun bool
}

// ErrMustStop means that a dry run has passed all checks, except that the group has members.
var ErrMustStop = errors.New("the instances must stop before --execute")

// CheckStopped returns ErrMustStop for the plan of a dry run that has found members.
func CheckStopped(p *savepoint.Plan) error {
	if len(p.MustStop) == 0 {
		return nil
	}
	return fmt.Errorf("the other checks have passed, but %w: group %s has members: %s; stop all instances; %s",
		ErrMustStop, p.Application, strings.Join(p.MustStop, ", "), reset.StaysMember)
}

// Prepare is the function Prepare for an application that may have state. restore has no Before.
func (o Options) Prepare(ctx context.Context, c *admin.Client, s *savepoint.Savepoint,
	restore savepoint.RestoreOptions) (p *savepoint.Plan, err error) {
	o.Reset.IsRepair = s.IsRepairOf(c)
	if o.Reset.IsRepair {
		restore.Finish = func(ctx context.Context) error { return endPause(ctx, c) }
	}
	old, err := reset.PrepareForRestore(ctx, c, o.Reset, o.IsDryRun)
	if err != nil {
		return nil, fmt.Errorf("restore %s: %w", c.Application, err)
	}
	j, err := readJournal(ctx, c, s) // only now can no instance add to it
	if err != nil {
		return nil, fmt.Errorf("restore %s: %w", c.Application, err)
	}
	undone := j.undone()
	for _, id := range undone {
		old.Undo(id)
	}
	restore.Old = old
	restore.Variant += " replace" // a plain restore of the same savepoint has cleared no entry
	restore.Before = func(ctx context.Context) error {
		if err := old.CheckUnchanged(ctx); err != nil {
			return err
		}
		return checkCreation(ctx, p)
	}
	p, err = j.prepare(ctx, restore)
	if err != nil || p.IsDone {
		return p, err
	}
	if p.IsRepair {
		err = checkUnmoved(ctx, p)
	}
	if err := errors.Join(err, checkSources(c, c.TopicFaults), old.CheckACLs(ctx, needs(p, j))); err != nil {
		return nil, fmt.Errorf("restore %s: %w", c.Application, err)
	}
	if len(undone) > 0 {
		p.Note("Corrections by `state set` that are undone: %d.", len(undone))
	}
	notePause(ctx, p)
	return p, nil
}

// needs returns the ACLs without which the restore would fail after the deletion.
func needs(p *savepoint.Plan, j *journal) (all []admin.ACL) {
	if len(j.missing()) > 0 {
		all = []admin.ACL{{Resource: "topic", Name: control.Topic(p.Application), Operations: []string{"WRITE"}}}
	}
	return append(all, fillNeeds(p.Fills)...)
}

func fillNeeds(fills []*savepoint.Fill) (all []admin.ACL) {
	need := func(topic, operation string) {
		all = append(all, admin.ACL{Resource: "topic", Name: topic, Operations: []string{operation}})
	}
	for _, f := range fills {
		need(f.Topic, "DESCRIBE_CONFIGS")
		if f.Records > 0 {
			need(f.Topic, "WRITE")
		}
		if f.Records > 0 && f.Decl != nil && retention.HasAgeLimit(f.Decl) {
			need(f.Topic, "ALTER_CONFIGS") // to keep the broker from deleting old rows
		}
		if f.Input != nil {
			need(f.Topic, "READ") // to commit its offsets
		}
	}
	return all
}

// checkCreation refuses to delete topics that the client may not create again. Brokers tell that
// only in response to a request that creates topics, which the dry run must not send.
func checkCreation(ctx context.Context, p *savepoint.Plan) error {
	c := p.Client
	internal := admin.InternalTopics(c.Graph, c.Application)
	var names []string
	for _, f := range p.Fills {
		isCreated := slices.Contains(p.Deleted, f.Topic) || c.Topics.IsMissing(f.Topic)
		if isCreated && slices.Contains(internal, f.Topic) {
			names = append(names, f.Topic)
		}
	}
	return mayCreate(ctx, c, names)
}

func mayCreate(ctx context.Context, c *admin.Client, names []string) error {
	if len(names) == 0 {
		return nil
	}
	return c.Retry(ctx, "ACLs", func() error {
		responses, err := c.Admin.ValidateCreateTopics(ctx, 1, -1, nil, names...)
		var missing []admin.ACL
		for _, r := range responses.Sorted() {
			if admin.IsDenied(r.Err) {
				missing = append(missing, admin.ACL{Resource: "topic", Name: r.Topic, Operations: []string{"CREATE"}})
			}
		}
		if len(missing) > 0 {
			return savepoint.Refuse("the deleted topics could not be created again; grant %s", admin.Grants(missing))
		}
		return err
	})
}

// checkSources refuses the faults of users' topics that serve as changelogs. The other faults are
// those of the old state, or savepoint.Prepare has found them.
func checkSources(c *admin.Client, faults error) error {
	if joined, ok := faults.(interface{ Unwrap() []error }); ok {
		var all []error
		for _, err := range joined.Unwrap() {
			all = append(all, checkSources(c, err))
		}
		return errors.Join(all...)
	}
	e, ok := errors.AsType[*changelog.TopicError](faults)
	if ok && slices.ContainsFunc(c.Graph.Stores(), func(d *state.Decl) bool { return d.Source == e.Topic }) {
		return savepoint.Refuse("%w", e)
	}
	return nil
}

// notePause says why the restored application will not process. No check depends on it.
func notePause(ctx context.Context, p *savepoint.Plan) {
	pauses := pause.NewClient(p.Client.Cluster)
	defer pauses.Close()
	switch held, _ := pauses.OfOperator(ctx); {
	case held == nil:
	case p.IsRepair && held.Repair != nil && held.Repair.Replaced == nil:
		p.Note("The pause of `backfill --all` ends.")
	default:
		p.Note("%s is paused, and stays so until `resume`.", p.Application)
	}
}
