//go:build scenarios

package programs

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/testing/everystate"
	"github.com/kolkstreams/kolk/topology"
)

// everyState is the application whose stored bytes the releases have recorded. The seed rounds the
// times of its input, and turns some rows into deletes.
func everyState(p *program, r *rand.Rand) {
	const prefix = application + "."
	unit, pause := oneOf(r, time.Second, 5*time.Second), oneOf(r, 200*time.Millisecond, 2*time.Second)
	p.Story = fmt.Sprintf("everystate.Topology; times are rounded to %v, and steps are %v apart", unit, pause)
	p.declare(func() *topology.Builder { return everystate.Topology(application, func(_, _ string) {}) })
	for name := range strings.FieldsSeq("out events prices rates owners shops names") {
		p.topics = append(p.topics, topicSpec{prefix + name, everystate.Partitions, name != "out" && name != "events"})
	}
	p.Operators[prefix+"out"] = []string{"everystate.Topology"}
	p.startAt = time.Unix(1_700_000_000, 0).AddDate(0, 1, 0)

	var names step
	for key := byte('A'); key <= 'Z'; key += 2 {
		names.records = append(names.records, p.place(&kgo.Record{Topic: prefix + "names", Key: []byte{key},
			Value: []byte{'n', key}, Timestamp: p.startAt.AddDate(-1, 0, 0)}))
	}
	p.steps, p.backlog = []step{names}, 1
	for i := range everystate.Steps {
		records := everystate.Input(application, i)
		for _, record := range records {
			p.place(record)
			record.Timestamp = record.Timestamp.Truncate(unit)
			if record.Topic != prefix+"events" && r.IntN(8) == 0 {
				record.Value = nil
			}
		}
		p.steps = append(p.steps, step{pause, records})
	}
	p.drawDowntime(r)
}
