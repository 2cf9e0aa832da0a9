//go:build scenarios

package simulator

import (
	"math/rand/v2"
	"time"

	"github.com/kolkstreams/kolk/internal/testing/catalog"
	"github.com/kolkstreams/kolk/store"
)

const readInBacklog = "a read with a token behind a backlog"

// pileUp gives every second round of callers a backlog, and returns its token. Inputs and internal
// topics become readable one by one, some only after a read has timed out.
func (s *run) pileUp(r *rand.Rand, from []catalog.Record) (all store.Token) {
	if r.IntN(2) == 0 {
		return ""
	}
	longest := pick(r, 2*time.Second, 10*time.Second, 40*time.Second)
	s.tell("callers meet a backlog, for up to %v", longest)
	for _, p := range s.partitions(true) {
		if r.IntN(3) > 0 {
			s.net.add(upTo(r, longest), fault{name: "slow partition", keys: readKeys[:1], rewrite: p.noLeader})
		}
	}
	s.hinder(longest)
	s.moving.Go(func() { s.sleep(longest) }) // so that the stores are compared at rest
	for range 10 + r.IntN(30) {
		all = all.And(s.send(r, pick(r, from...)))
	}
	return all
}
