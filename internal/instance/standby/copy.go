package standby

import (
	"context"
	"errors"
	"time"

	"github.com/kolkstreams/kolk/internal/instance/peercopy"
)

// copyPatience is how long a standby waits for peers that send other copies. A new instance may
// need all the state of one peer, and its replays would run one at a time too.
const copyPatience = 30 * time.Minute

// errReopen ends a round without a failure. The next one has offsets that are newer than the copy.
var errReopen = errors.New("the stores were closed after a copy")

// copyFromPeer fills open stores that are empty, if a peer has their files. After a promotion, a
// download continues for the task.
func (b *standby) copyFromPeer(ctx context.Context) error {
	waits, stop := context.WithCancel(b.wanted)
	defer stop()
	defer context.AfterFunc(ctx, stop)()
	isClosed, err := b.env.Copier.Fill(ctx, b.lease.Replica, peercopy.Options{Waiting: waits, Patience: copyPatience,
		Progress: func() { b.update(func() { b.progressAt = time.Now() }) }})
	if isClosed {
		return errReopen
	}
	return err
}
