package rebalance

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// ErrMissingTopic is wrapped by the error of [Assignment.Err] if the topology reads topics that do
// not exist.
var ErrMissingTopic = errors.New("topic does not exist")

// Peer is one member of the group, with its partitions.
type Peer struct {
	Process string // id of the process, the same after a restart
	Host    string // address for queries, empty if it has none
	Rack    string // empty if unknown
	// Active has the partitions whose tasks the process runs, by topic.
	Active map[string][]int32
	// Standby has the partitions for which the process keeps standbys or warm-ups, warm or not.
	// It is empty while the process has another build than the one that runs.
	Standby map[string][]int32
}

// Assignment is the result of a rebalance for one member.
type Assignment struct {
	// Tasks has the tasks of this member, in order. Their sub-topologies have the numbers of
	// [Config.SubTopologies].
	Tasks []TaskID
	// Replicas has the standbys and warm-ups that this member is to keep open, in order. None of them
	// is in Tasks. During [Listener.Revoked], it already says which revoked tasks stay as replicas.
	Replicas []TaskID
	// Incoming has those of Replicas whose tasks will move here, in order.
	Incoming []TaskID
	// Settled means that in the whole group no task is withheld, no member is leaving, and no replica
	// is loading.
	Settled bool
	// Peers has all members of the group, including this one, ordered by process. Members whose
	// data the leader could not read are missing.
	Peers []Peer
	// Missing has the topics that do not exist. The sub-topologies that read them get no new tasks.
	Missing []string
	// Matches is what [Config.Matches] has returned on the leader.
	Matches map[string][]string
	// Withheld is the number of partitions in the whole group that nobody runs at the moment,
	// because their owner is giving them up. Another rebalance follows by itself.
	Withheld int
	// Rejoin means that the caller must call ForceRebalance on the client. This happens when a
	// static member restarts, because the broker then repeats the old assignment. Without
	// ForceRebalance, the group would not know the member's new topology, or would wait for
	// partitions that the member should give up.
	Rejoin bool
	// MinVersion is the oldest version of the user data among all members, including this one. So a
	// member can wait with a new behavior until no older member can get its tasks. It is 0 if that is
	// not known: under a leader before version 3, or if the leader cannot read some member.
	MinVersion int
}

// Err returns an error that names the topics in Missing, or nil. It wraps [ErrMissingTopic].
func (a *Assignment) Err() error {
	if len(a.Missing) == 0 {
		return nil
	}
	return fmt.Errorf("rebalance: assigning tasks: %w: %s; create each of them, and the group assigns the tasks",
		ErrMissingTopic, strings.Join(a.Missing, ", "))
}

// Owner returns the member whose task reads the partition. It returns false if there is none, for
// example between the phases of a rebalance.
func (a *Assignment) Owner(topic string, partition int32) (Peer, bool) {
	for _, p := range a.Peers {
		if _, ok := slices.BinarySearch(p.Active[topic], partition); ok {
			return p, true
		}
	}
	return Peer{}, false
}

// newAssignment returns the Assignment of a member with the given partitions.
func newAssignment(d *syncData, own map[string][]int32, subs []SubTopology) *Assignment {
	a := &Assignment{Missing: d.missing, Matches: d.matches, Withheld: d.withheld, MinVersion: int(d.minVersion)}
	expand := func(sets []partitionSet) map[string][]int32 {
		m := make(map[string][]int32, len(sets))
		for _, s := range sets {
			m[d.topics[s.topic]] = s.partitions
		}
		return m
	}
	for _, p := range d.peers {
		a.Peers = append(a.Peers, Peer{Process: p.process, Host: p.host, Rack: p.rack, Active: expand(p.active),
			Standby: expand(p.standby)})
	}
	for _, s := range subs {
		for _, topic := range s.Topics {
			for _, p := range own[topic] {
				a.Tasks = append(a.Tasks, TaskID{s.ID, p})
			}
		}
	}
	slices.SortFunc(a.Tasks, TaskID.Compare)
	a.Tasks = slices.Compact(a.Tasks)
	return a
}
