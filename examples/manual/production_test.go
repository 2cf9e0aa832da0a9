package manual

import (
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/topology"
)

var _ = func() kolk.Config {
	config := kolk.Config{
		Application:    "shop",
		Standbys:       1,
		OnDecodeError:  topology.DeadLetter("bad-orders").AtMost(100, time.Minute),
		OnProcessError: topology.DeadLetter("bad-orders").AtMost(100, time.Minute),
	}
	return config
}
