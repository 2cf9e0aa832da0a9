//go:build scenarios

package catalog

import (
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/processor"
)

// The input is drawn before the extras, so partitions that meet in no clock of a case drift apart.
// The windows of an extra make them meet. An idle partition then takes the time of the others, and
// its next records are late, as in an application that has always had these windows.

// oldAt returns the times of the records that are old for the windows of an extra after a node.
func (c *Case) oldAt(n *node, x Extra) []int64 {
	tasks := n.reach[:]
	if x.Kind != FinalCounts { // the others have a repartition topic
		tasks = []sources{union(n.reach)}
	}
	old, _ := c.findOld(func(source *node, p int) (peers sources) {
		for _, reach := range tasks {
			if reach&(1<<(source.first+p)) != 0 {
				peers |= reach
			}
		}
		return peers
	})
	return old
}

// canJudgeOld reports whether the drops of an extra after a node show which records were old. Other
// times hide that, and the nudges of held results would make the case's own records late.
func (n *node) canJudgeOld() bool {
	changesTimes := n.has(hasClock|bounded|shifts) || n.isHot
	return n.keepsTimes && !changesTimes && !n.isBehind && !n.has(holds)
}

// dropsOld reports whether a drop is that of an old record by the windows of an extra. A ranking of
// windows gets the count, which has the latest time of its window.
func (c *Case) dropsOld(x Extra, d Drop) bool {
	if !x.hasWindows() || d.Reason != processor.Late || !strings.HasPrefix(d.Node, x.Name) {
		return false
	}
	return slices.ContainsFunc(c.oldAt(c.nodeBefore(x), x), func(at int64) bool {
		return at == d.Time || x.Kind == RankWindows && at < d.Time && extraStart(at) == extraStart(d.Time)
	})
}

// extraStart returns the start of an extra's window.
func extraStart(at int64) int64 { return at / extraWindow * extraWindow }

// lossyRows returns the rows of an extra that lack an old record, which it has dropped.
func (j *judge) lossyRows(x Extra) map[name]bool {
	rows := map[name]bool{}
	for _, d := range j.Drops {
		if !j.dropsOld(x, d) {
			continue
		}
		for _, r := range j.topics[x.Tapped()] {
			if r.Time == d.Time {
				rows[x.rowOf(string(r.Key), r.Time)] = true
			}
		}
	}
	return rows
}

// rowOf returns the row of an extra with windows to which a record belongs.
func (x Extra) rowOf(key string, at int64) name {
	if x.Kind == RankWindows {
		key = extraGroup
	}
	return name{key, extraStart(at), extraStart(at) + extraWindow}
}
