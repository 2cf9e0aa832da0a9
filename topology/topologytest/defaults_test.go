package topologytest

import (
	"testing"

	"github.com/kolkstreams/kolk/internal/testing/defaults"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

func TestDefaultsOfTheLatestReleaseHold(t *testing.T) {
	b := topology.NewUnordered()
	b.Stream(topology.NewTopic("in", serde.String(), serde.String())).
		To(topology.NewTopic("out", serde.String(), serde.String()))
	o := Must(b.Build()).opts
	var list defaults.List
	list.Add("Partitions", o.partitions)
	list.Add("StartAt", o.start)
	list.Add("ManualCommit", o.manual)
	list.Add("MaxIdle", o.maxIdle)
	list.Add("MaxAhead", o.maxAhead)
	list.Add("CloseIdle", o.closeIdle)
	list.Add("RandomSpeeds", o.random)
	list.Check(t, "topologytest")
}
