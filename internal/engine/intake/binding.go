package intake

import (
	"context"
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/serde"
)

// Without these limits, each record would wait for a schema registry that is down, although the
// caller's serde may not need it.
const (
	bindWithin  = 5 * time.Second
	rebindAfter = 30 * time.Second
)

// binding is the result of an attempt to bind the serdes of a source.
type binding struct {
	decoder graph.Decoder
	err     error
	at      time.Time
}

// decoder binds the serdes at their first use. Its error is a serde.Outage, because it says nothing
// about a record.
func (t *Topic) decoder() (graph.Decoder, error) {
	last := t.binding.Load()
	if last != nil {
		if last.err == nil || time.Since(last.at) < rebindAfter {
			return last.decoder, last.err
		}
	}
	use := serde.Copies
	if t.hasTasks {
		use = serde.Reads
	}
	// As in a task, the context outlasts Bind: a serde may keep it to look up schemas.
	ctx, cancel := context.WithCancel(t.forSerdes())
	overdue := time.AfterFunc(bindWithin, cancel)
	decoder, err := t.Serdes.Reading.Bind(ctx, t.name, use)
	isInTime := overdue.Stop()
	if !isInTime {
		err = fmt.Errorf("bind the serdes: %w", context.DeadlineExceeded)
	}
	if err != nil {
		cancel()
		err = &serde.Outage{Err: err}
		t.binding.CompareAndSwap(last, &binding{err: err, at: time.Now()}) // another call may have succeeded
		return nil, err
	}
	t.binding.Store(&binding{decoder: decoder})
	return decoder, nil
}
