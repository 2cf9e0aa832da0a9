package doctor

import (
	"context"

	"github.com/kolkstreams/kolk/internal/instance/writers"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/tools/keysample"
)

func (x *examiner) otherWriters(ctx context.Context) error {
	x.warn(writers.Find(ctx, x.c.Cluster, x.SharedOutputs))
	return nil
}

func (x *examiner) keys(ctx context.Context) error {
	x.warn(keysample.Notices(ctx, x.c.Cluster))
	return nil
}

// warn notes the result of a look that finds no Problem: what it sees may be meant.
func (x *examiner) warn(found []notice.Notice, err error) {
	for _, n := range found {
		x.add(Warning, n.Subject, n.Problem, n.Remedy)
	}
	if !x.c.HasTopology() {
		x.add(Unchecked, "", "this needs the topology", ownBinary)
	} else if err != nil {
		x.add(Unchecked, "", "not all were checked: "+err.Error(), "")
	}
}
