package store

import (
	"context"
	"sync"
	"time"

	"github.com/kolkstreams/kolk/internal/state/stale"
)

// AllowStale returns a context with which readers turn to a standby or a warm-up while the owner of
// a partition is dead, frozen, restoring or moving. Its result has every commit that ended more
// than maxAge before the query. That bound does not depend on synchronized clocks, and does not
// cover input that nobody has processed yet. If no standby is that recent, the read ends as it
// would without AllowStale. A maxAge of zero or less allows no stale reads.
//
// A healthy standby is one to two seconds old. It ages while it cannot reach the brokers, and after
// an owner has died during a commit, until another instance takes over. To read through every
// failover, allow some seconds more than kolk.Config.SessionTimeout.
//
// Such reads can go back in time, and with kolk.AtLeastOnce they can show writes of unfinished
// commits. A loop that fails within a partition does not continue on a standby. Global tables are
// always read locally, whatever their age.
func AllowStale(ctx context.Context, maxAge time.Duration) context.Context {
	s := new(staleness)
	return stale.Allow(context.WithValue(ctx, stalenessKey{}, s), maxAge, func(age time.Duration) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.age, s.isStale = max(s.age, age), true
	})
}

// Staleness reports whether a standby has served any query with ctx since [AllowStale] made it. age
// is the largest age of these results: they had every commit that was older. So make a new context
// for each request.
func Staleness(ctx context.Context) (age time.Duration, isStale bool) {
	s, ok := ctx.Value(stalenessKey{}).(*staleness)
	if !ok {
		return 0, false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.age, s.isStale
}

type stalenessKey struct{}

type staleness struct {
	mu      sync.Mutex
	age     time.Duration
	isStale bool
}
