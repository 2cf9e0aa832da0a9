package dlq

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
)

// warnOfHeir doubts a letter of a user's topic. The heir has read the input again from its
// savepoint on, and no role says where that was.
func (f *forecast) warnOfHeir(r *route) {
	heir, err := f.heir()
	if f.warnOfUnknownMove(r, err); heir.Name != "" {
		r.warn(true, "may count twice in %s, which has read the record itself unless it has failed before the savepoint",
			heir.Name)
	}
}

func (f *forecast) warnOfUnknownMove(r *route, err error) {
	if err != nil {
		r.warn(!cluster.IsDenied(err), "it is not known whether %s has moved to another name: %v", f.c.Application, err)
	}
}

// whyMoved says why the application does not run under its name again; empty if nothing shows that.
func (f *forecast) whyMoved() (string, error) {
	heir, err := f.heir()
	if heir.Name != "" {
		return fmt.Sprintf("%s was cut over to %s", f.c.Application, heir.Name), nil
	}
	for _, s := range f.c.Resolved().Subs {
		for _, d := range s.Stores {
			if log, ok := f.changelogOf(d); ok && d.Source == "" && int32(len(log.Partitions)) < f.c.Topics.Tasks(s) {
				return fmt.Sprintf("the inputs have more partitions than the state of %s", f.c.Application), nil
			}
		}
	}
	_, listErr := f.changelogs()
	return "", cmp.Or(err, listErr)
}

// movedFor is whyMoved for a route that a move would make useless.
func (f *forecast) movedFor(r *route) string {
	why, err := f.moved()
	f.warnOfUnknownMove(r, err)
	return why
}

// meantFor returns the node that a value of current.ReentryHeader names, unless the header is that
// of another application, or from before a reset.
func (f *forecast) meantFor(r *route, in input, header string) string {
	_, node, ok := strings.Cut(header, " ")
	if !ok {
		return ""
	}
	for _, d := range in.sub.Stores {
		if !d.Layout.IsByID {
			continue
		}
		if log, ok := f.changelogOf(d); !ok {
			r.warn(true, "may have been meant for %q alone: the brokers give no id for the changelog of %q",
				f.c.Graph.Aliases().Label(node), d.Name)
		} else if current.ReentryValue(log.ID, node) == header {
			return node
		}
	}
	return ""
}

// numbered matches the names that change when a node is declared before theirs.
var numbered = regexp.MustCompile(`-\d{10}\b`)

func listChangelogs(ctx context.Context, c *admin.Client) (kadm.TopicDetails, error) {
	var names []string
	for _, d := range c.Graph.Stores() {
		names = append(names, graph.LogTopic(c.Application, d))
	}
	return c.Admin.ListTopics(ctx, names...)
}

// changelogOf returns the topic of a store as the brokers have it.
func (f *forecast) changelogOf(d *state.Decl) (_ kadm.TopicDetail, ok bool) {
	all, _ := f.changelogs()
	t, ok := all[graph.LogTopic(f.c.Application, d)]
	return t, ok && t.Err == nil
}

// reenter lets a route that a deduplication cuts off enter at the node that has failed. It returns
// the nodes on the way there; nil if that is not possible.
func (f *forecast) reenter(r *route, in input, failed *graph.Node) (way []*graph.Node) {
	reached := f.near.Downstream(nil, in.node)
	isApart := func(n *graph.Node) bool { return !slices.Contains(reached, n) }
	var seen *state.Decl
	needsEntry := false // a node below must know that the record is a replay
	for n := failed; n != in.node; {
		parents := slices.DeleteFunc(slices.Clone(n.Parents), isApart)
		if len(parents) != 1 {
			r.warn(false, "cannot enter at %q: the record comes to %q in several ways", failed.Label(), n.Label())
			return nil
		}
		n = parents[0]
		if d := f.near.StoreOf(n); d.Layout.IsByID {
			seen, needsEntry = d, true
		}
		needsEntry = needsEntry || len(f.near.After[n]) > 1
		if n.ReplacesRows || n.Holds != graph.HoldsNothing && (n.Holds != graph.UntilAnswer || needsEntry) {
			r.warn(false, "cannot enter at %q: %q keeps the record before", failed.Label(), n.Label())
			return nil
		}
		way = append(way, n)
	}
	r.scope = failed.Name
	log, ok := f.changelogOf(seen)
	why := f.movedFor(r) // its instances must not be started beside those of the new name
	if why == "" && (!ok || log.ID == kadm.TopicID{}) {
		why = fmt.Sprintf("the brokers give no id for the changelog of %q", seen.Name)
	}
	if why != "" {
		r.warn(false, "cannot enter at %q: %s", failed.Label(), why)
		r.isHeld = true
		return nil
	}
	r.reentry = current.ReentryValue(log.ID, failed.Name)
	r.warn(false, "enters at %q", failed.Label())
	isFork := func(n *graph.Node) bool { return len(f.near.After[n]) > 1 }
	if numbered.MatchString(failed.Name) && slices.ContainsFunc(reached, isFork) {
		r.warn(true, "may enter another branch: the name is generated, so check that the record has failed at %s",
			failed.Place)
	}
	return way
}

// place sets the partition of a letter whose topic has grown, and reports whether the letter may
// miss the state of its key. byKey is Options.ByKey.
func (f *forecast) place(l *Letter, isBeforeReset, byKey bool) (isRisky bool) {
	in := f.inputs[l.topic]
	if in.sub == nil || !in.sub.Stateful() || l.record.Key == nil || in.partitions == 1 {
		return false
	}
	topic, _ := f.catalog.Topic(l.topic)
	to, err := topic.Partition(l.record.Key, l.record.Value, in.partitions)
	wasAt := func(n int32) bool {
		p, err := topic.Partition(l.record.Key, l.record.Value, n)
		return err == nil && p == l.partition
	}
	// A changelog has the partitions that the task's inputs had, unless a reset has replaced it.
	was := int32(0)
	for _, d := range in.sub.Stores {
		if log, ok := f.changelogOf(d); ok && d.Source == "" && !isBeforeReset {
			was = int32(len(log.Partitions))
		}
	}
	switch hasGrown := was > 0 && was < in.partitions; {
	case was >= in.partitions:
	case err == nil && (byKey || hasGrown && wasAt(was)):
		if l.to = to; to != l.partition {
			l.warn("goes to another partition, because %s has grown", l.topic)
		}
	case hasGrown:
		l.warn("may miss the state of its key: %s has grown, and the declared partitioner did not place the record", l.topic)
		return true
	case err == nil && to != l.partition:
		for n := l.partition + 1; n < in.partitions; n++ {
			if wasAt(n) {
				l.warn("may miss the state of its key if %s has grown; then give --by-key", l.topic)
				l.needsByKey = true
				return true
			}
		}
	}
	return false
}
