package keysample

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/internal/engine/keycheck"
	"github.com/kolkstreams/kolk/internal/notice"
)

const reportWithin = 30 * time.Second // for all topics

// Report is what the samples of all inputs show.
type Report struct {
	Refusals []*changelog.TopicError // those that a start would return
	Notices  []notice.Notice         // about other inputs with keys in wrong partitions
	Keys     int
	Empty    []string // inputs that gave no key
	Own      []string // inputs that were left out, because their partitioner is not known
}

// Look samples the inputs whose keys must meet state, unless a function of the user partitions
// them. It changes nothing. The error names an input that could not be sampled.
func Look(ctx context.Context, c *cluster.Cluster) (r Report, err error) {
	ctx, cancel := context.WithTimeout(usertopic.DryRun(ctx), reportWithin)
	defer cancel()
	groups := groupsOf(c)
	for _, id := range slices.Sorted(maps.Keys(groups)) {
		g := groups[id]
		switch {
		case g.hasOnePartition():
			continue
		case g.hasFunction():
			r.Own = append(r.Own, g.users()...)
			continue
		}
		for _, in := range g {
			if in.reading != nil && in.partitions < 1 { // it does not exist
				r.Empty = append(r.Empty, in.topic)
			}
		}
		g = slices.DeleteFunc(g, func(in input) bool { return in.reading != nil && in.partitions < 1 })
		found, readErr := g.read(ctx, c, nil, 0, false)
		if readErr != nil {
			err = cmp.Or(err, readErr)
			continue
		}
		r.add(found)
	}
	return r, err
}

func (r *Report) add(found *sample) {
	for _, check := range found.checks {
		r.Keys += int(check.Sampled)
		if check.Sampled == 0 {
			r.Empty = append(r.Empty, check.Topic)
		}
	}
	if refusal := found.conflict(); refusal != nil {
		r.Refusals = append(r.Refusals, refusal)
	} else {
		r.Notices = append(r.Notices, keycheck.KeyNotices(found.checks)...)
	}
}
