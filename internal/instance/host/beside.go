package host

import (
	"context"
	"time"
)

// stopWithin limits the wait for the functions of Beside, which may be in a user's code.
const stopWithin = 5 * time.Second

// StartBeside starts the functions of Beside. stop waits for their end: a sink must leave its group
// before the process exits, or its partitions wait for the session timeout.
func (in *Inside) StartBeside(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	ended := make(chan struct{}, len(in.Beside))
	for _, f := range in.Beside {
		go func() {
			f(ctx)
			ended <- struct{}{}
		}()
	}
	return func() {
		cancel()
		limit := time.After(stopWithin)
		for range cap(ended) {
			select {
			case <-ended:
			case <-limit:
				return
			}
		}
	}
}
