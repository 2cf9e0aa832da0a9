//go:build scenarios

package backfills

import (
	"regexp"
	"testing"
)

func TestWrongWindowsThatHaveExpiredLeaveTheChangelog(t *testing.T) {
	hours := func(b build) { b.priced().GroupByKey().Windowed(hourly).Reduce("hours", sum) }
	inWorld(t, "hours", hours, func(w *world) {
		w.history()
		code, text := w.command(w.T.Context(), execute+"hours")
		want := regexp.MustCompile(`hours \d+ \d+ 0 \d+ Rows of hours that had expired already, ` +
			`and were removed from its changelog: [1-9]`)
		if code != 0 || !want.MatchString(text) {
			w.T.Errorf("backfill exits with %d, and must not count expired rows as deleted: %s", code, text)
		}
		w.exits(0, "reconcile --store hours")
		untouched := w.keeps("app-hours-changelog")
		w.exits(0, execute+"hours")
		untouched()
	})
}
