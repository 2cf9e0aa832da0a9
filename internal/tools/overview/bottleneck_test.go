//go:build scenarios

package overview

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
)

func TestLoadNeedsAnUndisturbedMinute(t *testing.T) {
	minute := func(change func(last *level)) (trend []level) {
		for i := range perMinute + 1 {
			d := time.Duration(i) * sampleEvery
			trend = append(trend, level{at: time.Unix(0, 0).Add(d), lag: 1, usage: usage{busy: d / 4, workerBusy: d / 2}})
		}
		change(&trend[perMinute])
		return trend
	}
	whole := minute(func(l *level) { l.lag, l.waitsFor = 0, engine.Calls })
	same(t, "a minute", loadOf(whole),
		&Load{Busy: 0.25, WorkerBusy: 0.5, Lagging: 11.0 / 12, Runnable: 11.0 / 12, Calling: 1.0 / 12})
	same(t, "less", loadOf(whole[1:]), nil)
	same(t, "moved", loadOf(minute(func(l *level) { l.worker = 1 })), nil)
	same(t, "reopened", loadOf(minute(func(l *level) { l.busy = 0 })), nil)
	same(t, "paused", loadOf(minute(func(l *level) { l.waitsFor = engine.Paused })), nil)
}

func TestBottleneckNeedsEvidence(t *testing.T) {
	for name, c := range map[string]struct {
		want   string
		change func(*facts, *Task)
	}{
		"fills a worker":      {"task false", func(*facts, *Task) {}},
		"keeps up":            {"", func(_ *facts, t *Task) { t.Lag = 20 }},
		"has had a burst":     {"", func(_ *facts, t *Task) { t.Load.Lagging = 0.5 }},
		"runs on 0.4.0":       {"", func(_ *facts, t *Task) { t.Load = nil }},
		"shares its worker":   {"", func(_ *facts, t *Task) { t.Load.Busy = 0.6 }},
		"waits for a task":    {"", func(_ *facts, t *Task) { t.Load = &Load{Lagging: 1} }},
		"hangs in a function": {"", func(_ *facts, t *Task) { t.Rate, t.Load = 0, &Load{Lagging: 1, Runnable: 1} }},
		"is paused":           {"", func(f *facts, _ *Task) { f.pause = &Pause{} }},
		"mostly commits": {"brokers true", func(f *facts, t *Task) {
			t.Load.Busy, t.Load.WorkerBusy = 0.57, 0.57
			f.members[0].report.Tasks[1].Load = &Load{Worker: 1}
		}},
		"has waited for a task that keeps up": {"task false", func(_ *facts, t *Task) { t.Awaited = "in/1" }},
		"may lack a CPU": {"task true", func(f *facts, t *Task) {
			r := &f.members[0].report
			r.Instance.Workers, r.Instance.CPUs, r.Tasks[1].Load = 2, 1, t.Load
		}},
	} {
		f := healthy(4)
		task := &f.members[0].report.Tasks[0]
		task.Lag, task.Load = 900, &Load{Busy: 0.9, WorkerBusy: 0.9, Lagging: 1, Runnable: 1}
		c.change(f, task)
		got := ""
		if b := f.status(joined).Tasks[0].Bottleneck; b != nil {
			got = fmt.Sprint(b.Cause, " ", b.Guess)
		}
		same(t, name, got, c.want)
	}
}

func TestLagAsksForInstancesOnlyIfTheyMayHelp(t *testing.T) {
	for busy, want := range map[float64]bool{0.5: true, 1: false} {
		f := healthy(4)
		r := &f.members[0].report
		r.Slipping, r.Tasks[0].Load = []string{"0_0"}, &Load{Busy: busy, WorkerBusy: 1}
		a := f.status(joined).Attention[0]
		if a.Kind != "lag" || strings.Contains(a.Remedy, "add instances") != want {
			t.Errorf("with a load of %v: %+v", busy, a)
		}
	}
}

func TestAwaitedTaskComesFirst(t *testing.T) {
	for topic, want := range map[string]string{"in": "let the producers", "shop-by-repartition": "topology.HotKeys"} {
		f := healthy(4)
		r := &f.members[0].report
		r.Slipping = []string{"0_0", "0_2"}
		r.Tasks[0].Lag, r.Tasks[0].Awaited, r.Tasks[0].Load = 2000, "in/2", &Load{WorkerBusy: 0.43, Runnable: 1}
		r.Tasks[1].Lag, r.Tasks[1].Load = 900, &Load{Busy: 1, WorkerBusy: 1}
		r.Tasks[1].HotKeys = []HotKey{{Topic: topic, Share: 0.9}}
		all := f.status(joined).Attention
		if len(all) != 3 || !strings.Contains(all[0].Remedy, want) || !strings.Contains(all[1].Remedy, "task 0_2") {
			t.Errorf("%s: %+v", topic, all)
		}
	}
}

func TestTasksThatWaitForEachOtherAreNotBlamed(t *testing.T) {
	for name, c := range map[string]struct {
		awaited []string // by partition
		want    []bool   // its bottleneck is another task
	}{
		"chain":          {[]string{"in/1", "in/2", ""}, []bool{true, true, false}},
		"cycle":          {[]string{"in/1", "in/2", "in/0"}, []bool{false, false, false}},
		"behind a cycle": {[]string{"in/1", "in/2", "in/1"}, []bool{true, false, false}},
	} {
		f := healthy(3)
		for i := range f.members {
			r := &f.members[i].report
			for k := range r.Tasks {
				task := &r.Tasks[k]
				task.Lag, task.Awaited = 900, c.awaited[2*k+i]
				r.Slipping = append(r.Slipping, task.ID)
			}
		}
		tasks := f.status(joined).Tasks
		for i, want := range c.want {
			if tasks[i].isWaiting() != want {
				t.Errorf("%s: task %s has the bottleneck %+v", name, tasks[i].ID, tasks[i].Bottleneck)
			}
		}
	}
}
