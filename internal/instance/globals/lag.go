package globals

import (
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

const measureEvery = 15 * time.Second

// watchLag reports the lag of the tables until they are closed. The follower cannot do that: it
// may hang in a hook, and a failed fetch does not tell where the topic ends.
func (g *Tables) watchLag(decls []*graph.GlobalTable) {
	for retry.Sleep(g.ctx, measureEvery) {
		// Each leader gets one request for all tables. An error only leaves ends out.
		ends, _ := g.env.Cluster.SurveyEnds(g.ctx, g.followed(decls))
		for i, t := range g.tables {
			t.observer.Measured(t.queried.lag(decls[i].Topic, ends))
		}
	}
}

// followed returns each partition of the tables once. Brokers refuse one that is listed twice.
func (g *Tables) followed(decls []*graph.GlobalTable) (all []progress.TopicPartition) {
	var topics []string
	for _, decl := range decls {
		topics = append(topics, decl.Topic)
	}
	slices.Sort(topics)
	for _, topic := range slices.Compact(topics) {
		for p := range g.Partitions(topic) {
			all = append(all, progress.TopicPartition{Topic: topic, Partition: p})
		}
	}
	return all
}

// lag returns how many offsets of the topic have yet to reach the table and its hooks. If an end is
// not known, lag is that of the other partitions.
func (q *queried) lag(topic string, ends *progress.Survey) (lag int64, isKnown bool) {
	isKnown = true
	for p, next := range *q.next.Load() {
		end, ok := ends.End(progress.TopicPartition{Topic: topic, Partition: int32(p)})
		lag, isKnown = lag+max(0, end-next), isKnown && ok
	}
	return lag, isKnown
}
