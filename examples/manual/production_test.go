package manual

import (
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/topology"
)

var _ = func() (*topology.Builder, kolk.Config) {
	b := topology.NewStrict(2 * time.Second) // the longest time from an event until it is in Kafka
	config := kolk.Config{
		Application:    "shop",
		Standbys:       1,
		OnDecodeError:  topology.DeadLetter("bad-orders").AtMost(100, time.Minute),
		OnProcessError: topology.DeadLetter("bad-orders").AtMost(100, time.Minute),
	}
	return b, config
}
