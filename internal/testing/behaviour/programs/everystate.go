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

const statePrefix = application + "."

// newEveryState begins a program with the topology whose stored bytes the releases have recorded.
func newEveryState(p *program) {
	p.declare(func() *topology.Builder { return everystate.Topology(application, func(_, _ string) {}) })
	for name := range strings.FieldsSeq("out events prices rates owners shops names") {
		isTable := name != "out" && name != "events"
		p.topics = append(p.topics, topicSpec{statePrefix + name, everystate.Partitions, isTable})
	}
	p.Outputs[statePrefix+"out"] = Operators{"everystate.Topology": nil}
	p.startAt = time.Unix(1_700_000_000, 0).AddDate(0, 1, 0)

	var names step
	for key := byte('A'); key <= 'Z'; key += 2 {
		names.records = append(names.records, p.place(&kgo.Record{Topic: statePrefix + "names", Key: []byte{key},
			Value: []byte{'n', key}, Timestamp: p.startAt.AddDate(-1, 0, 0)}))
	}
	p.steps, p.backlog = []step{names}, 1
}

// everyState has the input of the recordings. The seed rounds its times, and turns some rows into
// deletes.
func everyState(p *program, r *rand.Rand) {
	newEveryState(p)
	unit, pause := oneOf(r, time.Second, 5*time.Second), oneOf(r, 200*time.Millisecond, 2*time.Second)
	p.Story = fmt.Sprintf("everystate.Topology; times are rounded to %v, and steps are %v apart", unit, pause)
	for i := range everystate.Steps {
		records := everystate.Input(application, i)
		for _, record := range records {
			p.place(record)
			record.Timestamp = record.Timestamp.Truncate(unit)
			if record.Topic != statePrefix+"events" && r.IntN(8) == 0 {
				record.Value = nil
			}
		}
		p.steps = append(p.steps, step{pause: pause, records: records})
	}
	p.drawDowntime(r)
}

// disorder runs everystate.Topology on 400 events with three keys. About a third of the events are
// delayed by 4 to 29 seconds, so some are within the graces and others are late. A case of the
// catalogue has too few records to reach each branch that an operator has for them.
func disorder(p *program, r *rand.Rand) {
	newEveryState(p)
	p.Story = "everystate.Topology, with events that are out of order"
	now := time.Unix(1_700_000_000, 0)
	for range 4 {
		s := step{pause: time.Second}
		for range 100 {
			now = now.Add(oneOf[time.Duration](r, 0, 1, 1, 2, 5) * time.Second)
			lag := oneOf[time.Duration](r, 0, 0, 0, 0, 0, 0, 4, 12, 29)*time.Second + oneOf(r, 0, 0, time.Millisecond)
			value := fmt.Appendf(nil, "%c%d", oneOf(r, []byte("aabbcdef")...), r.IntN(100))
			s.records = append(s.records, p.place(&kgo.Record{Topic: statePrefix + "events",
				Key: []byte(oneOf(r, "A", "B", "C")), Value: value, Timestamp: now.Add(-lag)}))
		}
		p.steps = append(p.steps, s)
	}
	p.drawDowntime(r)
}
