package takeover

import (
	"context"
	"os"
	"time"

	"github.com/kolkstreams/kolk/integration/kafka"
)

// DefaultSession is the default of kolk.Config.SessionTimeout.
const DefaultSession = 15 * time.Second

// Kills returns the pauses after kill -9 of one of two instances, with the default timeouts. Without
// standbys, the instance starts again at once, and the pause includes that start.
func (o Trial) Kills(ctx context.Context, c *kafka.Cluster, app, dir string) ([]time.Duration, error) {
	results, err := o.run(ctx, c, app, dir, DefaultSession, (*trial).killRound)
	return results[killed], err
}

func (t *trial) killRound() {
	if len(t.members) < 2 {
		t.start("")
	}
	t.settle()
	t.measure(atRest, func() {}) // shows how much of a pause is due to the machine
	t.measure(killed, func() {
		dir := t.endOldest((*member).Kill)
		if t.Standbys == 0 {
			t.start(dir)
		} else {
			t.check(os.RemoveAll(dir))
		}
	})
}
