package reconcile

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/tools/diff"
)

// The number in a dispute is often that of a window which has long left its store. explain then
// compares the records that the output topics have for its key and time.

// expiredWindow is a recomputed window that the store no longer has.
type expiredWindow struct {
	start, end time.Time
	last       time.Time // of its newest record; a result without a window in its key has this time
	isSent     bool      // by either side
}

// markSent finds the windows of an output's row among some, which are sorted.
func markSent(all []expiredWindow, r diff.Row) (isFound bool) {
	i, _ := slices.BinarySearchFunc(all, r.Start, func(w expiredWindow, at time.Time) int { return w.end.Compare(at) })
	for ; i < len(all) && !all[i].start.After(r.Start); i++ {
		w := &all[i]
		isOwn := r.Start.Equal(w.start)
		if r.End.IsZero() {
			isOwn = r.Start.Before(w.end) || r.Start.Equal(w.last)
		}
		if isOwn {
			w.isSent, isFound = true, true
		}
	}
	return isFound
}

// outputs returns the topics that get the store's results, with their times and no other records.
func (x *explainer) outputs() []*target {
	isWriter := func(n *graph.Node) bool { return slices.Contains(x.Writers[x.Store], n) }
	blurs := func(n *graph.Node) bool {
		addsState := keepsState(n) && !isFinal(n) && isComputed(n)
		return !isWriter(n) && (addsState || n.SetsTime || len(x.Before[n]) != 1)
	}
	return slices.DeleteFunc(x.allTargets(), func(t *target) bool {
		return t.store != nil || t.unfit != "" || !t.hasTimes() ||
			slices.ContainsFunc(x.Upstream(isWriter, sinksOf(x.graph, t.log)...), blurs)
	})
}

// compareSent compares the results of the key's expired windows, in another recomputation.
func (x *explainer) compareSent(v *view, gone []expiredWindow) error {
	// Without any row, the recomputation may lack a window that the application has sent.
	isAllInStore := len(gone) == 0 && len(x.rows) > 0
	if !x.target.hasWindows() || isAllInStore {
		return nil
	}
	slices.SortFunc(gone, func(a, b expiredWindow) int { return a.start.Compare(b.start) })
	tallies, err := x.tallyOutputs(func(r diff.Row) bool {
		if text.Plain(r.Key) != x.plain {
			return false
		}
		if markSent(gone, r) {
			return true
		}
		r.End = cmp.Or(r.End, r.Start)
		return x.inPeriod(r.Start.UnixMilli()) && v.hasExpired(x.target, r)
	})
	if errors.Is(err, ErrCannotTell) || cluster.IsDenied(err) { // show the steps even without a comparison
		x.skip("the output topics: " + err.Error())
	} else if err != nil {
		return err
	}
	for _, t := range slices.DeleteFunc(tallies, (*tally).isEmpty) {
		report := t.report()
		x.Sent, x.Doubts = append(x.Sent, report), append(x.Doubts, report.Doubts...)
	}
	x.Expired = len(gone)
	x.Unsent = len(slices.DeleteFunc(gone, func(w expiredWindow) bool { return w.isSent && len(x.Sent) > 0 }))
	if x.Unsent > 0 {
		x.skip(fmt.Sprintf("%d expired windows, whose results were found in no output topic under this key", x.Unsent))
	}
	return nil
}

// subJob returns a job that can have targets of its own.
func (x *explainer) subJob() *job {
	j := *x.job
	j.facts = new(*x.facts)
	return &j
}

func (x *explainer) tallyOutputs(selects func(diff.Row) bool) ([]*tally, error) {
	j := x.subJob()
	j.Since, j.Until = time.Time{}, time.Time{} // the time of a result may be after the period
	for _, t := range x.outputs() {
		t.selects = selects
		j.add(t)
	}
	if len(j.targets) == 0 {
		return nil, nil
	}
	c, err := j.compare()
	if err != nil {
		return nil, err
	}
	defer c.rows.Discard()
	return c.followed()
}
