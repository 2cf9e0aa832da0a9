package reconcile

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/tools/diff"
	"github.com/kolkstreams/kolk/processor"
)

// A recomputation may drop a record that the application has counted: because of its order, or
// because a table has lost rows since. explain does not list such drops.

// dropSite names the drops of a node in one task, for one reason.
type dropSite struct {
	taskLoss
	node *graph.Node
}

// forWantOfRows are the reasons for a drop that an absent row can cause. After a left join, a
// function may fail without the row.
var forWantOfRows = []processor.Reason{processor.NoRow, processor.RowNewer, processor.Expired, processor.Skipped}

// unlistDrops removes the drops that may not have happened.
func (x *explainer) unlistDrops(v *view) {
	excess := v.excessLosses(x.target.upstream)
	for site, times := range x.drops {
		// If the application has dropped some records like that, but fewer, only an equal value shows
		// that this key's were among them.
		total, isMore := excess[site.taskLoss]
		isRefuted := isMore && (total == 0 || !x.IsConfirmed())
		if len(times) > 0 && !isRefuted {
			x.MayHaveDrops = true
		}
		if x.unlist(site, x.mayHaveHadRow(v, site)) > 0 {
			x.LacksRows = true
		}
		if isRefuted {
			x.unlist(site, func(int64) bool { return true })
		}
	}
}

// unlist removes the drops of a site at some event times, and returns their number.
func (x *explainer) unlist(site dropSite, isDoubtful func(at int64) bool) int64 {
	rest := slices.DeleteFunc(x.drops[site], isDoubtful)
	n := int64(len(x.drops[site]) - len(rest))
	x.drops[site], x.Drops, x.Unlisted = rest, x.Drops-n, x.Unlisted+n
	x.Steps = slices.DeleteFunc(x.Steps, func(s Step) bool { return s.site == site && isDoubtful(s.Time.UnixMilli()) })
	return n
}

// mayHaveHadRow returns the test for the drops of a site that only a table's missing history may
// cause. An equal value is no proof of a drop: a later record may have replaced the result.
func (x *explainer) mayHaveHadRow(v *view, site dropSite) func(at int64) bool {
	before, hasLostRecords := v.lostRows(site.node)
	// Missing rows only add drops, so with equal totals they have added none.
	isProven := !hasLostRecords && v.hasEqualTotals(site.taskLoss)
	if isProven || !slices.Contains(forWantOfRows, processor.Reason(site.reason)) {
		return func(int64) bool { return false }
	}
	hasNoRow := x.IsConfirmed() && len(x.rows) == 0 // on either side
	return func(at int64) bool {
		wouldHaveRow := !v.hasExpired(x.target, diff.Row{Start: text.Time(at), End: text.Time(at)})
		return at < before && !(hasNoRow && wouldHaveRow)
	}
}

// hasEqualTotals reports whether a task has lost as many records in the application as here.
func (v *view) hasEqualTotals(loss taskLoss) bool {
	committed := v.byTask(v.after)[loss.task]
	i := slices.IndexFunc(v.lost, func(t taskLosses) bool { return t.id == loss.task })
	if i < 0 || !hasTotals(committed) {
		return false
	}
	l := drops.Loss{Reason: loss.reason}
	return totalOf(l, 0, committed...) == totalOf(l, 0, meta.Meta{Remarks: v.lost[i].totals})
}
