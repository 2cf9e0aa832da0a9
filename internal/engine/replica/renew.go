package replica

import (
	"time"

	"github.com/kolkstreams/kolk/internal/state/diskimage"
)

// renewImage makes a checkpoint and its image due at once. Otherwise a power loss in the next
// minute would repeat the restore that has just ended.
func (r *Replica) renewImage() {
	images := diskimage.Of(r.disk)
	if images == nil {
		return
	}
	hasImages := images.Renew()
	if hasImages {
		r.checkpoints.began = time.Time{}
	}
}
