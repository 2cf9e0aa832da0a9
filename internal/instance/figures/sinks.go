package figures

import (
	"time"

	"github.com/kolkstreams/kolk/internal/instance/report"
)

// ofSinks returns what adds a series for each partition of the SQL sinks.
func ofSinks(value func(report.SinkPartition) float64) func(*view) {
	return func(v *view) {
		for _, s := range v.Sinks {
			for _, p := range s.Partitions {
				v.taskStarted = p.Started
				v.set(value(p), s.Name, s.Topic, partition(p.Partition))
			}
		}
		v.taskStarted = time.Time{}
	}
}

// sinkNotices also covers a sink that has no partitions because it cannot join its group.
func (v *view) sinkNotices() {
	counts := make(map[string]int) // sinks of different topics may share a name
	for _, s := range v.Sinks {
		counts[s.Name] = 0
		for _, n := range v.Notices {
			if n.Node == s.Node() {
				counts[s.Name]++
			}
		}
	}
	for name, n := range counts {
		v.set(float64(n), name)
	}
}
