package overview

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/state/spelling"
	"github.com/kolkstreams/kolk/rebalance"
)

// facts is what Kafka and the instances have said.
type facts struct {
	application   string
	members       []member
	isRebalancing bool
	hasNoGroup    bool                      // see graph.Graph.HasOnlyGlobals
	kafkaErr      error                     // why the group is not known
	offsetsErr    error                     // why offsets are missing
	subs          []rebalance.SubTopology   // of the build that runs; nil if none is known
	partitions    map[string]map[int32]span // of the inputs
	failures      map[string]failure        // by task
	failuresErr   error
	pause         *Pause
	pauseErr      error
	heir          pause.Heir
	aliases       graph.Aliases     // of the nodes of this build
	sorting       map[string]string // of this build: see Status.Sorting
}

// member is a member of the group with its report. Its Description may be empty.
type member struct {
	admin.Member
	report instanceReport
}

// span is what is left to read of a partition.
type span struct {
	committed *int64
	at        time.Time // event time at the committed offset
	lag       int64
	isUnknown bool // the brokers have not told the lag
	meta      meta.Meta
}

// status combines the facts. command returns the command line of a verb.
func (f *facts) status(command func(...string) string) *Status {
	s := &Status{Application: f.application, At: time.Now().UTC(), Pause: f.pause, Tasks: f.tasks(),
		Nodes: make(map[string]NodeStats), Sorting: make(map[string]string)}
	maps.Copy(s.Sorting, f.sorting)
	s.Lost, s.LostUnknown = lostIn(s.Tasks), f.partitions == nil && !f.hasNoGroup || f.offsetsErr != nil
	s.LagUnknown = len(s.Tasks) == 0 || slices.ContainsFunc(s.Tasks, func(t Task) bool { return t.LagUnknown })
	for _, t := range s.Tasks {
		s.Rate, s.Lag, s.LagSeconds = s.Rate+t.Rate, s.Lag+t.Lag, max(s.LagSeconds, t.LagSeconds)
		s.LostUnknown = s.LostUnknown || t.LostUnknown
	}
	for name, dropped := range f.globalDrops() {
		addNode(s.Nodes, name, NodeStats{Dropped: dropped})
		s.LostUnknown = s.LostUnknown || s.Nodes[name].Lost > 0 // a global table commits no totals
	}
	for _, m := range f.members {
		s.Instances = append(s.Instances, m.instance(s.Tasks))
		for name, n := range m.report.Nodes {
			addNode(s.Nodes, name, n)
		}
		s.Pause = cmp.Or(s.Pause, m.report.Pause)
		maps.Copy(s.Sorting, m.report.Sorting)
	}
	slices.SortStableFunc(s.Instances, func(a, b Instance) int { return cmp.Compare(a.Name, b.Name) })
	for _, m := range f.members {
		for _, gone := range m.report.Gone {
			isBack := func(in Instance) bool { return in.ID == gone.ID || in.URL != "" && in.URL == gone.URL }
			if !slices.ContainsFunc(s.Instances, isBack) {
				s.Instances = append(s.Instances, gone)
			}
		}
	}
	s.Stores, s.Pending = f.stores(s.Tasks), pendingIn(s.Tasks)
	s.Attention = attention(f, s, command)
	s.State = f.state(s)
	return s
}

// globalDrops returns the drops of global tables, by node and reason. Each instance reads the whole
// topic, so a sum would count a record several times.
func (f *facts) globalDrops() map[string]map[string]int64 {
	most := make(map[string]map[string]int64)
	for _, m := range f.members {
		for name, dropped := range m.report.GlobalDrops {
			if most[name] == nil {
				most[name] = make(map[string]int64)
			}
			for reason, n := range dropped {
				most[name][reason] = max(most[name][reason], n)
			}
		}
	}
	return most
}

// lostIn adds up the totals of tasks.
func lostIn(tasks []Task) map[string]Lost {
	sums := make(map[string]Lost)
	for _, t := range tasks {
		for reason, total := range t.Lost {
			sum := sums[reason]
			sum.Records += total.Records
			if total.Last.After(sum.Last) {
				sum.Last = total.Last
			}
			sums[reason] = sum
		}
	}
	return sums
}

func (f *facts) state(s *Status) string {
	has := func(state string) bool {
		return slices.ContainsFunc(s.Tasks, func(t Task) bool { return t.State == state }) ||
			slices.ContainsFunc(s.Instances, func(in Instance) bool { return in.State == state })
	}
	switch {
	case len(f.members) == 0 && f.kafkaErr != nil, len(f.members) == 0 && f.hasNoGroup:
		return "unknown"
	case len(f.members) == 0 && !f.heir.IsFinal() && f.heir.Doubt == nil:
		return "down"
	case len(s.Attention) > 0 && s.Attention[0].Severity == notice.Critical:
		return "degraded"
	case f.heir.IsFinal():
		return "retired"
	case s.Pause != nil || f.heir.Doubt != nil:
		return "paused"
	case f.isRebalancing || has("joining") || has("stopping"):
		return "rebalancing"
	case has("restoring"):
		return "restoring"
	case !has("running"):
		return "unknown"
	}
	return "running"
}

func (m *member) id() string { return cmp.Or(m.Process, m.ID) }

func (m *member) instance(tasks []Task) Instance {
	in := m.report.Instance
	in.ID, in.URL, in.Standbys = m.id(), m.Host, max(len(m.report.Standbys), len(m.Replicas))
	in.Name = cmp.Or(m.InstanceID, in.Name, nameOf(m.Host, m.Process), strings.TrimPrefix(m.ClientHost, "/"), m.ID)
	for _, t := range tasks {
		if t.Instance == in.ID {
			in.Tasks, in.Rate, in.Lag = in.Tasks+1, in.Rate+t.Rate, in.Lag+t.Lag
			in.LagUnknown = in.LagUnknown || t.LagUnknown
		}
	}
	return in
}

func nameOf(address, process string) string {
	if u, err := url.Parse(address); err == nil && u.Host != "" {
		return u.Host + strings.TrimSuffix(u.Path, "/")
	}
	return process[:min(8, len(process))]
}

// taskID translates a member's id of a task. Builds may number their sub-topologies differently.
func (f *facts) taskID(m *member, text string) rebalance.TaskID {
	id := parseTask(text)
	for _, own := range m.SubTopologies {
		if own.ID == id.Sub {
			if i := slices.IndexFunc(f.subs, sharesTopic(own)); i >= 0 {
				return rebalance.TaskID{Sub: f.subs[i].ID, Partition: id.Partition}
			}
		}
	}
	return id
}

func parseTask(text string) (id rebalance.TaskID) {
	_, _ = fmt.Sscanf(text, "%d_%d", &id.Sub, &id.Partition) // kolk has written it
	return id
}

func sharesTopic(a rebalance.SubTopology) func(rebalance.SubTopology) bool {
	return func(b rebalance.SubTopology) bool {
		return slices.ContainsFunc(a.Topics, func(topic string) bool { return slices.Contains(b.Topics, topic) })
	}
}

// tasks returns all tasks in order. Without a topology, each partition stands for a task.
func (f *facts) tasks() (out []Task) {
	free := "unowned"
	if f.isRebalancing {
		free = "unknown"
	}
	all, topics := make(map[rebalance.TaskID]Task), make(map[int][]string)
	for _, s := range f.subs {
		topics[s.ID] = s.Topics
		for _, topic := range s.Topics {
			for p := range f.partitions[topic] {
				all[rebalance.TaskID{Sub: s.ID, Partition: p}] = Task{State: free}
			}
		}
	}
	standbys := f.place(all)
	rates, counts := make(map[int]float64), make(map[int]float64)
	for id, t := range all {
		if len(t.Inputs) > 0 { // so it has a rate
			rates[id.Sub] += t.Rate
			counts[id.Sub]++
		}
	}
	copies := f.copies()
	for _, id := range slices.SortedFunc(maps.Keys(all), rebalance.TaskID.Compare) {
		t := all[id]
		t.ID, t.Sub, t.Partition, t.Standbys = id.String(), id.Sub, id.Partition, standbys[id]
		t.Copies = copies[t.ID]
		if counts[id.Sub] > 1 && rates[id.Sub] > 0 {
			t.Skew = t.Rate * counts[id.Sub] / rates[id.Sub]
		}
		out = append(out, f.withOffsets(t, topics[id.Sub]...))
	}
	if len(out) > 0 {
		return out
	}
	for _, topic := range slices.Sorted(maps.Keys(f.partitions)) {
		for _, p := range slices.Sorted(maps.Keys(f.partitions[topic])) {
			out = append(out, f.withOffsets(Task{ID: fmt.Sprint(topic, "/", p), Sub: -1, Partition: p, State: free}, topic))
		}
	}
	return out
}

// place gives tasks their owners, and returns their standbys. The group decides, because an evicted
// instance may still report its tasks.
func (f *facts) place(all map[rebalance.TaskID]Task) map[rebalance.TaskID][]Standby {
	for _, m := range f.members {
		state := "unknown"
		if m.report.Instance.State == "joining" && m.report.WasAssigned { // it has lost its membership, and the tasks with it
			state = "closed"
		}
		for _, id := range m.Tasks {
			all[f.taskID(&m, id.String())] = Task{Instance: m.id(), State: state}
		}
	}
	standbys := make(map[rebalance.TaskID][]Standby)
	for _, m := range f.members {
		for _, t := range m.report.Tasks {
			id := f.taskID(&m, t.ID)
			if all[id].Instance == "" || all[id].Instance == m.id() {
				all[id] = m.shown(t)
			}
		}
		for task, s := range m.report.Standbys {
			id := f.taskID(&m, task)
			s.Instance = m.id()
			standbys[id] = append(standbys[id], s)
		}
	}
	return standbys
}

// shown returns a task of the member's report as a Status has it.
func (m *member) shown(t Task) Task {
	t.Instance = m.id()
	isCutOff := slices.ContainsFunc(m.report.Notices, func(n notice.Notice) bool { return n.Kind == notice.Brokers })
	if t.State == "running" && isCutOff {
		t.State, t.Waiting = "stalled", "no broker answers"
	}
	for i, k := range t.HotKeys {
		t.HotKeys[i].Key = spelling.Unquoted(k.Key)
	}
	for i, e := range t.LargeEntries {
		t.LargeEntries[i].Key = spelling.Unquoted(e.Key)
	}
	for i, k := range t.LargeKeys {
		t.LargeKeys[i].Key = spelling.Unquoted(k.Key)
	}
	return t
}

// withOffsets adds what Kafka says of a task's inputs. The owner's lag is more recent than the
// committed offsets, but a task that stands still or has a backlog does not see new records.
func (f *facts) withOffsets(t Task, topics ...string) Task {
	isMeasured := len(t.Inputs) > 0
	keepsUp := float64(t.Lag) < 5*t.Rate
	t.LagUnknown = f.kafkaErr != nil
	var isLong, hasRemarks bool
	for _, topic := range topics {
		if of := f.partitions[topic]; !keepsUp && (of[t.Partition].isUnknown || len(of) == 0 && f.offsetsErr != nil) {
			t.LagUnknown = true
		}
		if _, ok := f.partitions[topic][t.Partition]; ok && !isMeasured {
			t.Inputs = append(t.Inputs, Input{Topic: topic})
		}
		m := f.partitions[topic][t.Partition].meta
		isLong, hasRemarks = isLong || m.IsLong(), hasRemarks || len(m.Writes)+len(m.Lost) > 0
		if len(m.Lost) > 0 { // only one input has them
			t.Lost = make(map[string]Lost)
			for reason, total := range m.Lost {
				t.Lost[reason] = Lost{total.Records, printable(time.UnixMilli(total.Last))}
			}
			delete(t.Lost, meta.Redated)
		}
	}
	t.LostUnknown = isLong && !hasRemarks // long metadata leaves the totals out
	var lag int64
	for i := range t.Inputs {
		in := &t.Inputs[i]
		left := f.partitions[in.Topic][t.Partition]
		if in.Partition, in.Committed = t.Partition, left.committed; !keepsUp {
			in.Lag = max(in.Lag, left.lag)
		}
		if !isMeasured && in.Lag > 0 && !left.at.IsZero() {
			t.LagSeconds = max(t.LagSeconds, time.Since(left.at).Seconds())
		}
		lag += in.Lag
	}
	t.Lag = max(t.Lag, lag)
	return t
}

func (f *facts) stores(tasks []Task) []Store {
	all := make(map[string]Store)
	for _, t := range tasks {
		for _, s := range t.Stores {
			sum := all[s.Name]
			all[s.Name] = Store{Name: s.Name, Bound: s.Bound, Entries: sum.Entries + s.Entries, Bytes: sum.Bytes + s.Bytes,
				Growth: sum.Growth + s.Growth}
		}
	}
	for _, m := range f.members {
		for _, g := range m.report.Globals {
			other := all[g.Name]
			restores := append(other.Restores, g.Restores...)
			lag, isUnknown := max(other.Lag, g.Lag), other.LagUnknown || g.LagUnknown
			if g.Entries < other.Entries {
				g = other
			}
			g.Restores, g.Lag, g.LagUnknown = restores, lag, isUnknown
			all[g.Name] = g
		}
	}
	return slices.SortedFunc(maps.Values(all), func(a, b Store) int { return cmp.Compare(a.Name, b.Name) })
}
