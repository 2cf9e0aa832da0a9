// Package writers finds the other kolk applications that write an application's outputs.
//
// Each task names its outputs in the metadata of an offset: see meta.Remarks. So nothing is
// registered that could go stale, and an application is forgotten with its offsets. Only groups
// that the credentials may describe are seen. A denial is no problem, because an application needs
// no ACLs beyond its own. What is found gives notices. Only a new application is refused: see
// CheckNewcomer.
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
	restFor    = 10 * time.Minute // at most, between two looks at a group that is no writer
	newFor     = time.Hour        // after a first start
)

// Host is the instance, as Watch uses it.
type Host struct {
	Shared  []string // the outputs that may have other writers
	IsFirst bool     // the application had no state at the start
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
		maps.DeleteFunc(l.found, func(_ string, n notice.Notice) bool { return isFormer(n) && !isNew })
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

// Seen says what a look has covered.
type Seen struct {
	Outputs int      // that no other application should write
	Groups  int      // other than the application's, that the brokers list
	Denied  []string // those whose offsets or members may not be read
}

// Find returns the notices that a start would get. With an error, there may be more.
func Find(ctx context.Context, c *cluster.Cluster, shared []string) (all []notice.Notice, seen Seen, err error) {
	l := newLookout(c, shared)
	if len(l.outputs) == 0 {
		return nil, seen, nil
	}
	own, err := c.Committed(ctx, false)
	if err != nil {
		return nil, seen, err
	}
	hasState, err := c.HasState(ctx, own)
	if err != nil {
		return nil, seen, err
	}
	if err = l.look(ctx, !hasState); len(l.found) == 0 {
		return nil, l.seen, err
	}
	role, roleErr := pause.RoleIn(ctx, c) // last, because a cut-over may have come during the look
	if roleErr == nil && role.Generation > 0 && !role.IsLive {
		return nil, l.seen, nil
	}
	for _, group := range slices.Sorted(maps.Keys(l.found)) {
		all = append(all, l.found[group])
	}
	return all, l.seen, err
}

type lookout struct {
	c       *cluster.Cluster
	outputs []string
	found   map[string]notice.Notice // by group
	rests   map[string]rest
	seen    Seen // by the last look
	// refusal is for the last second writer that cannot be a retired one.
	refusal error
}

// rest is a time in which a group is not asked.
type rest struct {
	until time.Time
	next  time.Duration // the length of the next one
}

func newLookout(c *cluster.Cluster, shared []string) *lookout {
	return &lookout{c: c, outputs: graph.SoleOutputs(shared, c.Graph.Subs...),
		found: make(map[string]notice.Notice), rests: make(map[string]rest)}
}

// look brings found up to date. What a group does not answer stays as it was.
func (l *lookout) look(ctx context.Context, withStopped bool) error {
	ctx, cancel := context.WithTimeout(ctx, lookWithin)
	defer cancel()
	groups, err := l.c.Admin.ListGroups(ctx)
	if err == nil {
		maps.DeleteFunc(l.found, func(g string, _ notice.Notice) bool { return groups[g].Group == "" })
		maps.DeleteFunc(l.rests, func(g string, _ rest) bool { return groups[g].Group == "" })
	} else {
		err = fmt.Errorf("list the groups: %w", err)
	}
	delete(groups, l.c.Application)
	l.seen = Seen{Outputs: len(l.outputs), Groups: len(groups)}
	for _, g := range groups.Sorted() {
		switch {
		case ctx.Err() != nil:
			return cmp.Or(err, fmt.Errorf("not all of the %d groups were asked: %w", len(groups), ctx.Err()))
		case g.ProtocolType != "consumer" && g.ProtocolType != "": // such as Kafka Connect
		case g.State == "Empty" && !withStopped:
			if delete(l.rests, g.Group); !isFormer(l.found[g.Group]) {
				delete(l.found, g.Group)
			}
		case time.Now().Before(l.rests[g.Group].until):
		default:
			offsets, e := l.c.FetchCommitted(ctx, g.Group, false)
			if e == nil {
				e = l.ask(ctx, g.Group, offsets, withStopped)
			}
			if errors.Is(e, kerr.GroupAuthorizationFailed) {
				l.seen.Denied = append(l.seen.Denied, g.Group)
			} else {
				err = cmp.Or(err, e)
			}
			if _, isWriter := l.found[g.Group]; e == nil && (isWriter || slices.ContainsFunc(offsets, isLoading)) {
				delete(l.rests, g.Group)
			} else { // ever longer, because a group that has just begun has not named its outputs yet
				length := l.rests[g.Group].next
				l.rests[g.Group] = rest{time.Now().Add(length), min(max(2*length, lookEvery), restFor)}
			}
		}
	}
	return err
}

// isLoading reports whether a verb has written an offset whose task has not named its outputs yet.
// That takes as long as a restore and the loading of its state.
func isLoading(o cluster.Offset) bool {
	return o.Meta.IsSetByRestore() || o.Meta.Lock() != ""
}

// written returns the outputs that the tasks behind some offsets write.
func (l *lookout) written(offsets cluster.GroupOffsets) []string {
	return slices.DeleteFunc(slices.Clone(l.outputs), func(topic string) bool {
		hash := meta.NameHash(topic)
		return !slices.ContainsFunc(offsets, func(o cluster.Offset) bool { return slices.Contains(o.Meta.Writes, hash) })
	})
}

func (l *lookout) ask(ctx context.Context, group string, offsets cluster.GroupOffsets, withStopped bool) error {
	if len(l.written(offsets)) == 0 {
		delete(l.found, group)
		return nil
	}
	described, err := l.c.Admin.DescribeGroups(ctx, group)
	if err = cluster.GroupError("describe", group, cmp.Or(err, described[group].Err)); err != nil {
		return err
	}
	members := described[group].Members
	if inputs := described.JoinTopics(); len(inputs) > 0 {
		// The offset of a former input has the outputs of a former build.
		offsets = slices.DeleteFunc(offsets, func(o cluster.Offset) bool {
			isMatch := o.Meta.IsOfMatch() // of a pattern, for which members name only the anchor
			return !isMatch && !slices.Contains(inputs, o.Topic)
		})
	} else if len(members) > 0 {
		return fmt.Errorf("group %s %w", group, errRebalances)
	}
	topics := strings.Join(l.written(offsets), ", ")
	if topics == "" || len(members) == 0 && !withStopped {
		delete(l.found, group)
		return nil
	}
	seemsMeant, err := l.seemsMeant(ctx, offsets)
	if err != nil {
		return err
	}
	isRetired, isPaused, err := l.standing(ctx, group)
	isHidden := cluster.IsDenied(err)
	switch {
	case isRetired || isHidden && graph.DualName(group, "") == graph.DualName(l.c.Application, ""):
		delete(l.found, group) // of the versions of a dual run, only one writes
	case err != nil && !isHidden:
		return err
	case seemsMeant:
		l.found[group] = otherWriter(group, topics, len(members) == 0)
	case len(members) == 0:
		l.found[group] = formerWriter(group, topics)
	case isPaused:
		l.found[group] = pausedWriter(group, topics)
	default:
		l.found[group] = secondWriter(group, topics, strings.TrimPrefix(members[0].ClientHost, "/"), isHidden)
		if !isHidden {
			l.refusal = newcomerRefusal(group, topics)
		}
	}
	return nil
}

// seemsMeant reports whether another writer with these offsets is unlikely to be this application
// under a second name: it reads none of the inputs, or both ran before kolk looked for writers.
func (l *lookout) seemsMeant(ctx context.Context, other cluster.GroupOffsets) (bool, error) {
	isInput := func(topic string) bool { return l.c.Graph.Reads(l.c.Application, topic) }
	if !slices.ContainsFunc(other.Topics(), isInput) {
		return true, nil
	}
	if !predatesWrites(other) {
		return false, nil
	}
	own, err := l.c.FetchCommitted(ctx, l.c.Application, false)
	return predatesWrites(own), cmp.Or(err, own.Err())
}

func predatesWrites(offsets cluster.GroupOffsets) bool {
	var all []meta.Committed
	for _, o := range offsets {
		all = append(all, o.Committed)
	}
	return meta.PredatesWrites(all)
}

// standing reads the role and the pauses of another application. One that is retired or paused
// commits nothing, so its offsets still name the outputs.
func (l *lookout) standing(ctx context.Context, app string) (isRetired, isPaused bool, err error) {
	cfg := l.c.Config
	cfg.Application, cfg.IsReadOnly = app, true
	c, err := cluster.New(cfg)
	if err != nil {
		return false, false, err
	}
	defer c.Close()
	client := pause.NewClient(c)
	defer client.Close()
	all, err := client.List(ctx)
	if err != nil {
		return false, false, err
	}
	isPaused = slices.ContainsFunc(all, func(p pause.Pause) bool { return p.Lease == 0 && p.Stage == pause.Paused })
	role, err := client.Role(ctx)
	return err == nil && role.Generation > 0 && !role.IsLive, isPaused, err
}

const ifMeant = "if several writers are meant, name the topics in Config.SharedOutputs"

func secondWriter(app, topics, host string, mayBeRetired bool) notice.Notice {
	n := notice.Notice{Kind: notice.SecondWriter, Subject: "second writer " + app,
		Problem: fmt.Sprintf("application %s runs on %s, and writes %s too; results may come twice, and the value of "+
			"either may come last", app, host, topics),
		Remedy: "if one of the two names is mistyped or outdated, stop its instances; its results stay in the " +
			"outputs, and `reconcile` of the right name finds them (docs/changing.md); " + ifMeant}
	if mayBeRetired {
		n.Problem += "; it may also be retired, which these credentials may not read in " + control.Topic(app)
	}
	return n
}

func otherWriter(app, topics string, isStopped bool) notice.Notice {
	n := notice.Notice{Kind: notice.SharedOutput, Subject: "other writer " + app,
		Problem: fmt.Sprintf("application %s has %s among its outputs too", app, topics), Remedy: ifMeant}
	if isStopped {
		n.Subject = formerSubject + app
	}
	return n
}

func pausedWriter(app, topics string) notice.Notice {
	return notice.Notice{Kind: notice.FormerWriter, Subject: "paused writer " + app,
		Problem: fmt.Sprintf("application %s is paused, and would write %s too after `resume`", app, topics),
		Remedy:  "stop its instances when it is no longer needed, and stop one of the two before a resume; " + ifMeant}
}

const formerSubject = "former writer "

func isFormer(n notice.Notice) bool { return strings.HasPrefix(n.Subject, formerSubject) }

func formerWriter(app, topics string) notice.Notice {
	return notice.Notice{Kind: notice.FormerWriter, Subject: formerSubject + app,
		Problem: fmt.Sprintf("this is a first start, and application %s has written %s before; it does not run now, "+
			"but its results may be sent again", app, topics),
		Remedy: "check the name of the application; nothing is to do if the new name is meant; " + ifMeant}
}
