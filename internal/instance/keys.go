package instance

import (
	"github.com/kolkstreams/kolk/internal/engine/keycheck"
	"github.com/kolkstreams/kolk/internal/instance/keysample"
)

func (in *Instance) newSampler() *keysample.Sampler {
	return keysample.New(in.env.Context, in.env.Cluster, func(topic string) int32 { return in.globals.Partitions(topic) })
}

// watchKeys ends the instance if its inputs turn out not to meet. They may have been empty at the
// start.
func (in *Instance) watchKeys() {
	in.Fail(in.keys.Watch(func() []keycheck.PartitionCheck {
		now := in.env.Observer.Snapshot()
		return now.PartitionChecks()
	}))
}
