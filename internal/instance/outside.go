package instance

import (
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/rebalance"
)

// Cluster returns the connection to the brokers, which closes with the instance.
func (in *Instance) Cluster() *cluster.Cluster { return in.env.Cluster }

// Peers returns the members of the group at the last assignment, including this one.
func (in *Instance) Peers() []rebalance.Peer { return in.assignment().Peers }
