//go:build scenarios

package overview

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/instance/serve"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/testing/everystate"
	"github.com/kolkstreams/kolk/rebalance"
)

func same[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

func joined(words ...string) string { return strings.Join(words, " ") }

// healthy returns an application whose tasks are spread over the instances a and b.
func healthy(tasks int32) *facts {
	f := &facts{application: "shop", subs: []rebalance.SubTopology{{Topics: []string{"in"}}}, members: make([]member, 2),
		partitions: map[string]map[int32]span{"in": {}}}
	for p := range tasks {
		m, id := &f.members[p%2], rebalance.TaskID{Partition: p}
		m.Process, m.Version, m.Tasks = string('a'+p%2), 3, append(m.Tasks, id)
		m.SubTopologies, m.report.Instance.State = f.subs, "running"
		m.report.Tasks = append(m.report.Tasks, Task{ID: id.String(), State: "running", Rate: 10,
			Inputs: []Input{{Topic: "in"}}, Stores: []TaskStore{{Name: "sums", Entries: 1, Bound: 1000}}})
		f.partitions["in"][p] = span{committed: new(int64(7)), lag: 3}
	}
	return f
}

func TestAttentionIsRankedAndNamesEachProblemOnce(t *testing.T) {
	eachTask := func(f *facts, do func(*instanceReport, *Task)) {
		for i := range f.members {
			for j := range f.members[i].report.Tasks {
				do(&f.members[i].report, &f.members[i].report.Tasks[j])
			}
		}
	}
	timer := func(committed int64) map[string]failure {
		return map[string]failure{"0_0": {Task: "0_0", Committed: map[string]int64{"in": committed}}}
	}
	for want, spoil := range map[string]func(f *facts, a, b *member){
		"running": func(f *facts, _, b *member) { // b's build numbers its sub-topologies otherwise
			b.SubTopologies = []rebalance.SubTopology{{ID: 4, Topics: []string{"in"}}}
			b.Tasks[0].Sub, b.report.Tasks[0].ID, f.failures = 4, "4_1", timer(7)
		},
		"degraded; critical restore task 0_0 (and 499 more): doctor; warning bound store sums": func(f *facts, _, _ *member) {
			eachTask(f, func(r *instanceReport, t *Task) {
				t.Stores[0].Entries, t.State, t.Restores = 5, "restoring", []Restore{{StalledSeconds: 40}}
				r.Notices = append(r.Notices,
					notice.Notice{Kind: notice.StalledRestore, Task: t.ID, Subject: "task " + t.ID,
						Problem: "the restore of store sums stands still"})
			})
		},
		"restoring; info restore task 0_0 (and 499 more)": func(f *facts, _, _ *member) { // too short for a notice
			eachTask(f, func(_ *instanceReport, t *Task) { t.State, t.Restores = "restoring", []Restore{{StalledSeconds: 2}} })
		},
		"degraded; critical unowned task 0_1 (and 249 more): doctor": func(f *facts, _, _ *member) {
			f.members = f.members[:1]
		},
		"rebalancing": func(f *facts, _, _ *member) { f.members, f.isRebalancing = f.members[:1], true },
		"running; warning lag task 0_1 (and 1 more); info hot-key task 0_0: state top": func(_ *facts, a, b *member) {
			a.report.Slipping, b.report.Slipping, b.report.Tasks[0].Lag = []string{"0_0"}, []string{"0_1"}, 900
			a.report.Tasks[0].Rate, a.report.Tasks[0].HotKeys = 100, []HotKey{{Key: "\xff", Share: 0.9}}
		},
		"paused; warning pause application shop: resume": func(_ *facts, a, _ *member) {
			a.report.Pause, a.report.Slipping = &Pause{Holds: true}, []string{"0_0"}
		},
		"paused; warning pause application shop": func(_ *facts, a, _ *member) {
			a.report.Pause = pauseOf([]kolk.PauseHealth{{Holder: "dualrun", Stage: "paused"}})
		},
		"running; warning records operator price: dlq list": func(_ *facts, a, b *member) {
			a.report.Nodes = map[string]NodeStats{"price": {RecentFailures: 1, DeadLetters: 1}}
			b.report.Notices = []notice.Notice{{Kind: notice.Skipped, Node: "price",
				Subject: "operator price (main.go:1), reason skipped"}}
		},
		"running; warning standbys standbys; warning versions application shop": func(_ *facts, a, b *member) {
			a.Version, a.report.MissingStandbys, b.report.MissingStandbys = 1, 1, 1
		},
		"down; critical failure task 0_0; critical down application shop": func(f *facts, _, _ *member) {
			f.members, f.failures = nil, timer(7)
		},
		"down; critical down application shop: plan": func(f *facts, _, _ *member) { f.members, f.failures = nil, timer(6) },
	} {
		f := healthy(500)
		spoil(f, &f.members[0], &f.members[1])
		s := f.status(joined)
		got := s.State
		for _, a := range s.Attention {
			got += strings.TrimSuffix(fmt.Sprintf("; %s %s %s: %s", a.Severity, a.Kind, a.Subject, a.Command), ": ")
		}
		if raw, err := Marshal(s); got != want || len(s.Tasks) != 500 || err != nil || strings.Contains(string(raw), "null") {
			t.Errorf("%d tasks, %v\ngot  %s\nwant %s", len(s.Tasks), err, got, want)
		}
	}
}

func TestThePauseOfACommandIsToldAsAReleaseTellsIt(t *testing.T) {
	const released = "by the verb dualrun; cut-over"
	same(t, "reason", pauseOf([]kolk.PauseHealth{{Holder: "dualrun", Reason: "cut-over"}}).Reason, released)
	f := healthy(2)
	f.members[0].report.Pause = &Pause{Holds: true, Reason: released}
	a := f.status(joined).Attention[0]
	same(t, "problem and command", []string{a.Problem, a.Command},
		[]string{"it is paused: by the command dualrun; cut-over", ""})
}

func TestMembersThatAreTooOldAreNamedAndTheirNoticesShown(t *testing.T) {
	f := healthy(2)
	items := func() (all []string) {
		for _, a := range f.status(joined).Attention {
			all = append(all, fmt.Sprintf("%s %v %s", a.Severity, a.Instances, a.Problem))
		}
		return all
	}
	const tooOld = "an instance runs kolk 0.3.0 or older, which is too old for this release"
	f.members[0].Version = 2
	same(t, "in a mixed group", items(), []string{"warning [a] " + tooOld})
	f.members[1].Version = 2
	f.members[1].report.Notices = []notice.Notice{{Subject: "brokers", Problem: "no broker answers"}}
	same(t, "if all are old", items(), []string{"warning [b] no broker answers", "info [a b] " + tooOld})
}

// In a rolling deploy, two builds may rank the same words differently.
func TestWarningOfAnotherBuildDoesNotHideACriticalNotice(t *testing.T) {
	for _, kind := range []notice.Kind{"", "later"} {
		f, problem := healthy(2), "1 records wait for the end of an outage: refused"
		f.members[0].report.Notices = []notice.Notice{{Kind: kind, Subject: "calls of score, task 0_0", Problem: problem}}
		f.members[1].report.Notices = []notice.Notice{
			{Kind: notice.Calls, Subject: "calls of score, task 0_1", Problem: problem}}
		same(t, "state beside the kind "+string(kind), f.status(joined).State, "degraded")
	}
}

func TestKindOfALaterBuildIsAWarning(t *testing.T) {
	f := healthy(2)
	f.members[0].report.Notices = []notice.Notice{{Kind: "later", Subject: "serdes of task 0_1", Problem: "they are slow"}}
	same(t, "attention", f.status(joined).Attention, []Attention{{Severity: "warning", Kind: "notice",
		Subject: "serdes of task 0_1", Problem: "they are slow", Instances: []string{"a"}}})
}

func TestHistoryLeavesOutAGlobalTableWhileItIsCopied(t *testing.T) {
	m, done := newMeter(), report.RestoreState{State: changelog.State{Done: true}}
	m.sample(func() report.Snapshot {
		return report.Snapshot{Globals: []report.GlobalState{
			{Store: report.Store{Name: "whole", Entries: 7}, Copies: []report.RestoreState{done}},
			{Store: report.Store{Name: "partial", Entries: 3}, Copies: []report.RestoreState{done, {}}}}}
	})
	same(t, "entries", m.history()[0].Globals, map[string]int64{"whole": 7})
}

func TestMeterGivesRatesAndTrendsAndForgets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, node := newMeter(), &graph.Node{Name: "n"}
		var records, lag, entries int64
		work := func() report.Snapshot {
			return report.Snapshot{Tasks: map[string]report.TaskStatus{"0_0": {HasReport: true, Task: report.Task{
				ID: "0_0", Lag: lag, Inputs: []report.Input{{Records: records}},
				Stores: []report.Store{{Name: "s", Entries: entries}},
				Nodes:  []engine.NodeStats{{Node: node, Records: records, Dropped: map[string]int64{"skipped": 3}}}}}}}
		}
		after := func(samples int, lagStep int64) []float64 {
			for range samples {
				<-time.After(sampleEvery)
				records, lag, entries = records+50, lag+lagStep, entries+10
				m.sample(work)
			}
			r := instanceReport{Tasks: []Task{{ID: "0_0", Lag: lag, Stores: []TaskStore{{Entries: entries}}}}}
			m.complete(&r, work)
			task, n := r.Tasks[0], r.Nodes["n"]
			return []float64{task.Rate, n.Rate, task.Stores[0].Growth, task.LagGrowth, float64(n.RecentFailures)}
		}
		same(t, "with growing lag", after(13, 100), []float64{10, 10, 2, 20, 3})
		same(t, "once lag shrinks", after(4, -1), []float64{10, 10, 2, 0, 3})
		records = 0
		same(t, "after the task has opened again", after(1, 0), []float64{10, 10, 2, 0, 3})
		same(t, "much later", after(200, 1), []float64{10, 10, 2, 0, 0})

		h := historyOf(map[string][]sample{"a": m.history(), "b": m.history()[60:]}, time.Now().Add(3*time.Second))
		same(t, "history", []float64{float64(len(h.Times)), *h.Rate[59], *h.Rate[60]}, []float64{120, 10, 20})
	})
}

func TestHistoryHasEachLagThatAStatusHasShown(t *testing.T) {
	var shown peaks
	for second, lag := range []int64{0, 900, 2, 0, 0, 0, 1} {
		shown.note(&Status{At: time.Unix(100+int64(second), 0), Lag: lag})
	}
	h := historyOf(map[string][]sample{"a": {{Time: 100}, {Time: 105, Lag: 3}, {Time: 110, Lag: 4}}}, time.Unix(113, 0))
	shown.raise(&h)
	same(t, "lag", h.Lag, []*float64{new(0.0), new(900.0), new(4.0)})
}

func TestTasksOfAnInstanceWithoutBrokersAreStalled(t *testing.T) {
	f := healthy(2)
	f.members[1].report.Notices = []notice.Notice{{Kind: notice.Brokers}}
	tasks := f.status(joined).Tasks
	same(t, "states", []string{tasks[0].State, tasks[1].State}, []string{"running", "stalled"})
}

func TestViewersShareAnAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls := 0
		h := cached(time.Second, func(context.Context) (any, error) {
			<-time.After(3 * time.Second)
			calls++
			return calls, nil
		})
		for _, want := range []string{"1", "2"} {
			var all sync.WaitGroup
			for range 50 {
				all.Go(func() {
					w := httptest.NewRecorder()
					h.ServeHTTP(w, httptest.NewRequest("GET", "/", nil))
					same(t, "answer", w.Body.String(), want)
				})
			}
			all.Wait()
			<-time.After(time.Second)
		}
	})
}

// peer answers by path, and with a user's page otherwise. An empty one never answers.
type peer map[string]string

func (p peer) RoundTrip(r *http.Request) (*http.Response, error) {
	if len(p) == 0 {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	body, ok := p[r.URL.Path]
	if !ok {
		body = `{"hello": "world"}`
	}
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(body))}, nil
}

func TestEachKindOfPeerHasItsState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for want, p := range map[string]peer{
			"unreachable: context deadline exceeded":             {},
			"unknown: http://b.test is no instance of kolk":      {"/": ""},
			"unknown: another instance answers at http://b.test": {api + "instance": `{"instance":{"id":"c","detail":"full"}}`},
			"restoring: , 62 %, 4m0s left": {"/health": `{"State": "restoring", "Since": "2026-01-31T12:00:00.000Z", "Tasks":
				[{"Task": "0_1", "StreamTime": "55000-01-01T00:00:00.000Z", "Restores": [{"Share": 0.625, "Left": "4m0s"}]}]}`},
		} {
			f, r := healthy(2), Reader{"shop", serve.NewClient(serve.Config{Transport: p}), joined, time.Second}
			f.members[1].Host, f.members[1].report = "http://b.test", instanceReport{}
			s := r.finish(t.Context(), f, nil)
			same(t, "state", s.Instances[1].State+": "+s.Instances[1].Reason+Progress(s.Tasks[1]), want)
			same(t, "lag by Kafka", s.Tasks[1].Lag, 3)
		}
	})
}

func TestStatusHasTheHeldClocksOfAPeer(t *testing.T) {
	p := peer{"/health": `{"State": "running", "Since": "2026-01-31T12:00:00.000Z", "Tasks": [{"Task": "0_1", "Held": [
		{"Node": "sums", "Time": "2026-01-31T09:00:00.000Z", "Behind": "1m30s", "By": "orders/1"}, {"Node": "new"}]}]}`}
	f, r := healthy(2), Reader{"shop", serve.NewClient(serve.Config{Transport: p}), joined, time.Second}
	f.members[1].Host, f.members[1].report = "http://b.test", instanceReport{}
	text, err := Marshal(r.finish(t.Context(), f, nil).Tasks[1].Held)
	if err != nil {
		t.Fatal(err)
	}
	same(t, "held clocks", string(text),
		`[{"node":"sums","time":"2026-01-31T09:00:00Z","behind_seconds":90,"by":"orders/1"},{"node":"new","by":""}]`)
}

func TestPictureConnectsEveryKindOfState(t *testing.T) {
	top, err := everystate.Topology("app", func(_, _ string) {}).Build()
	if err != nil {
		t.Fatal(err)
	}
	picture := TopologyOf(top, "app")
	var nodes, ends []string
	for _, n := range picture.Nodes {
		nodes = append(nodes, n.ID)
	}
	for _, e := range picture.Edges {
		ends = union(ends, e.From, e.To)
	}
	same(t, "ends of edges", slices.Sorted(slices.Values(ends)), slices.Sorted(slices.Values(nodes)))

	globals := graph.GraphOf(top).Globals
	if len(globals) == 0 {
		t.Fatal("the topology has no global table")
	}
	for _, table := range globals {
		if !slices.ContainsFunc(picture.Edges, func(e Edge) bool { return e.From == "store:"+table.Store.Name }) {
			t.Errorf("no edge leads from the global table %s to its reader", table.Store.Name)
		}
	}
}

// BenchmarkLargeApplication has 500 tasks in one instance, each with all 300 nodes.
func BenchmarkLargeApplication(b *testing.B) {
	f, m, w := healthy(500), newMeter(), report.Snapshot{Tasks: make(map[string]report.TaskStatus)}
	var nodes []engine.NodeStats
	for i := range 300 {
		nodes = append(nodes, engine.NodeStats{Node: &graph.Node{Name: fmt.Sprint("node-", i)}, Records: 1})
	}
	for i := range 500 {
		id := fmt.Sprint("0_", i)
		w.Tasks[id] = report.TaskStatus{HasReport: true,
			Task: report.Task{ID: id, Nodes: nodes, Stores: make([]report.Store, 1)}}
	}
	work := func() report.Snapshot { return w }
	b.Run("sample", func(b *testing.B) {
		for b.Loop() {
			m.sample(work)
		}
	})
	b.Run("status", func(b *testing.B) {
		a := &f.members[0]
		a.Tasks, a.report.Tasks, f.members = nil, append(a.report.Tasks, f.members[1].report.Tasks...), f.members[:1]
		for b.Loop() {
			m.complete(&a.report, work)
			if _, err := Marshal(f.status(joined)); err != nil {
				b.Fatal(err)
			}
		}
	})
}

func TestLagThatNobodyKnowsIsMarked(t *testing.T) {
	for want, spoil := range map[[3]bool]func(*facts){
		{}:                 func(f *facts) { f.partitions, f.offsetsErr = nil, io.EOF }, // the owners keep up
		{true, true, true}: func(f *facts) { f.partitions, f.kafkaErr = nil, io.EOF },
		{true, false, true}: func(f *facts) {
			f.partitions["in"][1], f.members[1].report.Tasks[0].Rate = span{isUnknown: true}, 0
		},
	} {
		f := healthy(2)
		spoil(f)
		s := f.status(joined)
		same(t, "all, task 0_0, instance b", [3]bool{s.LagUnknown, s.Tasks[0].LagUnknown, s.Instances[1].LagUnknown}, want)
	}
	same(t, "without tasks", (&Reader{Command: joined}).WithoutKafka(io.EOF).LagUnknown, true)

	m := newMeter()
	m.sample(func() report.Snapshot { return report.Snapshot{Notices: []notice.Notice{{Kind: notice.Brokers}}} })
	h := historyOf(map[string][]sample{"a": m.history()}, time.Now().Add(time.Minute))
	same(t, "rate and lag in the history", []*float64{h.Rate[0], h.Lag[0]}, []*float64{new(0.0), nil})
}
