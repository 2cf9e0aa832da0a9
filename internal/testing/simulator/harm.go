//go:build scenarios

package simulator

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/testing/catalog"
)

// The rule for every command on aged topics: no row or result that was right becomes wrong, unless a
// flag has accepted just that. All were right before the command, so each change needs an excuse.

// shelf is a topic with the rows or the results of a node.
type shelf struct {
	catalog.Lineage
	store *state.Decl // nil for an output
}

// item is a row or a result.
type item struct {
	row
	time int64 // only of an event
}

// snapshot has the last value of each item.
type snapshot map[item]string

// change is an item with another value. An empty value is none.
type change struct {
	item
	shelf
	before, after string
}

func (c change) String() string {
	return fmt.Sprintf("%s/%d has had %x for the key %q, and has %x", c.topic, c.partition, c.before, c.key, c.after)
}

// isOf reports whether the change is in a store, and of a key.
func (c change) isOf(key string) bool {
	if c.store == nil {
		return false
	}
	owner, _ := c.store.Owner([]byte(c.key))
	return string(owner) == key
}

// findShelves returns the outputs of the case and the changelogs of its tables, by topic.
func (s *run) findShelves(g *graph.Graph) map[string]shelf {
	all := make(map[string]shelf)
	for _, l := range s.Case.Lineages() {
		if l.Output != "" {
			all[l.Output] = shelf{Lineage: l}
		}
		for _, d := range g.Stores() {
			if d.Name == l.Node && l.IsTable && d.Source == "" && !d.Layout.IsInternal {
				all[graph.LogTopic(s.application(), d)] = shelf{l, d}
			}
		}
	}
	return all
}

func (a *aging) snapshot() snapshot {
	records, err := a.readAll(slices.Collect(maps.Keys(a.shelves)))
	a.check(err)
	all := make(snapshot)
	for _, r := range records {
		at := item{row: row{r.Topic, r.Partition, string(r.Key)}}
		value := string(r.Value)
		if a.shelves[r.Topic].IsEvents { // a second copy is a change too
			at.time = r.Timestamp.UnixMilli()
			value = all[at] + value + ";"
		}
		all[at] = value
	}
	return all
}

// newChanges returns what has changed since the last call.
func (a *aging) newChanges() (all []change) {
	before := a.last
	a.last = a.snapshot()
	either := maps.Clone(a.last)
	maps.Copy(either, before)
	for at := range either {
		c := change{at, a.shelves[at.topic], before[at], a.last[at]}
		if c.before != c.after && !a.isExpiry(c) {
			all = append(all, c)
		}
	}
	slices.SortFunc(all, func(x, y change) int { return strings.Compare(x.String(), y.String()) })
	return all
}

// isExpiry reports whether a changelog has lost a window that may have left its store before.
func (a *aging) isExpiry(c change) bool {
	if c.store == nil || c.after != "" || c.store.Layout.Form.Tail() == 0 {
		return false
	}
	_, start, end, err := c.store.Split([]byte(c.key))
	return err == nil && c.store.Layout.Form.ExpiresBy(start, end)+c.store.Retention <= a.Case.Newest()
}

// forbid fails the history if a call has made a change that has no excuse.
func (a *aging) forbid(c *call, changes []change, isExcused func(change) bool) {
	harm := slices.DeleteFunc(slices.Clone(changes), isExcused)
	if len(harm) > 0 {
		a.check(fmt.Errorf("%s has made rows or results wrong, %d in all: %v\n%s", c.verb, len(harm), harm[0], c.text))
	}
}

func noExcuse(change) bool { return false }

var acceptedLine = regexp.MustCompile(`(?m)^Accepted: (.*)$`)

// reasons are those that a backfill has accepted.
type reasons []string

func reasonsOf(c *call) (all reasons) {
	for _, match := range acceptedLine.FindAllStringSubmatch(c.text, -1) {
		all = append(all, match[1])
	}
	return all
}

// names reports whether a reason names one of the topics upstream that have lost records.
func (all reasons) names(upstream, lost []string) bool {
	return slices.ContainsFunc(upstream, func(topic string) bool {
		return slices.Contains(lost, topic) && strings.Contains(strings.Join(all, "\n"), topic)
	})
}

// covers reports whether the results of a node may be wrong. Totals may be short. Windows may be
// wrong only after compaction, which leaves no sign of the times that it has hit.
func (all reasons) covers(l catalog.Lineage, lost losses) bool {
	return all.names(l.Tables, lost.compacted) || !l.IsWindowed && all.names(l.Streams, lost.cut)
}
