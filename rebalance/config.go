package rebalance

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
)

// DefaultProtocol is the name of the group's protocol if [Config.Protocol] is empty.
const DefaultProtocol = "kolk"

const maxWorkers = 1024

// SubTopology describes one sub-topology of a member to the group.
type SubTopology struct {
	// ID is the number of the sub-topology in this member's topology. Other members may have other
	// numbers: the group compares topics and fingerprints.
	ID int
	// Fingerprint must be equal in two builds if a task of one can take over from a task of the
	// other, and only then.
	Fingerprint uint64
	// Topics has the full names of the source and repartition topics that the sub-topology reads.
	// There is at least one. No other sub-topology reads the same topic.
	Topics []string
	// Stateful means that the tasks have stores.
	Stateful bool
}

// Config configures a [Balancer].
type Config struct {
	// Protocol is the name of the group's protocol. It must be the same for all members. Empty
	// means [DefaultProtocol].
	Protocol string
	// Process is the id of this process. It is required, must be unique, and must be the same after
	// a restart.
	Process string
	// Host is the address for queries from other members. It may be empty.
	Host string
	// Rack is the rack of the process. It may be empty. Standbys go to other racks than their task
	// where possible.
	Rack string
	// Workers is the number of workers. A process with twice the workers gets twice the tasks. Less
	// than 1 counts as 1. More than 1024 is an error.
	Workers int
	// SubTopologies has all sub-topologies with tasks. At least one is required.
	SubTopologies []SubTopology
	// Positions returns how complete the local state of each task is: the sum of the changelog offsets
	// that its stores have reached. It includes tasks that do not run. It is called at each request to
	// join. It must not wait for the group, because the group waits for it. Nil means that there is no
	// local state.
	Positions func() map[TaskID]int64
	// Grades returns the grade of each stateful task and each replica that is open here. A missing
	// entry counts as Loading. Many goroutines call it, and it must not wait for the group. Call
	// [Membership.Report] when the result changes.
	//
	// Nil means that the member keeps no replicas. Tasks then move to it without a warm-up.
	Grades func() map[TaskID]Grade
	// Standbys is the number of standbys of each stateful task. If members differ, the largest counts.
	Standbys int
	// Matches returns the topics that match each pattern of the topology. They are not assigned, but
	// are in the subscription, so that brokers keep their offsets. All members get the result of
	// the leader. It must not wait for the group. Nil means that there are no patterns.
	Matches func() map[string][]string
	// Logger gets the decisions of the leader, and problems with other members. Nil means that
	// nothing is logged.
	Logger *slog.Logger
}

// validate returns all faults of c, joined into one error.
func (c *Config) validate() error {
	var errs []error
	fault := func(format string, args ...any) {
		errs = append(errs, fmt.Errorf("rebalance: "+format, args...))
	}
	if c.Process == "" {
		fault("Config.Process is empty; set the id that the process keeps over restarts")
	}
	if c.Workers > maxWorkers {
		fault("Config.Workers is %d; a process can have %d at most", c.Workers, maxWorkers)
	}
	if c.Standbys < 0 {
		fault("Config.Standbys is %d; give a count, or zero for none", c.Standbys)
	}
	if len(c.SubTopologies) == 0 {
		fault("Config.SubTopologies is empty; a member without sub-topologies has nothing to run")
	}
	ids := make(map[int]bool)
	readers := make(map[string]int)
	for _, s := range c.SubTopologies {
		if s.ID < 0 || s.ID > math.MaxInt32 {
			fault("sub-topology %d: the id is out of range", s.ID)
		}
		if ids[s.ID] {
			fault("there are two sub-topologies %d", s.ID)
		}
		ids[s.ID] = true
		if len(s.Topics) == 0 {
			fault("sub-topology %d reads no topic, so it has no tasks; leave it out", s.ID)
		}
		for _, topic := range s.Topics {
			if topic == "" {
				fault("sub-topology %d: a topic name is empty", s.ID)
			} else if other, taken := readers[topic]; taken {
				fault("topic %q is read by sub-topologies %d and %d; a topic belongs to one", topic, other, s.ID)
			}
			readers[topic] = s.ID
		}
	}
	return errors.Join(errs...)
}
