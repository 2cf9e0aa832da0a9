// Package patterns finds the topics that streams read by pattern.
//
// Each instance lists the topics, and checks those that match. It reads a topic that fits once the
// leader of the group has named it, so all instances begin with the same rebalance. It gives up a
// deleted topic by itself, because its commits fail until then.
//
// Each pattern has an empty anchor topic, and Graph.Resolve adds the matches as inputs. So tasks,
// builds and standbys do not depend on which topics match, and clocks outlive a deleted topic. In
// return, users declare the number of tasks, and tasks reopen when the matches change.
//
// After a matching topic is deleted, commits can fail for about 2 s, and are repeated. Recognizing
// a recreated topic needs the topic ids of Kafka 3.1. If a tool deletes the offsets of one matching
// topic, it is read again and counts twice, without a notice.
//
// Beyond maxTopics or maxPartitions, topics with committed offsets come first. If the user raises
// the number of tasks, repartition topics downstream keep their count. While instances have
// different patterns, only one version runs tasks.
package patterns

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/notice"
)

const (
	lookEvery = 10 * time.Second
	lookSoon  = 500 * time.Millisecond // the shortest pause between two looks
	// goneAfter is how many looks in a row must miss a topic. One is too few: a broker that has just
	// started may not know all topics yet, and watermarks would pass the topic's records.
	goneAfter = 4
	// bindWithin is how long the serdes of new topics may delay a look.
	bindWithin = 5 * time.Second
	// maxPartitions limits the matches of all patterns. A worker may commit all their offsets at once,
	// and brokers accept a batch of 1 MB by default.
	maxPartitions = 2000
	// maxTopics does so too. The group stores their names twice for each member, in one record.
	maxTopics = 500
)

// Watcher keeps cluster.Cluster.Resolved up to date.
type Watcher struct {
	c       *cluster.Cluster
	own     []string                // topics that the configuration names
	keys    map[*graph.Input]string // by anchor: what identifies its pattern in the group
	wake    chan struct{}
	doubted sync.Map          // names of topics whose serdes are to be bound again
	topics  map[string]*topic // all that match; only looks use it
	unsized int               // looks in a row that could not make room for new matches

	mu     sync.Mutex
	fit    []graph.Match
	names  map[string][]string // see Names
	leader map[string][]string // the leader's Names
}

// topic is a topic that matches.
type topic struct {
	cluster.Found
	anchors []*graph.Input
	missed  int  // by so many looks in a row
	isBound bool // its serdes can read it
	isSized bool // its max.message.bytes has counted for the internal topics
}

// New returns a watcher. The topics in own never match.
func New(c *cluster.Cluster, own ...string) *Watcher {
	inputs, outputs := c.Graph.UserTopics()
	named := slices.Compact(slices.Sorted(slices.Values(slices.Concat(inputs, outputs, own))))
	keys := make(map[*graph.Input]string)
	for _, in := range c.Graph.Anchors() {
		// A build that names one of the topics has other matches for the same pattern.
		except := slices.DeleteFunc(slices.Clone(named), func(s string) bool { return !in.Pattern.Regexp.MatchString(s) })
		keys[in] = fmt.Sprint(in.Pattern.Expr, except)
	}
	return &Watcher{c: c, own: own, keys: keys, wake: make(chan struct{}, 1), topics: make(map[string]*topic)}
}

// Start looks for the first time. It waits for what later looks pass over: without one of the
// topics, event time would move on and make its records late.
func (w *Watcher) Start(ctx context.Context) error {
	if len(w.keys) == 0 {
		return nil
	}
	return w.c.Retry(ctx, "patterns", func() error { return w.look(ctx, true) })
}

// Run looks until the context ends. It calls rejoin if the leader should name the topics again.
func (w *Watcher) Run(ctx context.Context, rejoin func()) {
	for last := ""; len(w.keys) > 0; {
		select {
		case <-ctx.Done():
			return
		case <-w.wake:
		case <-time.After(lookEvery - lookSoon):
		}
		if err := w.look(ctx, false); err != nil {
			w.c.Log.Debug("looking for topics that match a pattern failed; trying again", "error", err)
		}
		w.mu.Lock()
		own, leader := fmt.Sprint(w.names), fmt.Sprint(w.leader)
		w.mu.Unlock()
		if own != leader && own+leader != last { // once: the leader may never see the same
			rejoin()
		}
		last = own + leader
		retry.Sleep(ctx, lookSoon)
	}
}

// Wake makes the next look come soon.
func (w *Watcher) Wake() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// Doubt makes the next look check again whether the serdes can read a topic.
func (w *Watcher) Doubt(topic string) { w.doubted.Store(topic, true) }

// Names returns the topics that match each pattern. Those that do not fit are among them, so that
// they stay in the group's subscription and their offsets do not expire.
func (w *Watcher) Names() map[string][]string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.names
}

// Follow takes the Names of the group's leader. If the leader's build lacks a pattern, the instance
// goes by its own look.
func (w *Watcher) Follow(leader map[string][]string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.leader = leader; !maps.EqualFunc(leader, w.names, slices.Equal) {
		w.Wake()
	}
	w.publish()
}

// publish is called with the lock held.
func (w *Watcher) publish() {
	w.c.Resolve(slices.DeleteFunc(slices.Clone(w.fit), func(m graph.Match) bool {
		names, ok := w.leader[w.keys[m.Anchor]]
		return ok && !slices.Contains(names, m.Topic)
	}))
}

func (w *Watcher) look(ctx context.Context, isFirst bool) error {
	if err := w.list(ctx, isFirst); err != nil {
		return err
	}
	order, err := w.order(ctx)
	if err != nil {
		return err
	}
	whole := ctx
	if !isFirst {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, bindWithin)
		defer cancel()
	}
	var fit []graph.Match
	room := int32(maxPartitions)
	for i, name := range order {
		if i == maxTopics {
			room = 0
		}
		t := w.topics[name]
		problem, remedy, err := w.check(ctx, t, room)
		if isFirst && current.IsOutage(err) {
			return err
		}
		if problem == "" {
			room -= t.Partitions
			fit = append(fit, graph.Match{Anchor: t.anchors[0], Topic: name, ID: t.ID, Partitions: t.Partitions})
		} else {
			problem = fmt.Sprintf("it matches %#q, but is not read: %s", t.anchors[0].Pattern.Expr, problem)
		}
		w.c.Notice(notice.Notice{Kind: notice.Pattern, Subject: "input " + name, Problem: problem, Remedy: remedy})
	}
	if err := w.size(whole, fit); err != nil {
		return err
	}
	slices.SortFunc(fit, func(a, b graph.Match) int { return strings.Compare(a.Topic, b.Topic) })
	names := w.byPattern(order[:min(len(order), maxTopics)])
	w.mu.Lock()
	defer w.mu.Unlock()
	w.fit, w.names = fit, names
	w.publish()
	return nil
}

// sizeTries is how many looks in a row may fail to make room, before the matches are read anyway.
const sizeTries = 4

// size makes room in the internal topics for the records of new matches, before they are read.
func (w *Watcher) size(ctx context.Context, fit []graph.Match) error {
	var names []string
	for _, m := range fit {
		if !w.topics[m.Topic].isSized {
			names = append(names, m.Topic)
		}
	}
	again, err := w.c.FitToMatches(ctx, names)
	if cluster.IsTemporary(err) {
		w.unsized, again = w.unsized+1, names
	} else {
		w.unsized = 0
	}
	if w.unsized > 0 && w.unsized < sizeTries {
		return err
	}
	if err != nil && w.unsized <= sizeTries { // most records are smaller, so warn once and go on
		w.c.Log.Warn("internal topics may refuse the largest records of topics that match a pattern", "error", err)
	}
	for _, name := range names {
		w.topics[name].isSized = !slices.Contains(again, name)
	}
	return nil
}

// list brings topics up to date.
func (w *Watcher) list(ctx context.Context, isFirst bool) error {
	all, err := w.c.Find(ctx, nil)
	var names []string
	for _, f := range all {
		if len(w.c.Graph.Matching(w.c.Application, f.Name)) > 0 && !slices.Contains(w.own, f.Name) {
			names = append(names, f.Name)
		}
	}
	var found []cluster.Found
	if len(names) > 0 {
		found, err = w.c.Find(ctx, names)
	}
	if err != nil {
		return err
	}
	for _, t := range w.topics {
		t.missed++
	}
	for _, f := range found {
		if t := w.topics[f.Name]; t != nil && t.ID == f.ID {
			f.Partitions = max(f.Partitions, t.Partitions) // the broker may not know new ones yet
			t.Found, t.missed = f, 0
		} else if f.HasLeaders || isFirst { // else tasks would wait for the new topic
			w.c.Log.Info("a topic matches a pattern", "topic", f.Name, "partitions", f.Partitions, "recreated", t != nil)
			w.topics[f.Name] = &topic{Found: f, anchors: w.c.Graph.Matching(w.c.Application, f.Name)}
		}
	}
	for name, t := range w.topics {
		if t.missed >= goneAfter {
			w.c.Log.Warn("a topic that matched a pattern was deleted, or may no longer be described", "topic", name)
			w.c.Notice(notice.End("input " + name))
			delete(w.topics, name)
		} else if t.missed > 0 {
			w.Wake()
		}
	}
	return nil
}

// order returns the names of the topics. If there is no room for all, those that the group has read
// before come first.
func (w *Watcher) order(ctx context.Context) ([]string, error) {
	names := slices.Sorted(maps.Keys(w.topics))
	var sum int32
	for _, t := range w.topics {
		sum += t.Partitions
	}
	if sum <= maxPartitions && len(names) <= maxTopics {
		return names, nil
	}
	committed, err := w.c.Committed(ctx, false)
	read := committed.Topics()
	var old, rest []string
	for _, name := range names {
		if slices.Contains(read, name) {
			old = append(old, name)
		} else {
			rest = append(rest, name)
		}
	}
	return append(old, rest...), err
}

// check says why a topic cannot be read. The problem is empty if it can. err is that of the serdes.
func (w *Watcher) check(ctx context.Context, t *topic, room int32) (problem, remedy string, err error) {
	switch problem, remedy = graph.Misfit(t.anchors, t.Partitions); {
	case problem != "":
		return problem, remedy, nil
	case t.IsDenied:
		return "the application may not read it", "grant READ on the topic", nil
	case t.Partitions > room:
		return fmt.Sprintf("patterns read at most %d topics and %d partitions", maxTopics, maxPartitions),
			"delete topics that are no longer needed, or divide the topics among several applications", nil
	}
	if _, isDoubted := w.doubted.LoadAndDelete(t.Name); isDoubted || !t.isBound {
		err = bindSerdes(ctx, t.anchors[0].Pattern, t.Name)
	}
	if t.isBound = err == nil; err != nil {
		return err.Error(), "the topic is read as soon as its serdes accept it; if it is not meant, change the pattern", err
	}
	return "", "", nil
}

// byPattern returns the next result of Names. It sets a notice for patterns that match nothing.
func (w *Watcher) byPattern(topics []string) map[string][]string {
	out := make(map[string][]string)
	for anchor, key := range w.keys {
		var names []string
		for _, name := range topics {
			if slices.Contains(w.topics[name].anchors, anchor) {
				names = append(names, name)
			}
		}
		slices.Sort(names)
		problem := ""
		if out[key] = names; len(names) == 0 {
			problem = fmt.Sprintf("no topic matches %#q", anchor.Pattern.Expr)
		}
		w.c.Notice(notice.Notice{Kind: notice.Pattern, Subject: "pattern " + anchor.Name, Problem: problem,
			Remedy: "create a topic, and grant READ on it; the pattern is a regular " +
				"expression for the whole name, so any text is `.*`, not `*`"})
	}
	return out
}

func bindSerdes(ctx context.Context, p *graph.Pattern, topic string) (err error) {
	defer current.Catch(&err)
	return p.Bind(ctx, topic)
}
