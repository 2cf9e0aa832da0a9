package current

import (
	"context"

	"github.com/kolkstreams/kolk/serde"
)

// A function of the application may depend on the context of Run, which has ended during a drain.
// Its failure then says nothing about the record. So it counts as an outage, to which no policy
// applies, and ends the drain. The next owner of the task processes the record.

// EndDrain ends the drain of the instance, and reports whether one has begun.
type EndDrain func(cause error) bool

type drainKey struct{}

// WithDrain returns a context for tasks and global tables, whose failures are passed to end.
func WithDrain(ctx context.Context, end EndDrain) context.Context {
	return context.WithValue(ctx, drainKey{}, end)
}

// DrainOf returns what WithDrain was given, or nil. ctx may be nil.
func DrainOf(ctx context.Context) (end EndDrain) {
	if ctx != nil {
		end, _ = ctx.Value(drainKey{}).(EndDrain)
	}
	return end
}

// Ends ends the drain because of a failure, and reports whether one had begun. end may be nil.
func (end EndDrain) Ends(cause error) bool { return end != nil && end(cause) }

// Excuse returns a failure as an outage if the instance drains, and otherwise as it is.
func (end EndDrain) Excuse(err error) error {
	if end.Ends(err) {
		return &serde.Outage{Err: err}
	}
	return err
}

// Drain returns Config.Drain.
func (c *Record) Drain() EndDrain { return c.config.Drain }
