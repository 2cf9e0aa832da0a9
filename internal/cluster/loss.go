package cluster

import (
	"fmt"

	"github.com/kolkstreams/kolk/internal/engine/upgrade"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/state"
)

// A broker loses acknowledged records if a replica that lacks them becomes leader
// (unclean.leader.election.enable), or if the disks of all replicas are lost. New records then take
// their offsets. The application goes on with the new ones, and Health says what is gone.

// LossRemedy says how to prevent that a broker loses records.
const LossRemedy = "set unclean.leader.election.enable=false, and min.insync.replicas=2 with three replicas, " +
	"to prevent the next loss"

// LostChanges sets a notice for a changelog, or a topic that serves as one, that has lost its last
// records: a restore does not find the changes.
func (c *Cluster) LostChanges(d *state.Decl, topic string, partition int32, from int64) {
	c.Notice(notice.Notice{Kind: notice.DataLoss, Store: d.Name,
		Subject: fmt.Sprintf("changelog %s/%d, offset %d", topic, partition, from),
		Problem: fmt.Sprintf("the broker lost the changes of store %q from offset %d on; "+
			"a restore finds older values of their keys, until the keys change again", d.Name, from),
		Remedy: "if that matters, " + upgrade.Reset + "; " + LossRemedy})
}
