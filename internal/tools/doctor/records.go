package doctor

import (
	"context"
	"fmt"

	"github.com/kolkstreams/kolk/internal/instance/keysample"
	"github.com/kolkstreams/kolk/internal/instance/writers"
	"github.com/kolkstreams/kolk/internal/notice"
)

func (x *examiner) otherWriters(ctx context.Context) error {
	found, seen, err := writers.Find(ctx, x.c.Cluster, x.SharedOutputs)
	x.warn(found, err)
	const remedy = "to see other applications, allow DESCRIBE on their groups and topics"
	for _, group := range seen.Denied {
		x.add(Unchecked, "group "+group, "these credentials may not describe a group", remedy)
	}
	x.ok = fmt.Sprint("no other kolk application is seen to write the outputs; other groups: ", seen.Groups)
	if seen.Outputs == 0 {
		x.ok = "no output must have a single writer"
	} else if seen.Groups == 0 && err == nil {
		x.add(Unchecked, "", "no other group is visible: there is none, or the ACLs hide them", remedy)
	}
	return nil
}

func (x *examiner) keys(ctx context.Context) error {
	seen, err := keysample.Look(ctx, x.c.Cluster)
	for _, refusal := range seen.Refusals {
		x.add(Problem, "topic "+refusal.Topic, refusal.Problem, refusal.Remedy)
	}
	x.warn(seen.Notices, err)
	for _, topic := range seen.Empty {
		x.add(Unchecked, "topic "+topic, "the sample of an input has no key", "")
	}
	for _, topic := range seen.Own {
		x.add(Unchecked, "topic "+topic, "an input with a partitioner of its own is not sampled", "")
	}
	if x.ok = fmt.Sprintf("none of %d sampled keys lies in a wrong partition", seen.Keys); seen.Keys == 0 {
		x.ok = "no input has several partitions and keys that must meet"
	}
	return nil
}

// warn notes the result of a look that finds no Problem: what it sees may be meant.
func (x *examiner) warn(found []notice.Notice, err error) {
	for _, n := range found {
		x.add(Warning, n.Subject, n.Problem, n.Remedy)
	}
	if !x.c.HasTopology() {
		x.add(Unchecked, "", "this needs the topology", ownBinary)
	} else if err != nil {
		x.add(Unchecked, "", "not all were checked: "+err.Error(), "")
	}
}
