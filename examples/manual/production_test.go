package manual

import (
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/topology"
)

var _ = func() kolk.Config {
	config := kolk.Config{
		Application: "shop",
		InternalTopics: kolk.InternalTopics{
			Replicas: 3,
			Config:   map[string]string{"min.insync.replicas": "2"},
		},
		Standbys:       1,
		MaxAhead:       time.Minute, // drop records from producers with a wrong clock
		OnDecodeError:  topology.DeadLetter("bad-orders").AtMost(100, time.Minute),
		OnProcessError: topology.DeadLetter("bad-orders").AtMost(100, time.Minute),
	}
	return config
}
