package figures

import (
	"time"

	"github.com/kolkstreams/kolk/internal/instance/report"
)

// ofSinks returns what adds a series for each partition of the SQL sinks that has a value.
func ofSinks(value func(report.SinkPartition) (float64, bool)) func(*view) {
	return func(v *view) {
		for _, s := range v.Sinks {
			for _, p := range s.Partitions {
				if x, ok := value(p); ok {
					v.taskStarted = p.Started
					v.set(x, s.Name, s.Topic, partition(p.Partition))
				}
			}
		}
		v.taskStarted = time.Time{}
	}
}

// hasLag is false for a 0 that only means unknown. A lower bound stays, so that its alert lasts.
func hasLag(p report.SinkPartition) bool { return p.IsMeasured || p.Lag > 0 }

func sinkLag(p report.SinkPartition) (float64, bool)     { return float64(p.Lag), hasLag(p) }
func sinkBehind(p report.SinkPartition) (float64, bool)  { return p.Behind.Seconds(), hasLag(p) }
func sinkRetries(p report.SinkPartition) (float64, bool) { return float64(p.Retries), true }
func sinkRows(p report.SinkPartition) (float64, bool)    { return float64(p.Rows), true }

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
