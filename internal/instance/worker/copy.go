package worker

import (
	"time"

	"github.com/kolkstreams/kolk/internal/instance/peercopy"
)

// copyPatience is how long a task waits for peers that send other copies. It is down meanwhile.
const copyPatience = time.Minute

// copyFromPeer fills open stores that are empty, if a peer has their files.
func (o *opener) copyFromPeer() error {
	isClosed, err := o.env.Copier.Fill(o.ctx, o.replica.Replica, peercopy.Options{Waiting: o.ctx, Patience: copyPatience})
	if !isClosed {
		return err
	}
	if err := o.readOffsets(); err != nil {
		return err
	}
	return o.replica.OpenFor(o.sub, o.logs, o.ofStores)
}
