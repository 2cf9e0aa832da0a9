package rebalance

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Description is what the group's coordinator knows of a member.
type Description struct {
	// These are from the member's [Config].
	Process, Host, Rack string
	Workers             int
	SubTopologies       []SubTopology
	// Version is the version of the member's user data. Releases up to 0.2.0 have version 1.
	Version int
	// IsLeaving means that the member drains.
	IsLeaving bool
	// Tasks and Replicas are as in [Assignment].
	Tasks, Replicas []TaskID
}

// Describe decodes a member in a response to DescribeGroups. The assignment may be nil.
func Describe(joined *kmsg.ConsumerMemberMetadata, assigned *kmsg.ConsumerMemberAssignment) (Description, error) {
	d, err := readJoinData(joined.UserData)
	if err != nil {
		return Description{}, fmt.Errorf("rebalance: reading the subscription of a member: %w", err)
	}
	out := Description{Process: d.process, Host: d.host, Rack: d.rack, Workers: d.workers, SubTopologies: d.subs,
		Version: int(joined.UserData[0]), IsLeaving: d.isLeaving}
	if assigned == nil {
		return out, nil
	}
	own := make(map[string][]int32)
	for _, t := range assigned.Topics {
		own[t.Topic] = t.Partitions
	}
	out.Tasks = newAssignment(&syncData{}, own, d.subs).Tasks
	if plan, err := readSyncData(assigned.UserData); err == nil { // the leader may be newer
		out.Replicas = plan.replicas
	}
	return out, nil
}
