package overview

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/notice"
)

const causeWaiting = "waiting"

// awaitedIn returns the partition that a task has last waited for, if it waited in a quarter of the
// last minute's samples. A task that is slow itself does not get far enough to wait.
func awaitedIn(trend []level) (partition string) {
	waits := 0
	for _, l := range trend[max(0, len(trend)-perMinute):] {
		if l.awaited != "" {
			partition = l.awaited
			waits++
		}
	}
	if waits < perMinute/4 {
		return ""
	}
	return partition
}

func (t *Task) hasMuchLag() bool { return t.Lag > 0 && float64(t.Lag) >= backlogSeconds*t.Rate }
func (t *Task) hasBacklog() bool { return t.Load != nil && t.Load.Lagging == 1 && t.hasMuchLag() }
func (t *Task) isWaiting() bool  { return t.Bottleneck != nil && t.Bottleneck.Cause == causeWaiting }

// waitOf returns nil unless a task waits for another one that is behind.
func (s *Status) waitOf(task *Task, isSlipping map[string]bool) *Bottleneck {
	awaited := s.awaitedBy(task, isSlipping)
	if awaited == nil {
		return nil
	}
	// Aligned sources of equal speed wait for each other in turns. None of them is the cause.
	next := awaited
	for seen := make(map[*Task]bool); next != nil && !seen[next]; {
		seen[next] = true
		next = s.awaitedBy(next, isSlipping)
		if next == task {
			return nil
		}
	}
	return &Bottleneck{Cause: causeWaiting,
		remedy: fmt.Sprintf("it waits for task %s, so help that task to catch up", awaited.ID)}
}

// awaitedBy returns the other task that reads task.Awaited, or nil if that one keeps up.
func (s *Status) awaitedBy(task *Task, isSlipping map[string]bool) *Task {
	if task.Awaited == "" {
		return nil
	}
	isAwaited := func(in Input) bool { return fmt.Sprint(in.Topic, "/", in.Partition) == task.Awaited }
	for i := range s.Tasks {
		other := &s.Tasks[i]
		isBehind := isSlipping[other.ID] || other.hasMuchLag()
		if other != task && isBehind && slices.ContainsFunc(other.Inputs, isAwaited) {
			return other
		}
	}
	return nil
}

// sharesWorker reports whether another task with records may have the worker of a measured one.
func (s *Status) sharesWorker(task *Task) bool {
	return slices.ContainsFunc(s.Tasks, func(t Task) bool {
		isElsewhere := t.Load != nil && t.Load.Worker != task.Load.Worker
		return t.ID != task.ID && t.Instance == task.Instance && t.Rate > 0 && !isElsewhere
	})
}

// causesFirst sorts tasks by falling lag, and those that wait for others last.
func causesFirst(a, b Task) int {
	switch {
	case a.isWaiting() == b.isWaiting():
		return cmp.Compare(b.Lag, a.Lag)
	case a.isWaiting():
		return 1
	}
	return -1
}

// addLag adds a task that is falling behind. Tasks with different bottlenecks get separate lines.
func (t *triage) addLag(task Task) {
	a := Attention{Severity: notice.Warning, Kind: "lag",
		Problem: fmt.Sprintf("it has been falling behind for a minute; records to read: %d", task.Lag),
		Remedy:  "add instances or workers, or speed up the busiest operator; neither spreads a hot key"}
	key := fmt.Sprint(task.Sub)
	switch {
	case task.Bottleneck != nil:
		a.Remedy = task.Bottleneck.remedy
		key += a.Remedy
	case task.Waiting != "":
		a.Remedy = "see to what it waits for: " + task.Waiting
	}
	t.addOf(task, key, a)
}

// checkHotKey adds a key that has most of a task's records. Under load the owner has a notice,
// which has taken its place already.
func (t *triage) checkHotKey(task Task, isSlipping bool) {
	isHot := len(task.HotKeys) > 0 && task.HotKeys[0].Share >= mostly && task.Skew > hotTask && task.Rate >= 10
	if !isHot || task.isWaiting() {
		return
	}
	k := task.HotKeys[0]
	remedy := t.s.hotKeyRemedy(k)
	if !isSlipping && !task.hasMuchLag() {
		remedy = "nothing, while the task keeps up; otherwise " + remedy
	}
	t.addOf(task, task.ID, Attention{Severity: notice.Info, Kind: "hot-key", Command: t.command("state", "top"),
		Problem: fmt.Sprintf("%.0f %% of its records have the key %s of topic %s", 100*k.Share, k.Key, k.Topic),
		Remedy:  remedy})
}

// hotKeyRemedy depends on who writes the topic: HotKeys works upstream of a repartition topic.
func (s *Status) hotKeyRemedy(k HotKey) string {
	if strings.HasPrefix(k.Topic, s.Application+"-") && strings.HasSuffix(k.Topic, "-repartition") {
		return "use topology.HotKeys, or group by another key (docs/hot-keys.md)"
	}
	return "let the producers of " + k.Topic + " use another key (docs/hot-keys.md)"
}
