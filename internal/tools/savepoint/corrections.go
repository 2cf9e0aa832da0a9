package savepoint

import (
	"context"
	"time"

	"github.com/kolkstreams/kolk/internal/instance/correction"
)

// clockMargin is how far the clocks of an instance and of `savepoint create` may differ.
const clockMargin = time.Minute

// Journal carries the corrections of an application through a restore.
type Journal interface {
	// Repeat leaves the rows of erased keys out of a plan, or refuses the plan.
	Repeat(context.Context, *Plan) error
	// Copy gives the restored application its journal. No instance can start before it returns.
	Copy(context.Context) error
}

func (p *Plan) repeatJournal(ctx context.Context) error {
	if p.o.Journal == nil {
		return nil
	}
	return p.o.Journal.Repeat(ctx, p)
}

func (p *Plan) copyJournal(ctx context.Context) error {
	if p.o.Journal == nil {
		return nil
	}
	return p.o.Journal.Copy(ctx)
}

func (m *Manifest) setJournal(entries []correction.Entry) {
	m.Journal, m.isJournaled = entries, make(map[string]bool)
	for _, e := range entries {
		m.isJournaled[e.ID] = true
	}
}

// Includes reports whether a correction came before the savepoint.
func (m *Manifest) Includes(e correction.Entry) bool {
	includes, _ := m.Order(e)
	return includes
}

// Order is Includes, and says whether that is sure. Without a journal in the savepoint, the times
// decide, which are from two machines. So if they are close, the offsets of the task decide, unless
// those are the same.
func (m *Manifest) Order(e correction.Entry) (includes, isSure bool) {
	if m.Journal != nil {
		return m.isJournaled[e.ID], true
	}
	isEarlier := e.Time.Before(m.Created)
	if m.Created.Sub(e.Time).Abs() > clockMargin {
		return isEarlier, true
	}
	for topic, next := range e.Offsets {
		if saved := m.Topic(topic).Committed(e.Partition).Next; min(saved, next) >= 0 && saved != next {
			return saved > next, true
		}
	}
	return isEarlier, false
}
