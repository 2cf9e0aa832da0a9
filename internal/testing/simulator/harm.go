//go:build scenarios

package simulator

import (
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/testing/catalog"
)

// The rule for every command on aged topics: no row or result that was right becomes wrong, unless
// a flag has accepted just that. All were right before the command, so a change needs an excuse.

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

// owner returns the key of the row or result, without its window.
func (c change) owner() string {
	if c.store == nil {
		return c.key[:len(c.key)-c.KeyTail]
	}
	owner, _ := c.store.Owner([]byte(c.key))
	return string(owner)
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
		if c.before != c.after && !a.isExpiry(c) && !catalog.IsOfTraffic(c.key) {
			all = append(all, c)
		}
	}
	slices.SortFunc(all, func(x, y change) int { return strings.Compare(x.String(), y.String()) })
	return all
}

// followRescale moves the rows of the last snapshot to where a restore into more partitions has
// put them. former has the topics before it. A row of partition p may go only to p plus a multiple
// of the former count.
func (a *aging) followRescale(former kadm.TopicDetails) {
	for at := range a.snapshot() {
		count := int32(len(former[at.topic].Partitions))
		if a.shelves[at.topic].store == nil || count == 0 || at.partition < count {
			continue
		}
		from := at
		from.partition %= count
		a.last[at] = a.last[from]
		delete(a.last, from)
	}
}

// isExpiry reports whether a changelog has lost a window that may have left its store before.
func (a *aging) isExpiry(c change) bool {
	if c.store == nil || c.after != "" || c.store.Layout.Form.Tail() == 0 {
		return false
	}
	_, start, end, err := c.store.Split([]byte(c.key))
	newest := a.Case.Newest()
	if a.traffic != nil {
		newest = time.Now().UnixMilli()
	}
	return err == nil && c.store.Layout.Form.ExpiresBy(start, end)+c.store.Retention <= newest
}

// forbid fails the history if a call has made a change that has no excuse.
func (a *aging) forbid(c *call, changes []change, isExcused func(change) bool) {
	harm := slices.DeleteFunc(slices.Clone(changes), isExcused)
	if len(harm) > 0 {
		a.check(fmt.Errorf("%s has made rows or results wrong, %d in all: %v\n%s", c.verb, len(harm), harm[0], c.text))
	}
}

func noExcuse(change) bool { return false }

// start returns when the window of an item begins, or the time of an event. A total has neither.
func (c change) start() (at int64, ok bool) {
	switch {
	case c.IsEvents:
		return c.time, true
	case !c.IsWindowed:
		return 0, false
	case c.store != nil:
		_, start, _, err := c.store.Split([]byte(c.key))
		return start, err == nil
	}
	return int64(binary.BigEndian.Uint64([]byte(c.key[len(c.key)-8:]))), true
}

var (
	acceptedLine = regexp.MustCompile(`(?m)^Accepted: (.*)$`)
	namedLine    = regexp.MustCompile(`(?m)^Accepted(?: if --execute finds it)?: (.*)$`)
	keptLine     = regexp.MustCompile(`(?m)^Kept: (?:all )?(?:windows of|results in) ([^\s,]+)(?:.* before (\S+Z))?,`)
	atRiskLine   = regexp.MustCompile(`(?m)^Right values may be overwritten with wrong ones in: (.*)\.$`)
	// recomputedLine names the stores to which an erased key returns.
	recomputedLine = regexp.MustCompile(`(?m)is recomputed from all its records in (.*?)(?:, and |\.$)`)
)

// reasonsIn returns the reasons for missing history in some lines of a backfill.
func reasonsIn(c *call, line *regexp.Regexp) (all []string) {
	for _, match := range line.FindAllStringSubmatch(c.text, -1) {
		all = append(all, match[1])
	}
	return all
}

// saysRecomputed reports whether a backfill has said that an erased key returns to a store.
func saysRecomputed(c *call, store string) bool {
	match := recomputedLine.FindStringSubmatch(c.text)
	return match != nil && slices.Contains(strings.Split(match[1], ", "), store)
}

// consent is what a user has agreed to with a backfill. The zero value allows no change.
type consent struct {
	lost     losses
	accepted string           // the reasons, if the flag was given
	hasStart bool             // a savepoint may have what retention has removed
	kept     map[string]int64 // by store or output: the command says that it keeps what is earlier
	atRisk   []string         // the dry run says that right values in these may be overwritten
}

// consentTo returns that of a backfill which has succeeded after a dry run.
func (a *aging) consentTo(plan, c *call) consent {
	accepted := reasonsIn(c, acceptedLine)
	for _, reason := range accepted {
		if !slices.Contains(reasonsIn(plan, namedLine), reason) {
			a.check(fmt.Errorf("backfill has accepted %q, which the dry run has not named:\n%s", reason, plan.text))
		}
	}
	if !slices.Contains(c.args, allowMissing) {
		return consent{lost: a.lost}
	}
	kept := make(map[string]int64)
	for _, match := range keptLine.FindAllStringSubmatch(c.text, -1) {
		kept[match[1]] = math.MaxInt64
		if before, err := time.Parse(time.RFC3339Nano, match[2]); err == nil {
			kept[match[1]] = before.UnixMilli()
		}
	}
	var atRisk []string
	if match := atRiskLine.FindStringSubmatch(plan.text); match != nil {
		atRisk = strings.Split(match[1], ", ")
	}
	return consent{a.lost, strings.Join(accepted, "\n"), slices.Contains(c.args, "--start"), kept, atRisk}
}

// acceptsCompaction reports whether a node may have other results for want of old rows.
func (u consent) acceptsCompaction(l catalog.Lineage) bool {
	return slices.ContainsFunc(l.Tables, func(t string) bool {
		return u.lost.compacted[t] && strings.Contains(u.accepted, t)
	})
}

// acceptsRetention reports whether the totals of a node may be short.
func (u consent) acceptsRetention(l catalog.Lineage) bool {
	return slices.ContainsFunc(l.Streams, func(t string) bool {
		return u.lost.isCut(t) && strings.Contains(u.accepted, t)
	})
}

// covers reports whether the flag excuses a change. Totals may become short. A window
// may change only after compaction or downstream of a processor, and not if retention has cut it,
// or the command says that it is kept. Which windows compaction has touched is not known here, so
// the command's word decides that.
func (u consent) covers(c change) bool {
	start, hasStart := c.start()
	name := c.topic
	if c.store != nil {
		name = c.store.Name
	}
	if hasStart && start < u.kept[name] {
		return false
	}
	if !c.IsWindowed {
		return u.acceptsCompaction(c.Lineage) || u.acceptsRetention(c.Lineage)
	}
	isCut := slices.ContainsFunc(c.Streams, func(t string) bool { return start <= u.lost.cut[t] })
	// A processor may carry a removed record into any later window, and the dry run must warn of that.
	if c.FollowsProcessor && !isCut && u.acceptsRetention(c.Lineage) && slices.Contains(u.atRisk, name) {
		return true
	}
	return u.acceptsCompaction(c.Lineage) && (!isCut || u.hasStart)
}
