//go:build scenarios

package overview

import (
	"testing"

	"github.com/kolkstreams/kolk/internal/instance/report"
)

func TestTheLagOfASinkIsKnownOnceEachPartitionIsMeasured(t *testing.T) {
	sink := func(total int, measured ...bool) report.SinkState {
		s := report.SinkState{Name: "copy", Total: total}
		for _, is := range measured {
			s.Partitions = append(s.Partitions, report.SinkPartition{IsMeasured: is})
		}
		return s
	}
	type instances = [2][]report.SinkState
	for name, c := range map[string]struct {
		sinks     instances
		isUnknown bool
	}{
		"shared":                      {instances{{sink(2, true)}, {sink(2, true)}}, false},
		"an instance is idle":         {instances{{sink(2, true, true)}, {sink(0)}}, false},
		"two topics":                  {instances{{sink(1, true), sink(1)}, {sink(1), sink(1, true)}}, false},
		"not measured":                {instances{{sink(2, true)}, {sink(2, false)}}, true},
		"no owner":                    {instances{{sink(2, true)}, {sink(2)}}, true},
		"an instance gives no report": {instances{{sink(2, true)}}, true},
		"no topic":                    {instances{{sink(0)}, {sink(0)}}, true},
		"no second topic":             {instances{{sink(1, true), sink(0)}}, true},
	} {
		f := healthy(2)
		for i, sinks := range c.sinks {
			f.members[i].report.Nodes = make(map[string]NodeStats)
			addSinks(f.members[i].report.Nodes, sinks)
		}
		same(t, name, f.status(joined).Nodes["sink copy"].LagUnknown, c.isUnknown)
	}
}
