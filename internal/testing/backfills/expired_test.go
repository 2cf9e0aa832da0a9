//go:build scenarios

package backfills

import "testing"

func TestWrongWindowsThatHaveExpiredLeaveTheChangelog(t *testing.T) {
	hours := func(b build) { b.priced().GroupByKey().Windowed(hourly).Reduce("hours", sum) }
	inWorld(t, "hours", hours, func(w *world) {
		w.history()
		w.exits(0, execute+"hours")
		w.exits(0, "reconcile --store hours")
		untouched := w.keeps("app-hours-changelog")
		w.exits(0, execute+"hours")
		untouched()
	})
}
