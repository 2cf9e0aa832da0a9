package figures_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/figures"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/instance/report/reporttest"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/state"
)

// series returns the series of a metric as text, one a line.
func series(t *testing.T, r *report.Status, name string) string {
	t.Helper()
	for _, f := range figures.Metrics("shop", r.Snapshot()).Families {
		if f.Name != name {
			continue
		}
		var out []string
		for _, s := range f.Series {
			if len(s.Values) != len(f.Labels) {
				t.Errorf("%s has the labels %v and the values %v", name, f.Labels, s.Values)
			}
			text := fmt.Sprint(s.Value)
			if d := s.Distribution; d.Count > 0 {
				text = fmt.Sprint(d.Count, " in ", d.Sum, " s ", d.Counts)
			}
			out = append(out, strings.Join(append(s.Values, text), " "))
		}
		return strings.Join(out, "\n")
	}
	t.Fatalf("there is no metric %s", name)
	return ""
}

func check(t *testing.T, r *report.Status, name, want string) {
	t.Helper()
	if got := series(t, r, name); got != want {
		t.Errorf("%s: got\n%s\nwant\n%s", name, got, want)
	}
}

func TestSeriesOfATaskDisappearWhenItMoves(t *testing.T) {
	r := reporttest.New()
	for p := range int32(2) {
		id := fmt.Sprintf("0_%d", p)
		r.TaskState(id, 0, report.TaskRestoring)
		r.TaskState(id, 0, report.TaskRunning)
		r.Task(report.Task{ID: id, Partition: p, Stores: []report.Store{{Name: "totals", Entries: 7, Bytes: 70}}})
	}
	r.TaskState("1_0", 0, report.TaskRestoring)
	check(t, r, "kolk_store_entries", "totals 0 7\ntotals 1 7")
	check(t, r, "kolk_tasks", "restoring 1\nrunning 2")
	r.TaskState("0_1", 0, report.TaskClosed)
	r.Task(report.Task{ID: "0_1", Partition: 1, Stores: []report.Store{{Name: "totals"}}}) // a late report
	check(t, r, "kolk_store_entries", "totals 0 7")
	check(t, r, "kolk_store_bytes", "totals 0 70")
	check(t, r, "kolk_tasks", "restoring 1\nrunning 1")
	r.Set(report.Stopped, "")
	for _, f := range figures.Metrics("shop", r.Snapshot()).Families {
		if f.Name == "kolk_store_entries" && len(f.Series) != 0 {
			t.Errorf("a stopped application has the series %v", f.Series)
		}
	}
}

func TestLagInSecondsIsZeroAtTheEndOfAnInput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, at := reporttest.New(), time.Now()
		r.TaskState("0_0", 0, report.TaskRunning)
		r.Task(report.Task{ID: "0_0", Inputs: []report.Input{
			{Topic: "behind", Lag: 3, Time: at, Records: 5},
			{Topic: "ahead", Lag: 3, Time: at.Add(time.Hour)},
			{Topic: "done", Time: at},
			{Topic: "new", Lag: 9},
		}})
		<-time.After(20 * time.Second)
		check(t, r, "kolk_input_lag_seconds", "ahead 0 0\nbehind 0 20\ndone 0 0\nnew 0 0")
		check(t, r, "kolk_input_lag_records", "ahead 0 3\nbehind 0 3\ndone 0 0\nnew 0 9")
		check(t, r, "kolk_input_records_total", "ahead 0 0\nbehind 0 5\ndone 0 0\nnew 0 0")
	})
}

func TestHotKeysAndLargeEntriesAreNumbersWithoutKeys(t *testing.T) {
	r := reporttest.New()
	r.TaskState("0_3", 0, report.TaskRunning)
	r.Task(report.Task{
		ID: "0_3", Partition: 3,
		Inputs: []report.Input{{Topic: "orders"}, {Topic: "users"}},
		Stores: []report.Store{{Name: "totals"}, {Name: "lists"}},
		HotKeys: []report.HotKey{
			{Topic: "orders", Key: "bot", Share: 0.75}, {Topic: "orders", Key: "anna", Share: 0.25},
		},
		LargeEntries: []report.LargeEntry{
			{Store: "lists", Key: "bot", Bytes: 5000}, {Store: "lists", Key: "anna", Bytes: 2000},
		},
	})
	check(t, r, "kolk_input_hottest_key_ratio", "orders 3 0.75\nusers 3 0")
	check(t, r, "kolk_store_largest_entry_bytes", "lists 3 5000\ntotals 3 0")
}

func TestDurationsAreCountedByBucket(t *testing.T) {
	r := reporttest.New()
	r.Commit(0, 4*time.Millisecond, nil)
	r.Commit(1, 5*time.Millisecond, nil)
	r.Commit(0, 20*time.Millisecond, nil)
	r.Commit(0, 2*time.Minute, errors.New("no broker answers"))
	check(t, r, "kolk_commit_duration_seconds",
		"failed 1 in 120 s [0 0 0 0 0 0 0 0 0 0 0 0 0 1]\nok 3 in 0.029 s [2 0 1 0 0 0 0 0 0 0 0 0 0 0]")
	r.Checkpoint("0_0", 10, 5000, 3*time.Second, nil)
	check(t, r, "kolk_checkpoint_duration_seconds", "failed 0\nok 1 in 3 s [0 0 0 0 0 0 0 0 0 1 0 0 0 0]")
	r.Checkpoint("0_0", 10, 7000, time.Second, errors.New("the disk is full"))
	check(t, r, "kolk_checkpoint_size_bytes", "1 in 5000 s [0 1 0 0 0 0 0 0 0 0 0]")
}

func TestOperatorsAndGlobalTables(t *testing.T) {
	r := reporttest.New()
	r.TaskState("0_3", 0, report.TaskRunning)
	r.Task(report.Task{ID: "0_3", Partition: 3,
		Nodes: []engine.NodeStats{{Node: &graph.Node{Name: "totals"}, Records: 9, Busy: 1500 * time.Millisecond,
			Dropped: map[string]int64{"late": 2}, DeadLetters: 1}},
		Misses: []drops.MissCount{{Node: "enrich", Cause: "no_row", Count: 4}}})
	g := r.Global(&graph.GlobalTable{Store: &state.Decl{Name: "colors"}, Node: &graph.Node{Name: "colors"}})
	g.Dropped("null_key")
	r.Notice(notice.Notice{Kind: notice.Commits, Subject: "worker 0", Problem: "it is slow"})
	r.Notice(notice.Notice{Kind: notice.Commits, Subject: "worker 1", Problem: "it is slow"})
	r.Assigned(true)
	r.Rebalanced("start")
	r.Rebalanced("members")
	r.Rebalanced("members")
	check(t, r, "kolk_operator_records_total", "totals 3 9")
	check(t, r, "kolk_operator_busy_seconds_total", "totals 3 1.5")
	check(t, r, "kolk_dropped_records_total",
		"colors  null_key 1\ncolors  skipped 0\ntotals 3 ahead 0\ntotals 3 late 2\ntotals 3 skipped 0")
	check(t, r, "kolk_dead_letters_total", "totals 3 1")
	check(t, r, "kolk_join_misses_total", "enrich 3 no_row 4")
	check(t, r, "kolk_rebalances_total", "members 2\nstart 1")
	check(t, r, "kolk_store_entries", "colors  0")
	check(t, r, "kolk_notices", "2")
	check(t, r, "kolk_state", "created 0\nfailed 0\njoining 0\nrestoring 0\nrunning 1\nstopped 0\nstopping 0")
}

func TestCountersOfATaskStartAgainWhenItReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := reporttest.New()
		r.Rebalanced("joined")
		for range 2 {
			<-time.After(time.Hour)
			r.TaskState("0_0", 0, report.TaskRunning)
			r.Task(report.Task{ID: "0_0", Inputs: []report.Input{{Topic: "orders"}}})
			want := map[string]time.Time{"kolk_input_records_total": time.Now(), "kolk_rebalances_total": {}}
			<-time.After(time.Minute)
			for _, f := range figures.Metrics("shop", r.Snapshot()).Families {
				if at, ok := want[f.Name]; ok && !f.Series[0].Started.Equal(at) {
					t.Errorf("%s started at %v, want %v", f.Name, f.Series[0].Started, at)
				}
			}
			r.TaskState("0_0", 0, report.TaskClosed)
		}
	})
}

func TestDropsBeginAtZero(t *testing.T) {
	r, source := reporttest.New(), &graph.Node{Name: "source"}
	join := &graph.Node{Name: "join", Parents: []*graph.Node{source}}
	r.TaskState("0_0", 0, report.TaskRunning)
	r.Task(report.Task{ID: "0_0", Nodes: []engine.NodeStats{{Node: source}, {Node: join}},
		Losses: []drops.Loss{{Node: join, Reason: "late"}, {Node: join, Reason: "no_row", Forwarded: true, Lost: 4}}})
	check(t, r, "kolk_dropped_records_total", "join 0 late 0\njoin 0 skipped 0\nsource 0 ahead 0\nsource 0 skipped 0")
}

func TestTheUnknownLagOfASinkHasNoSeries(t *testing.T) {
	r := reporttest.New()
	r.Sink(func() report.SinkState {
		return report.SinkState{Name: "copy", Topic: "out", Partitions: []report.SinkPartition{
			{Partition: 0}, {Partition: 1, IsMeasured: true}, {Partition: 2, Lag: 3, Behind: time.Minute}}}
	})
	check(t, r, "kolk_sink_lag_records", "copy out 1 0\ncopy out 2 3")
	check(t, r, "kolk_sink_lag_seconds", "copy out 1 0\ncopy out 2 60")
	check(t, r, "kolk_sink_rows_total", "copy out 0 0\ncopy out 1 0\ncopy out 2 0")
}
