package replace

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/cluster/control"
	"github.com/kolkstreams/kolk/internal/instance/correction"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

// Prepare is savepoint.Prepare for a restore that keeps erased keys erased, or refuses.
func Prepare(ctx context.Context, c *admin.Client, s *savepoint.Savepoint, o savepoint.RestoreOptions) (
	*savepoint.Plan, error) {
	j, err := readJournal(ctx, c, s)
	if err != nil {
		return nil, fmt.Errorf("restore %s: %w", c.Application, err)
	}
	return j.prepare(ctx, o)
}

// journal has the corrections that concern a restore. They come from the savepoint, from its
// application, from those that have taken its outputs over since, and from the restored one.
type journal struct {
	c *admin.Client
	s *savepoint.Savepoint

	entries []*erasure // also those of `state set`
	byID    map[string]*erasure
	// isOwn has the ids that the restored application has in its control topic already.
	isOwn map[string]bool
	// isOwnDenied is set if the brokers deny that topic.
	isOwnDenied bool
	// isLive is set if the savepoint's application still has its control topic.
	isLive bool
}

func readJournal(ctx context.Context, c *admin.Client, s *savepoint.Savepoint) (*journal, error) {
	j := &journal{c: c, s: s, byID: make(map[string]*erasure), isOwn: make(map[string]bool)}
	j.add(s.Application, s.Journal)
	var visited []string
	for app := s.Application; app != "" && !slices.Contains(visited, app); {
		visited = append(visited, app)
		heir, err := j.read(ctx, app)
		if err != nil {
			return nil, err
		}
		app = heir
	}
	if !slices.Contains(visited, c.Application) {
		if _, err := j.read(ctx, c.Application); err != nil {
			return nil, err
		}
	}
	if j.isOwnDenied && len(j.missing()) > 0 {
		return nil, savepoint.Refuse("the journal of corrections cannot be copied; grant CREATE, READ, WRITE and "+
			"DESCRIBE_CONFIGS on topic %s", control.Topic(c.Application))
	}
	return j, nil
}

// read adds the journal of an application, and returns its heir if it has one.
func (j *journal) read(ctx context.Context, app string) (heir string, _ error) {
	isSameCluster, isRestored := j.c.ID == j.s.Cluster, app == j.c.Application
	isNewName := isRestored && app != j.s.Application
	records, exists, err := control.ReadOf(ctx, j.c.Cluster, app, "")
	switch {
	// Brokers also deny a topic that does not exist, and an application can run without this one.
	case cluster.IsDenied(err) && (!isSameCluster || isNewName):
		j.isOwnDenied = j.isOwnDenied || isRestored
		return "", nil
	case cluster.IsDenied(err):
		return "", savepoint.Refuse("the keys that were erased in %s are not known: %w; grant READ on topic %s",
			app, err, control.Topic(app))
	case err != nil:
		return "", fmt.Errorf("read the journal of %s: %w", app, err)
	}
	entries, err := correction.Decode(app, records)
	if err != nil {
		return "", err
	}
	j.add(app, entries)
	if app == j.s.Application {
		j.isLive = exists && isSameCluster
	}
	if isRestored {
		for _, e := range entries {
			j.isOwn[e.ID] = true
		}
	}
	return pause.HeirIn(records), nil
}

// add leaves out the entries that an earlier restore has copied from a journal that was added
// before. The savepoint may lack any entry of another application, whatever its time is.
func (j *journal) add(app string, entries []correction.Entry) {
	for _, e := range entries {
		if j.byID[e.ID] != nil {
			continue
		}
		includes, isSure := j.s.Order(e)
		j.byID[e.ID] = &erasure{Entry: e, app: app, isEarlier: includes && app == j.s.Application, isSure: isSure,
			rows: make(map[string]bool)}
		j.entries = append(j.entries, j.byID[e.ID])
	}
}

func (j *journal) erasures() []*erasure {
	return slices.DeleteFunc(slices.Clone(j.entries), func(e *erasure) bool { return e.Op != correction.Erase })
}

// undone returns the ids of the restored application's entries of `state set` that the savepoint
// lacks.
func (j *journal) undone() (ids []string) {
	for _, e := range j.entries {
		if j.isOwn[e.ID] && e.Op != correction.Erase && !e.isEarlier {
			ids = append(ids, e.ID)
		}
	}
	return ids
}

// missing returns the entries that hold for the restored state, and that its journal lacks.
func (j *journal) missing() (all []correction.Entry) {
	for _, e := range j.entries {
		if !j.isOwn[e.ID] && (e.Op == correction.Erase || e.isEarlier) {
			all = append(all, e.Entry)
		}
	}
	return all
}

func (j *journal) prepare(ctx context.Context, o savepoint.RestoreOptions) (*savepoint.Plan, error) {
	o.Journal = j
	// A restore that has finished before an erasure has the key, so it must not count as this one.
	var later []string
	for _, e := range j.erasures() {
		if !e.isEarlier {
			later = append(later, e.ID)
		}
	}
	if len(later) > 0 {
		o.Variant += fmt.Sprint(slices.Sorted(slices.Values(later)))
	}
	return savepoint.Prepare(ctx, j.c, j.s, o)
}

// Repeat implements savepoint.Journal.
func (j *journal) Repeat(ctx context.Context, p *savepoint.Plan) error {
	j.forgetOffsets(p)
	if !j.isLive && j.s.Application != "" && len(j.c.Graph.Stores()) > 0 {
		p.Note("This cluster has no journal of %s, so erasures are known only up to %s. If you have erased "+
			"keys since then, erase them again.", j.s.Application, j.knownUntil().UTC().Format(time.RFC3339))
	}
	return repeatErasures(ctx, p, j.erasures())
}

// knownUntil is the time of the savepoint, unless a mirror has copied later entries.
func (j *journal) knownUntil() time.Time {
	until := j.s.Created
	for _, e := range j.entries {
		if !j.isOwn[e.ID] && e.app == j.s.Application && e.Time.After(until) {
			until = e.Time
		}
	}
	return until
}

// forgetOffsets takes those out of the entries that mean other records now. Timestamps then decide
// whether a record came before an erasure.
func (j *journal) forgetOffsets(p *savepoint.Plan) {
	for _, in := range p.Positions {
		if !isMoved(p, in) {
			continue
		}
		for _, e := range j.entries {
			// A later entry of this cluster may be from after the topic was recreated.
			if e.isEarlier || j.c.ID != j.s.Cluster && !j.isOwn[e.ID] {
				e.Offsets = maps.Clone(e.Offsets)
				delete(e.Offsets, in.Topic)
			}
		}
	}
}

// Copy implements savepoint.Journal.
func (j *journal) Copy(ctx context.Context) error {
	now, err := readJournal(ctx, j.c, j.s)
	if err != nil {
		return err
	}
	for _, e := range now.erasures() {
		if j.byID[e.ID] == nil { // the savepoint's application may run meanwhile
			return fmt.Errorf("%s, during the restore", e)
		}
	}
	return correction.Append(ctx, j.c.Cluster, j.missing())
}
