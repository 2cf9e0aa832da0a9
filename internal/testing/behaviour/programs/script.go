//go:build scenarios

package programs

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

var (
	in   = topology.NewTopic("in", serde.String(), serde.String())
	rows = topology.NewTopic("rows", serde.String(), serde.String())
	out  = topology.NewTopic("out", serde.String(), serde.String())
	few  = store.FiniteKeys(100_000)
)

// script writes a program with the topics in, rows and out. Its records have about the time at
// which they are written. A downtime covers all of them.
type script struct {
	*program
	now time.Time
}

func newScript(p *program, partitions int32, declare func(*topology.Builder)) *script {
	p.topics = []topicSpec{{"in", partitions, false}, {"rows", partitions, true}, {"out", 1, false}}
	p.Outputs["out"], p.HasOnlyDiskStores = Operators{}, true
	p.Story = fmt.Sprintf("%s, with %d partitions", p.Family, partitions)
	p.startAt = time.Date(2001, 1, 1, 0, 10, 0, 0, time.UTC)
	p.declare(func() *topology.Builder {
		b := topology.New()
		declare(b)
		return b
	})
	p.steps, p.backlog = []step{{}}, 1
	return &script{p, p.startAt}
}

// tell adds to the story.
func (s *script) tell(format string, args ...any) { s.Story += "; " + fmt.Sprintf(format, args...) }

// after begins the next step. What is put before the first call is there at the first start.
func (s *script) after(pause time.Duration) {
	s.steps = append(s.steps, step{pause: pause})
	s.now = s.now.Add(pause)
	if s.HasDowntime {
		s.downFrom, s.downTo = s.backlog, len(s.steps)
	}
}

// put adds a record to the step. An empty value is null.
func (s *script) put(topic topology.Topic[string, string], key, value string) *kgo.Record {
	r := s.place(&kgo.Record{Topic: topic.Name(), Key: []byte(key), Timestamp: s.now})
	if value != "" {
		r.Value = []byte(value)
	}
	last := &s.steps[len(s.steps)-1]
	last.records = append(last.records, r)
	return r
}
