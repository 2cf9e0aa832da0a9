package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/notice"
)

// A name does not tell whose topic it is: shop-eu-totals-changelog may belong to the store
// eu-totals of shop, to the store totals of shop-eu, or to a user. But the metadata of a group's
// offsets lists its stores and repartition topics, also those of former versions.

// The kinds of internal topics.
const (
	Changelog   = "changelog"
	Repartition = "repartition"
	Anchor      = "anchor"
	Control     = "pause and corrections"
	Trial       = "output of a dual run"
	Replayed    = "replayed dead letters"
	Dropped     = "dropped records"
)

// fixedTopics has the kinds of the topics whose names follow from that of the application alone.
var fixedTopics = map[string]string{
	graph.ShapesTopic(""):  "JSON types",
	FailuresTopic(""):      "failures",
	"-control-topic":       Control,
	ReplayedTopic(""):      Replayed,
	graph.DroppedTopic(""): Dropped,
}

// ReplayedTopic returns the topic that says which dead letters were replayed.
func ReplayedTopic(app string) string { return app + cluster.LedgerSuffix }

var (
	repartitionName = regexp.MustCompile(`-(repartition|subscription-(registration|response)-topic)$`)
	anchorName      = regexp.MustCompile(`-[0-9]+-anchor$`)
)

// Topic is an existing topic with the name of an internal one.
type Topic struct {
	Name       string `json:"name"`
	Kind       string `json:"kind"`
	Partitions int32  `json:"partitions"`
	IsFormer   bool   `json:"former,omitzero"` // the topology does not have it
	Other      string `json:"other,omitempty"` // another application that has it, or may have it

	ID [16]byte `json:"-"`
}

// OutlivesReset reports whether the topic is about pauses, replays or drops, and has no state.
func (t Topic) OutlivesReset() bool {
	return t.Kind == Control || t.Kind == Replayed || t.Kind == Dropped
}

// Collision returns the notice for a topic of Inventory.Shared.
func (t Topic) Collision() notice.Notice {
	return notice.Notice{Kind: notice.SharedName, Subject: "topic " + t.Name,
		Problem: "application " + t.Other + " may use the same name, and their state would mix",
		Remedy:  "give the store or operator another name in one of the two"}
}

// PartName returns the name under which the offsets of an application list the topic.
func (t Topic) PartName(app string) uint32 {
	if t.Kind == Changelog {
		return meta.NameHash(strings.TrimSuffix(strings.TrimPrefix(t.Name, app+"-"), "-changelog"))
	}
	return meta.NameHash(strings.TrimPrefix(t.Name, app))
}

// LacksTopicIDs reports whether the brokers give their topics no ids.
func (c *Client) LacksTopicIDs(ctx context.Context) (bool, error) {
	var found []cluster.Found
	err := c.Retry(ctx, "topics", func() (err error) {
		found, err = c.Find(ctx, nil)
		return err
	})
	return slices.ContainsFunc(found, func(f cluster.Found) bool { return f.ID == [16]byte{} }), err
}

// Inventory is what an application has in the cluster. The lists are sorted.
type Inventory struct {
	Topics []Topic  // its own
	Shared []Topic  // of this application and of another one, whose names collide
	Unsure []Topic  // perhaps its own: the offsets that would tell are missing
	Groups []string // that exist
}

// Inventory finds the internal topics and the groups of the application.
func (c *Client) Inventory(ctx context.Context) (inv Inventory, err error) {
	var found []cluster.Found
	var groups kadm.ListedGroups
	err = c.Retry(ctx, "topics and groups", func() (err error) {
		if found, err = c.Find(ctx, nil); err == nil {
			groups, err = c.Admin.ListGroups(ctx)
		}
		return err
	})
	if err != nil {
		return inv, fmt.Errorf("list topics and groups: %w", err)
	}
	if _, ok := groups[c.Application]; ok {
		inv.Groups = []string{c.Application}
	}
	offsets := make(map[string][]cluster.Offset)
	for _, g := range names(groups.Groups(), []string{c.Application}) {
		if strings.HasPrefix(g+"-", c.Application+"-") || strings.HasPrefix(c.Application, g+"-") {
			offsets[g], err = c.CommittedBy(ctx, g, false, c.Retries("committed offsets"))
			if err != nil && (g == c.Application || !errors.Is(err, kerr.GroupAuthorizationFailed)) {
				return inv, err
			}
		}
	}
	slices.SortFunc(found, func(a, b cluster.Found) int { return cmp.Compare(a.Name, b.Name) })
	declared, users := InternalTopics(c.Graph, c.Application), names(names(c.Graph.UserTopics()), c.DeadLetters)
	for _, f := range found {
		t := Topic{Name: f.Name, Kind: kindOf(c.Application, f.Name), Partitions: f.Partitions, ID: f.ID}
		if t.Kind == "" || slices.Contains(users, t.Name) {
			continue
		}
		own, other := claimOf(c.Application, offsets[c.Application], t), no
		for g, committed := range offsets {
			if n := claimOf(g, committed, t); g != c.Application && n > other {
				t.Other, other = g, n
			}
		}
		isDeclared := slices.Contains(declared, t.Name)
		t.IsFormer = c.HasTopology() && !isDeclared && t.Kind != Trial &&
			fixedTopics[t.Name[len(c.Application):]] == ""
		switch {
		case own == yes && other < yes, isDeclared && other == no:
			t.Other = ""
			inv.Topics = append(inv.Topics, t)
		case own == yes || isDeclared:
			inv.Shared = append(inv.Shared, t)
		case own == maybe && other < yes:
			inv.Unsure = append(inv.Unsure, t)
		}
	}
	return inv, nil
}

// InternalTopics returns the topics that a start creates.
func InternalTopics(g *graph.Graph, app string) (all []string) {
	for _, s := range g.Subs {
		for _, in := range s.Inputs {
			if in.IsInternal() {
				all = append(all, in.Full(app))
			}
		}
		for _, d := range s.Stores {
			if d.Source == "" {
				all = append(all, graph.Changelog(app, d))
			}
		}
	}
	if len(g.Subs) > 0 {
		all = append(all, graph.DroppedTopic(app))
	}
	if g.HasShapes() {
		all = append(all, graph.ShapesTopic(app))
	}
	return names(all)
}

// kindOf returns the kind that a topic has by its name; empty if it cannot be the application's.
func kindOf(app, topic string) string {
	switch rest, ok := strings.CutPrefix(topic, app+"-"); {
	case !ok:
		return ""
	case strings.HasSuffix(rest, "-changelog"):
		return Changelog
	case repartitionName.MatchString(rest):
		return Repartition
	case anchorName.MatchString(rest):
		return Anchor
	case graph.IsDual(app) && graph.RealTopic(app, topic) != topic:
		return Trial
	}
	return fixedTopics[topic[len(app):]]
}

type claim int

const (
	no claim = iota
	maybe
	yes
)

// claimOf says whether a topic is an internal one of an application, by the offsets of its group.
func claimOf(app string, offsets []cluster.Offset, t Topic) (c claim) {
	if i := slices.IndexFunc(offsets, func(o cluster.Offset) bool {
		return cluster.IsDeletionLock(&o.Meta)
	}); i >= 0 {
		offsets = []cluster.Offset{{Committed: offsets[i].Committed}} // the others are partly deleted
	}
	isRead := slices.ContainsFunc(offsets, func(o cluster.Offset) bool { return o.Topic == t.Name })
	switch {
	case kindOf(app, t.Name) == "", t.Kind == Changelog && isRead: // a source can serve as a changelog
		return no
	case fixedTopics[t.Name[len(app):]] != "" || t.Kind == Trial:
		return yes
	case len(offsets) == 0 || isRead:
		c = maybe
	}
	for _, o := range offsets {
		switch p := o.Meta.Part(t.PartName(app)); {
		case p != nil && (p.Log == 0 || p.Log == meta.LogHash(t.ID)), o.Topic == t.Name && o.Meta.IsOfAnchor():
			return yes
		case p != nil || !o.Known || o.Meta.Foreign || o.Meta.Forgot:
			c = maybe
		case slices.ContainsFunc(o.Meta.Parts, func(p meta.Part) bool { return p.Format == 0 && isGone(app, offsets, p) }):
			c = maybe
		}
	}
	return c
}

// isGone reports whether a listed repartition topic has no offsets. They would list its stores.
func isGone(app string, offsets []cluster.Offset, p meta.Part) bool {
	return !slices.ContainsFunc(offsets, func(o cluster.Offset) bool {
		return o.Partition == 0 && Topic{Name: o.Topic}.PartName(app) == p.Name
	})
}

// FailuresTopic has the last failure of each task. No instance depends on it, unlike on the control
// topic, so a failure may create it.
func FailuresTopic(app string) string { return app + "-failures-topic" }
