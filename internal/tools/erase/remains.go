package erase

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/correction"
	"github.com/kolkstreams/kolk/internal/state"
)

// remains lists the places that may still have the data, except for the stores that were skipped
// or have refused.
func (p *pass) remains(ctx context.Context) (all []correction.Remainder, err error) {
	add := func(what string, names []string, until string) {
		if len(names) > 0 {
			all = append(all, correction.Remainder{Place: what + ": " + strings.Join(names, ", "), Until: until})
		}
	}
	var searched, versioned, unchecked, expired, followers []string
	for _, s := range p.stores {
		isSkipped := s.Skipped != "" && s.table == nil
		if isSkipped || s.Refused != "" {
			continue
		}
		searched = append(searched, s.Name)
		if s.decl.Layout.Form == state.ByVersion {
			versioned = append(versioned, s.Name)
			continue
		}
		hasWindows := s.decl.Layout.Form.Tail() > 0
		if !hasWindows && s.isDone { // its tasks see all rows
			continue
		}
		topic := graph.LogTopic(p.Cluster.Application, s.decl)
		if p.writes {
			s.Left, err = p.countLeft(ctx, s, topic)
		}
		switch {
		case !p.writes || cluster.IsDenied(err):
			unchecked = append(unchecked, topic)
		case err != nil:
			return nil, err
		case s.Left > 0 && hasWindows:
			expired = append(expired, fmt.Sprintf("%d in %s", s.Left, topic))
		case s.Left > 0:
			followers = append(followers, fmt.Sprintf("%d in %s", s.Left, s.Name))
		}
	}
	add("windows that had expired, or are newer than the erase", expired, "the topic's retention ends")
	add("rows that follow a table upstream", followers, "the key is deleted there")
	add("expired windows and derived rows, in changelogs that were not read", unchecked, "they are deleted")
	add("the key without values, in versioned stores", versioned, "the store is reset")
	add("values and members of other keys in", searched, "those change or expire")
	return slices.Concat(all, correction.OutsideStores(p.Cluster)), nil
}

// countLeft counts the rows of the key that compaction would leave in a changelog. A window expires
// without a tombstone, and its task cannot find it afterwards.
func (p *pass) countLeft(ctx context.Context, s *Store, topic string) (n int, err error) {
	defer p.Progress.End()
	return countRows(ctx, p.Cluster, topic, cluster.Written, s.isOfKey, func(read int64) { p.Progress.Set(read, 0) })
}

func (s *Store) isOfKey(name []byte) bool {
	if owner, err := s.decl.Owner(name); err == nil && s.key != nil && bytes.Equal(owner, s.key) {
		return true
	}
	name, err := state.Cut(name, 0, s.decl.Layout.Form.Tail())
	return err == nil && s.table != nil && s.decl.Layout.Erasure.IsMember(name, s.table.key)
}
