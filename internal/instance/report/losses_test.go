package report

import (
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/processor"
)

func TestLossNoticeSaysShareCauseAndRemedy(t *testing.T) {
	node := &graph.Node{Name: "KSTREAM-AGGREGATE-1", Place: "/home/ann/shop/main.go:31", WrittenStore: "orders"}
	for _, c := range []struct {
		reason            processor.Reason
		goesOn, hasNotice bool
		count             lossCount
		problem, remedy   string // parts; without a problem nothing is said
	}{
		{processor.Late, false, false, lossCount{taken: 10_000, lost: 9_200, behind: 3 * time.Hour},
			"92 % of the last 10000 records came when their time was over, up to 3h0m0s after the newest", "Grace"},
		{processor.Late, false, false, lossCount{taken: 10_000, lost: 9_999}, "99.9 % of", "MaxIdle"},
		{processor.Late, false, false, lossCount{taken: 20, lost: 20, wasNudged: true}, "100 % of", "was nudged"},
		{processor.Late, false, false, lossCount{taken: 10_000, lost: 100}, "", ""},
		{processor.Late, false, false, lossCount{taken: 10_000, lost: 101}, "1.0 % of", "Grace"},
		{processor.Late, false, true, lossCount{taken: 10_000, lost: 51}, "0.5 % of", "Grace"},
		{processor.Late, false, true, lossCount{taken: 10_000, lost: 50}, "", ""},
		{processor.Late, false, false, lossCount{taken: 9, lost: 9}, "", ""},
		{processor.NoRow, false, false, lossCount{taken: 10, lost: 10}, "100 % of the last 10 records found no row",
			"compare the keys"},
		{processor.NoRow, true, false, lossCount{taken: 1000, lost: 900}, "", ""},
		{processor.NoRow, true, false, lossCount{taken: 1000, lost: 1000}, "100 % of", "compare the keys"},
		{processor.Skipped, false, false, lossCount{taken: 1, lost: 20}, "100 % of the last 20 records failed",
			"the log has"},
		{processor.Expired, false, false, lossCount{taken: 20, lost: 20}, "older than what the store keeps", "history"},
		{processor.Ahead, false, false, lossCount{taken: 20, lost: 20}, "in the future", "MaxAhead"},
		{processor.NullKey, false, false, lossCount{taken: 20, lost: 20}, "no key", "SelectKey"},
		{processor.NullValue, false, false, lossCount{taken: 20, lost: 20}, "null value", "Table"},
		{processor.NoTime, false, false, lossCount{taken: 20, lost: 20}, "before 1970", "TimedBy"},
		{processor.RowNewer, false, false, lossCount{taken: 20, lost: 20}, "first row", "left join"},
		{processor.Closed, false, false, lossCount{taken: 20, lost: 20}, "no partner", "Grace"},
		{processor.Overflow, false, false, lossCount{taken: 20, lost: 20}, "partial matches", "MaxPartial"},
		{processor.Duplicate, false, false, lossCount{taken: 20, lost: 20}, "", ""},
		{processor.Unmatched, false, false, lossCount{taken: 20, lost: 20}, "", ""},
		{processor.Stale, false, false, lossCount{taken: 20, lost: 20}, "", ""},
		{processor.Cut, true, false, lossCount{taken: 200, lost: 200}, "", ""},
	} {
		n := lossNotice(lossKey{node, string(c.reason), c.goesOn}, c.count, c.hasNotice)
		if n.Subject != "operator KSTREAM-AGGREGATE-1 (store orders, main.go:31), reason "+string(c.reason) {
			t.Errorf("%s: subject %q", c.reason, n.Subject)
		}
		if (n.Problem == "") != (c.problem == "") || !strings.Contains(n.Problem, c.problem) ||
			!strings.Contains(n.Remedy, c.remedy) {
			t.Errorf("%s %+v: got %+v, want %q and %q", c.reason, c.count, n, c.problem, c.remedy)
		}
	}
}

func TestLossWindowForgetsOldRecords(t *testing.T) {
	at := time.Unix(0, 0)
	w := &lossWindow{start: at}
	for _, c := range []struct {
		after       time.Duration
		taken, lost int64
		want        lossCount
	}{
		{0, 1_000_000, 0, lossCount{taken: 1_000_000}},
		{time.Minute, 1000, 1000, lossCount{taken: 1_001_000, lost: 1000}},
		{time.Minute, 1000, 1000, lossCount{taken: 2000, lost: 2000}},    // the million is forgotten
		{time.Minute, 10, 0, lossCount{taken: 1010, lost: 1000}},         // and now the first loss
		{time.Minute, 10, 0, lossCount{taken: 1020, lost: 1000}},         // too few records to tell a share from
		{59 * time.Minute, 10, 0, lossCount{taken: 30, lost: 0}},         // but not for ever
		{59 * time.Minute, 1000, 500, lossCount{taken: 1030, lost: 500}}, // a new loss shows at once
	} {
		at = at.Add(c.after)
		if got := w.add(lossCount{taken: c.taken, lost: c.lost}, at); got != c.want {
			t.Errorf("%v: got %+v, want %+v", at.UTC(), got, c.want)
		}
	}
}

// The notice stands for all tasks with the operator. It ends with the last of them.
func TestLossNoticeEndsWithTheLastTaskOfTheOperator(t *testing.T) {
	l := NewLosses()
	loss := []drops.Loss{{Node: &graph.Node{Name: "read"}, Reason: string(processor.Skipped), RecordsIn: 100, Lost: 100}}
	if got := l.Add("0_0", loss); len(got) != 1 || got[0].Problem == "" {
		t.Errorf("the first task: %+v", got)
	}
	l.Add("0_1", loss)
	if got := l.Close("0_0"); len(got) != 0 {
		t.Errorf("another task has the operator: %+v", got)
	}
	if got := l.Close("0_1"); len(got) != 1 || got[0].Problem != "" {
		t.Errorf("the last task: %+v", got)
	}
	if len(l.tasks) != 0 || len(l.windows) != 0 {
		t.Errorf("left: %+v", l)
	}
}
