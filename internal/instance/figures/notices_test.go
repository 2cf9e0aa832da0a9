package figures_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/keycheck"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/instance/report/reporttest"
	"github.com/kolkstreams/kolk/internal/notice"
)

// checkKinds compares the series of kolk_notices_by_kind that are not 0.
func checkKinds(t *testing.T, r *report.Status, want ...string) {
	t.Helper()
	all := strings.Split(series(t, r, "kolk_notices_by_kind"), "\n")
	if len(all) != len(notice.Kinds()) {
		t.Errorf("%d series for %d kinds", len(all), len(notice.Kinds()))
	}
	got := slices.DeleteFunc(all, func(s string) bool { return strings.HasSuffix(s, " 0") })
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestEachKindIsCountedAndOnlyWrongResultsOutlastTheirEnd(t *testing.T) {
	for _, kind := range notice.Kinds() {
		synctest.Test(t, func(t *testing.T) {
			r := reporttest.New()
			checkKinds(t, r)
			r.Notice(notice.Notice{Kind: kind, Subject: "a", Problem: "it is wrong"})
			one, old := fmt.Sprintf("%s %s %v 1", kind, kind.Severity(), kind.MeansWrongResults()), "1"
			if kind.Severity() == notice.Info {
				old = "0"
			}
			checkKinds(t, r, one)
			check(t, r, "kolk_notices", old)

			r.Notice(notice.End("a"))
			check(t, r, "kolk_notices", "0")
			if kind.MeansWrongResults() {
				<-time.After(5*time.Minute - time.Second)
				checkKinds(t, r, one)
				<-time.After(time.Second)
			}
			checkKinds(t, r)
		})
	}
}

func TestWrongResultsThatKolkHasSeenAreAtLeastAWarning(t *testing.T) {
	for _, kind := range notice.Kinds() {
		if kind.ShowsWrongResults() && (kind.Severity() == notice.Info || !kind.MeansWrongResults()) {
			t.Errorf("%s would not fire the alert, or leave the exit code of status at 0", kind)
		}
	}
}

func TestNoticeOfALossEndsFiveMinutesAfterItsLastReport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, n := reporttest.New(), notice.Notice{Kind: notice.DataLoss, Subject: "a", Problem: "records are gone"}
		for range 2 {
			r.Notice(n)
			<-time.After(4 * time.Minute)
			check(t, r, "kolk_notices", "1")
		}
		<-time.After(time.Minute)
		check(t, r, "kolk_notices", "0")
		checkKinds(t, r, "data-loss warning true 1")
	})
}

func TestNoticeThatReturnsCountsOnce(t *testing.T) {
	r, n := reporttest.New(), notice.Notice{Kind: notice.Dropped, Subject: "a", Problem: "records are late"}
	r.Notice(n)
	r.Notice(notice.End("a"))
	r.Notice(n)
	checkKinds(t, r, "dropped warning true 1")
	r.Notice(notice.Notice{Kind: notice.Dropped, Subject: "b", Problem: "records are late"})
	checkKinds(t, r, "dropped warning true 2")
}

func TestWrongResultsOutlastANoticeOfAnotherKindWithTheirSubject(t *testing.T) {
	r := reporttest.New()
	r.Notice(notice.Notice{Kind: notice.SinkRows, Subject: "a", Problem: "rows are missing"})
	r.Notice(notice.Notice{Kind: notice.Sink, Subject: "a", Problem: "it waits"})
	checkKinds(t, r, "sink warning false 1", "sink-rows critical true 1")
}

func TestWrongResultsOutlastTheirTask(t *testing.T) {
	r := reporttest.New()
	r.TaskState("0_3", 0, report.TaskRunning)
	r.Task(report.Task{ID: "0_3",
		Notices:         []notice.Notice{{Kind: notice.OutOfOrder, Subject: "a", Problem: "records came late"}},
		PartitionChecks: []keycheck.PartitionCheck{{Topic: "orders", Sampled: 10, Misplaced: 5}}})
	r.TaskState("0_3", 0, report.TaskClosed)
	checkKinds(t, r, "keys warning true 1", "out-of-order warning true 1")
	check(t, r, "kolk_notices", "0")
}
