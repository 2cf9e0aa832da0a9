// Package writers finds the other kolk applications that write an application's outputs.
//
// Each task names its outputs in the metadata of an offset: see meta.Remarks. So nothing is
// registered that could go stale, and an application is forgotten with its offsets. Only groups
// that the credentials may describe are seen. A denial is no problem, because an application needs
// no ACLs beyond its own. What is found gives notices, and never decides anything.
package writers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/control"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/notice"
)

const (
	lookEvery  = 20 * time.Second
	lookWithin = 30 * time.Second
	restFor    = 10 * time.Minute // between two looks at a group that writes none of the outputs
	newFor     = time.Hour        // after a first start
)

// Host is the instance, as Watch uses it.
type Host struct {
	Shared  []string // the outputs that may have other writers
	IsFirst bool     // the application had no offsets at the start
	// Leads reports whether the instance looks for the whole application.
	Leads func() bool
	// OwnsOutputs is as in pause.Order.
	OwnsOutputs func() bool
}

// Watch keeps the notices of an instance up to date until ctx ends.
func Watch(ctx context.Context, c *cluster.Cluster, h Host) {
	l, began := newLookout(c, h.Shared), time.Now()
	withStopped := h.IsFirst // until a look has succeeded: who stops later was no former writer
	for wait := time.Duration(0); len(l.outputs) > 0 && retry.Sleep(ctx, wait); wait = lookEvery {
		before, isNew := maps.Clone(l.found), h.IsFirst && time.Since(began) < newFor
		looks := h.OwnsOutputs() && (isNew || h.Leads())
		if looks {
			err := l.look(ctx, withStopped)
			if withStopped = withStopped && isNew && err != nil; err != nil {
				c.Log.Debug("looking for other writers of the outputs failed; trying again", "error", err)
			}
		}
		if !looks || !h.OwnsOutputs() { // a cut-over may have come during the look
			clear(l.found)
		}
		maps.DeleteFunc(l.found, func(_ string, n notice.Notice) bool { return n.Kind == notice.FormerWriter && !isNew })
		for group, n := range before {
			if l.found[group].Subject != n.Subject {
				c.Notice(notice.End(n.Subject))
			}
		}
		for _, n := range l.found {
			c.Notice(n)
		}
	}
}

// Find returns the notices that a start would get. With an error, there may be more.
func Find(ctx context.Context, c *cluster.Cluster, shared []string) (all []notice.Notice, err error) {
	l := newLookout(c, shared)
	if len(l.outputs) == 0 {
		return nil, nil
	}
	own, err := c.Committed(ctx, false)
	if err != nil {
		return nil, err
	}
	if err = l.look(ctx, len(own) == 0); len(l.found) == 0 {
		return nil, err
	}
	role, roleErr := pause.RoleIn(ctx, c) // last, because a cut-over may have come during the look
	if roleErr == nil && role.Generation > 0 && !role.IsLive {
		return nil, nil
	}
	for _, group := range slices.Sorted(maps.Keys(l.found)) {
		all = append(all, l.found[group])
	}
	return all, err
}

type lookout struct {
	c       *cluster.Cluster
	outputs []string
	found   map[string]notice.Notice // by group
	rests   map[string]time.Time     // until when a group is not asked again
}

func newLookout(c *cluster.Cluster, shared []string) *lookout {
	return &lookout{c: c, outputs: graph.SoleOutputs(shared, c.Graph.Subs...),
		found: make(map[string]notice.Notice), rests: make(map[string]time.Time)}
}

// look brings found up to date. What a group does not answer stays as it was.
func (l *lookout) look(ctx context.Context, withStopped bool) error {
	ctx, cancel := context.WithTimeout(ctx, lookWithin)
	defer cancel()
	groups, err := l.c.Admin.ListGroups(ctx)
	if err == nil {
		maps.DeleteFunc(l.found, func(g string, _ notice.Notice) bool { return groups[g].Group == "" })
		maps.DeleteFunc(l.rests, func(g string, _ time.Time) bool { return groups[g].Group == "" })
	} else {
		err = fmt.Errorf("list the groups: %w", err)
	}
	for _, g := range groups.Sorted() {
		switch {
		case ctx.Err() != nil:
			return cmp.Or(err, fmt.Errorf("not all of the %d groups were asked: %w", len(groups), ctx.Err()))
		case g.Group == l.c.Application || time.Now().Before(l.rests[g.Group]):
		case g.State == "Empty" && !withStopped:
			if l.found[g.Group].Kind != notice.FormerWriter {
				delete(l.found, g.Group)
			}
		default:
			if e := l.ask(ctx, g.Group, withStopped); !errors.Is(e, kerr.GroupAuthorizationFailed) {
				err = cmp.Or(err, e)
			}
		}
	}
	return err
}

// written returns the outputs that the tasks behind some offsets write.
func (l *lookout) written(offsets cluster.GroupOffsets) []string {
	return slices.DeleteFunc(slices.Clone(l.outputs), func(topic string) bool {
		hash := meta.NameHash(topic)
		return !slices.ContainsFunc(offsets, func(o cluster.Offset) bool { return slices.Contains(o.Meta.Writes, hash) })
	})
}

func (l *lookout) ask(ctx context.Context, group string, withStopped bool) error {
	offsets, err := l.c.FetchCommitted(ctx, group, false)
	if err != nil {
		return err
	}
	if len(l.written(offsets)) == 0 {
		l.rest(group, offsets)
		return nil
	}
	described, err := l.c.Admin.DescribeGroups(ctx, group)
	if err = cluster.GroupError("describe", group, cmp.Or(err, described[group].Err)); err != nil {
		return err
	}
	members := described[group].Members
	if inputs := described.JoinTopics(); len(inputs) > 0 { // a rebalance hides them
		// The offset of a former input has the outputs of a former build.
		offsets = slices.DeleteFunc(offsets, func(o cluster.Offset) bool { return !slices.Contains(inputs, o.Topic) })
	}
	topics := strings.Join(l.written(offsets), ", ")
	if topics == "" || len(members) == 0 && !withStopped {
		delete(l.found, group)
		return nil
	}
	isRetired, err := l.isRetired(ctx, group)
	isHidden := cluster.IsDenied(err)
	switch {
	case isRetired || isHidden && graph.DualName(group, "") == graph.DualName(l.c.Application, ""):
		delete(l.found, group) // of the versions of a dual run, only one writes
	case err != nil && !isHidden:
		return err
	case len(members) == 0:
		l.found[group] = formerWriter(group, topics)
	default:
		l.found[group] = secondWriter(group, topics, strings.TrimPrefix(members[0].ClientHost, "/"), isHidden)
	}
	return nil
}

// rest spares a group that writes none of the outputs. Tasks commit one by one, so it is asked
// twice. One that has not named its outputs yet, as after a restore, is asked until it does.
func (l *lookout) rest(group string, offsets cluster.GroupOffsets) {
	delete(l.found, group)
	isKolk := slices.ContainsFunc(offsets, func(o cluster.Offset) bool { return o.Known && !o.Meta.Foreign })
	hasNamed := slices.ContainsFunc(offsets, func(o cluster.Offset) bool { return len(o.Meta.Writes) > 0 })
	if _, wasAsked := l.rests[group]; len(offsets) == 0 || isKolk && !hasNamed {
		delete(l.rests, group)
	} else if l.rests[group] = (time.Time{}); wasAsked {
		l.rests[group] = time.Now().Add(restFor)
	}
}

// isRetired reads the role of another application. A retired one commits nothing, so its offsets
// still name the outputs.
func (l *lookout) isRetired(ctx context.Context, app string) (bool, error) {
	cfg := l.c.Config
	cfg.Application, cfg.IsReadOnly = app, true
	c, err := cluster.New(cfg)
	if err != nil {
		return false, err
	}
	defer c.Close()
	role, err := pause.RoleIn(ctx, c)
	return err == nil && role.Generation > 0 && !role.IsLive, err
}

const ifMeant = "if several writers are meant, name the topics in Config.SharedOutputs"

func secondWriter(app, topics, host string, mayBeRetired bool) notice.Notice {
	n := notice.Notice{Kind: notice.SecondWriter, Subject: "second writer " + app,
		Problem: fmt.Sprintf("application %s runs on %s, and writes %s too; results may come twice, and the value of "+
			"either may come last", app, host, topics),
		Remedy: "if one of the two names is mistyped or outdated, stop its instances; " + ifMeant}
	if mayBeRetired {
		n.Problem += "; it may also be retired, which these credentials may not read in " + control.Topic(app)
	}
	return n
}

func formerWriter(app, topics string) notice.Notice {
	return notice.Notice{Kind: notice.FormerWriter, Subject: "former writer " + app,
		Problem: fmt.Sprintf("this is a first start, and application %s has written %s before; it does not run now, "+
			"but its results may be sent again", app, topics),
		Remedy: "check the name of the application; nothing is to do if the new name is meant; " + ifMeant}
}
