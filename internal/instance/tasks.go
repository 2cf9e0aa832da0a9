package instance

import (
	"context"
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/replica"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/instance/standby"
	"github.com/kolkstreams/kolk/internal/instance/worker"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/rebalance"
)

// An instance restores one task for each CPU at a time, within a quarter of Config.Memory. A task
// with under 100,000 records to read does not wait for large ones. A restore continues through
// rebalances while its task stays here, but its progress does not move with the task. A task that
// fills an empty directory saves its progress only at the end. One that catches up on existing
// files writes checkpoints, and continues from the last one.

// tasks are the tasks that the group has assigned to the instance.
type tasks struct {
	// reporting keeps the reports of Reopen and release in order. mu cannot: hooks may read stores.
	reporting sync.Mutex
	standbys  *standby.Set

	assigned   chan struct{} // wakes the balancer
	isDraining atomic.Bool

	mu       sync.Mutex
	open     map[rebalance.TaskID]*worker.Task     // also those that are being opened
	replicas map[rebalance.TaskID]*replica.Replica // also those that are closed
	going    map[*worker.Task]bool                 // those of open that are being released
	granted  int                                   // number of tasks in the last assignment
	isEnding bool                                  // no task is opened any more
	closed   chan struct{}                         // closed when the instance has closed its tasks, or has given up
}

func newTasks() tasks {
	return tasks{open: make(map[rebalance.TaskID]*worker.Task), replicas: make(map[rebalance.TaskID]*replica.Replica),
		going: make(map[*worker.Task]bool), closed: make(chan struct{}), assigned: make(chan struct{}, 1)}
}

// end makes the instance open no further tasks.
func (t *tasks) end() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.isEnding = true
}

func (t *tasks) all() []*worker.Task {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Collect(maps.Values(t.open))
}

// giveUp returns the tasks that are not in keep. Reopen does not replace them any more.
func (t *tasks) giveUp(keep []rebalance.TaskID) (all []*worker.Task) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for id, task := range t.open {
		if !slices.Contains(keep, id) {
			all, t.going[task] = append(all, task), true
		}
	}
	return all
}

// revokeWithin is how long the commit and the end of revoked tasks may take. The group evicts a
// member that takes longer than rebalance's timeout of a minute.
const revokeWithin = 30 * time.Second

// prepareMember sets up what joinGroup needs.
func (in *Instance) prepareMember() {
	env := in.env
	in.tasks.standbys = standby.NewSet(env, in.reportGrades)
	cfg := rebalance.Config{
		Process: env.Dir.Process(), Host: in.cfg.URL, Rack: in.cfg.Rack, Workers: in.cfg.Workers,
		Positions: in.positions, Grades: in.grades, Standbys: in.cfg.Standbys,
		Matches: env.Patterns.Names, Logger: in.cfg.Log,
	}
	for _, s := range env.Graph.Subs {
		sub := rebalance.SubTopology{ID: s.ID, Fingerprint: fingerprint(s), Stateful: s.Stateful()}
		if env.Graph.IsOrdered { // its tasks would wait for places that the other build does not commit
			sub.Fingerprint = ^sub.Fingerprint
		}
		for _, i := range s.Inputs {
			sub.Topics = append(sub.Topics, i.Full(env.Application))
		}
		cfg.SubTopologies = append(cfg.SubTopologies, sub)
		for partition := range env.Cluster.Topics.Tasks(s) {
			in.replica(rebalance.TaskID{Sub: s.ID, Partition: partition})
		}
	}
	in.member = rebalance.MembershipConfig{
		Config: cfg, Group: env.Application, InstanceID: env.InstanceID, SessionTimeout: env.SessionTimeout,
		Client: env.Cluster.Options("group"), Partitions: env.Cluster.Topics.Count, Listener: in,
	}
	env.Cluster.Members = in.members
}

// joinGroup joins the group as a new member.
func (in *Instance) joinGroup() error {
	if in.env.Graph.HasOnlyGlobals() { // they are filled, so the instance is ready
		in.env.Observer.Assigned(true)
		return nil
	}
	group, err := rebalance.NewMembership(in.member)
	if err != nil {
		return err
	}
	in.env.Observer.Assigned(false)
	in.tasks.mu.Lock() // so that Stop finds the membership
	defer in.tasks.mu.Unlock()
	if in.tasks.isEnding {
		return nil
	}
	in.group.Store(group)
	return group.Join()
}

// leaveGroup ends the membership, if there is one. Workers that do not hang commit first.
func (in *Instance) leaveGroup() {
	if group := in.group.Load(); group != nil {
		group.Close()
	}
	in.group.Store(nil)
	in.Lost(false)
}

// members returns the ids of the processes in the group's last assignment.
func (in *Instance) members() (processes []string) {
	for _, p := range in.Peers() {
		processes = append(processes, p.Process)
	}
	return processes
}

// fingerprint returns a hash of what two builds must have in common for a task of one to go on in
// the other: the stores, with their formats and times, and which input feeds which of them and
// which repartition topic. A build that lacks one of these would read records past it. That
// does no harm to a store that may lag.
func fingerprint(s *graph.Sub) uint64 {
	var all []string
	for _, d := range s.Stores {
		if !d.MayLag {
			all = append(all, fmt.Sprint(d.Full(), " ", meta.StoreFormat(d), " ", d.Retention, d.TTL, d.Cell))
		}
	}
	for _, in := range s.Inputs {
		if in.Pattern != nil {
			all = append(all, in.Full("")+" matches "+in.Pattern.Expr)
		}
		// Readers and writers must agree on how far places go back, and on whether there are any.
		if in.Disorder > 0 || in.TakesAnyOrder {
			all = append(all, fmt.Sprint(in.Full(""), " sorts by ", in.Disorder))
		}
		for _, slot := range in.Stores {
			if d := s.Stores[slot]; !d.MayLag {
				all = append(all, in.Full("")+" > "+d.Full())
			}
		}
		for _, i := range in.Outputs {
			if o := s.Outputs[i]; o.Repartition {
				all = append(all, in.Full("")+" > "+o.Full(""))
			}
		}
	}
	slices.Sort(all)
	h := fnv.New64a()
	for _, text := range all {
		h.Write([]byte(text + "\n"))
	}
	return h.Sum64()
}

// positions returns how complete the local stores of tasks are. The group assigns by it.
func (in *Instance) positions() map[rebalance.TaskID]int64 {
	in.tasks.mu.Lock()
	defer in.tasks.mu.Unlock()
	out := make(map[rebalance.TaskID]int64)
	for id, r := range in.tasks.replicas {
		if reach := r.Reach(); reach > 0 || r.Sub.Stateful() && in.tasks.open[id] != nil {
			out[id] = reach
		}
	}
	return out
}

// StatefulTasks implements worker.Host.
func (in *Instance) StatefulTasks() (n int) {
	in.tasks.mu.Lock()
	defer in.tasks.mu.Unlock()
	for _, r := range in.tasks.replicas {
		if r.Sub.Stateful() && r.IsLeased() {
			n++
		}
	}
	return n
}

// Identity implements worker.Host.
func (in *Instance) Identity() (exactlyonce.Identity, bool) {
	group := in.group.Load()
	if group == nil {
		return exactlyonce.Identity{}, false
	}
	id, generation, holds := group.Identity()
	return exactlyonce.Identity{Member: id, Generation: generation}, holds
}

// Rejoin implements worker.Host.
func (in *Instance) Rejoin() {
	if group := in.group.Load(); group != nil {
		group.Rejoin()
	}
}

// Assigned implements rebalance.Listener. It opens the tasks that are new in the background.
func (in *Instance) Assigned(assigned []rebalance.TaskID, cause rebalance.Cause) {
	in.env.Observer.Rebalanced(string(cause))
	isAccepted := in.acceptAssignment()
	if !isAccepted {
		return
	}
	in.env.Patterns.Follow(in.assignment().Matches)
	in.reportPlan()
	in.checkMemory(slices.Concat(assigned, in.assignment().Replicas))
	in.tasks.mu.Lock()
	current := make(map[rebalance.TaskID]int)
	for key, t := range in.tasks.open {
		current[key] = t.Worker().Index()
	}
	place := rebalance.AssignWorkers(assigned, len(in.workers), current)
	var added []*worker.Task
	for _, key := range assigned {
		if in.tasks.open[key] != nil || in.tasks.isEnding {
			continue
		}
		w := in.workers[place[key]]
		t := w.NewTask(key, in.replica(key))
		in.tasks.open[key] = t
		added = append(added, t)
	}
	before := in.tasks.granted
	in.tasks.granted = len(assigned)
	in.tasks.mu.Unlock()
	in.logAssignment(cause, before, len(assigned), len(added))
	for _, t := range added { // without the lock, because hooks may read stores
		in.env.Observer.TaskState(t.TaskID().String(), t.Worker().Index(), report.TaskRestoring)
	}
	in.keepReplicas(assigned)
	for _, t := range added {
		t.Open()
	}
	in.env.Observer.Assigned(true)
	in.wakeBalancer()
}

// logAssignment logs at level info only if the instance's tasks have changed. A new instance needs
// many rebalances until its replicas are warm, and most of them move nothing.
func (in *Instance) logAssignment(cause rebalance.Cause, before, now, added int) {
	removed := before + added - now
	log := in.cfg.Log.Debug
	if added > 0 || removed > 0 {
		log = in.cfg.Log.Info
	}
	log("the group has assigned tasks", "cause", string(cause), "tasks", now, "added", added, "removed", removed)
}

// Reopen implements worker.Host.
func (in *Instance) Reopen(old *worker.Task) {
	id, w := old.TaskID(), old.Worker()
	in.tasks.reporting.Lock()
	defer in.tasks.reporting.Unlock()
	in.tasks.mu.Lock()
	if in.tasks.open[id] != old || in.tasks.going[old] || in.tasks.isEnding {
		in.tasks.mu.Unlock()
		return
	}
	t := w.NewTask(id, in.replica(id))
	t.Replaces(old)
	in.tasks.open[id] = t
	in.tasks.mu.Unlock()
	in.env.Observer.TaskState(id.String(), w.Index(), report.TaskClosed) // the new task counts from zero
	in.env.Observer.TaskState(id.String(), w.Index(), report.TaskRestoring)
	t.Open()
}

// replica returns the replica of a task. Once the instance has joined, tasks.mu must be held.
func (in *Instance) replica(id rebalance.TaskID) *replica.Replica {
	if in.tasks.replicas[id] == nil {
		in.tasks.replicas[id] = in.env.NewReplica(in.env.Graph.Sub(id.Sub), id.Partition)
	}
	return in.tasks.replicas[id]
}

// Revoked implements rebalance.Listener.
func (in *Instance) Revoked(keep []rebalance.TaskID) {
	going := in.tasks.giveUp(keep)
	in.demote(going)
	in.release(going, true)
}

// Lost implements rebalance.Listener.
func (in *Instance) Lost(hasRejoined bool) {
	lost := in.tasks.giveUp(nil)
	for _, t := range lost {
		t.Lose()
	}
	if !hasRejoined { // before the release, for which a worker without a broker may take its whole time
		in.env.Observer.Assigned(false)
	}
	in.release(lost, false)
}

// Resumed implements rebalance.Listener.
func (in *Instance) Resumed() {
	for _, w := range in.workers {
		w.Resume()
	}
}

// Notice implements rebalance.Listener.
func (in *Instance) Notice(problem, remedy string) {
	in.env.Observer.Notice(notice.Notice{Kind: notice.Group, Subject: "group " + in.env.Application,
		Problem: problem, Remedy: remedy})
}

// release takes tasks from their workers and waits: after a commit, or without one. If the time is
// over before that, nothing can be committed with the tasks any more, and their workers release
// them later. Tasks that are being opened have nothing to commit, so release does not wait for
// them.
func (in *Instance) release(released []*worker.Task, commit bool) {
	if len(released) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), revokeWithin)
	defer cancel()
	defer func() {
		for _, t := range released {
			t.Lose()
		}
	}()
	in.tasks.mu.Lock()
	isEnding := in.tasks.isEnding
	in.tasks.mu.Unlock()
	if isEnding { // Stop commits and closes the tasks
		if commit {
			select {
			case <-in.tasks.closed:
			case <-ctx.Done():
			}
		}
		return
	}
	byWorker := make(map[*worker.Worker][]*worker.Task)
	for _, t := range released {
		if t.CancelOpening() {
			byWorker[t.Worker()] = append(byWorker[t.Worker()], t)
		}
	}
	var all sync.WaitGroup
	for w, ts := range byWorker {
		all.Go(func() { w.Release(ctx, ts, commit) })
	}
	all.Wait()
	in.tasks.mu.Lock()
	for _, t := range released {
		delete(in.tasks.going, t)
		// If Stop has begun meanwhile, the worker may have ended first. Stop then closes the task.
		if in.tasks.open[t.TaskID()] == t && !in.tasks.isEnding {
			delete(in.tasks.open, t.TaskID())
		}
	}
	in.tasks.mu.Unlock()
	in.tasks.reporting.Lock()
	defer in.tasks.reporting.Unlock()
	for _, t := range released {
		in.env.Observer.TaskState(t.TaskID().String(), t.Worker().Index(), report.TaskClosed)
	}
}
