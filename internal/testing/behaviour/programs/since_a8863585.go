//go:build scenarios

package programs

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/testing/catalog"
	"github.com/kolkstreams/kolk/topology"
)

// The catalogue uses all operators of the latest release, so earlier ones cannot compile it.
func init() {
	operators := append(catalog.ReleasedOperators(), "Stream.Repartition/RepartitionAs")
	families = append(families, family{name: "catalogue", share: 49, draw: drawnCase, operators: operators})
}

// drawnCase is a case of the catalogue, which decides on Ordered itself.
func drawnCase(p *program, r *rand.Rand) {
	c := catalog.DrawReleased(p.Seed)
	p.Story, p.IsOrdered, p.patience = c.String(), c.IsOrdered, c.Patience
	p.config.MaxIdle, p.config.CloseIdle, p.config.MaxAhead = c.MaxIdle, c.CloseIdle, c.MaxAhead
	callTime := oneOf(r, time.Millisecond, 50*time.Millisecond)
	p.build = func() (*topology.Topology, error) {
		return c.Build(catalog.Hooks{Call: func(context.Context, string) error {
			time.Sleep(callTime)
			return nil
		}})
	}
	for _, t := range c.Topics {
		p.topics = append(p.topics, topicSpec{t.Name, t.Partitions, t.IsCompact})
		if t.IsOutput {
			p.Outputs[t.Name] = c.OperatorsBefore(t.Name)
		}
	}
	p.steps = []step{{records: onWire(c.BeforeStart())}}
	for i, b := range c.Bursts {
		p.steps = append(p.steps, step{pause: b.Pause, records: onWire(c.OnWire(i))})
	}
	p.backlog = 2 // with the first burst
	if c.IsLive() {
		p.backlog, p.startAt = 1, catalog.LiveStart.Add(-settleTime)
	}
	p.drawDowntime(r)
}

func onWire(records []catalog.Record) (all []*kgo.Record) {
	for _, r := range records {
		all = append(all, &kgo.Record{Topic: r.Topic, Partition: r.Partition, Key: r.Key, Value: r.Value,
			Timestamp: time.UnixMilli(r.Time)})
	}
	return all
}
