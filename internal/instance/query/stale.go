package query

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/stale"
)

// These have durations as their values. Releases without standbys ignore them.
const (
	maxStaleParameter = "max_stale"      // the bound of a user
	maxStaleHeader    = "Kolk-Max-Stale" // the bound of another instance
	staleHeader       = "Kolk-Stale"     // the age of a standby that answers
)

const (
	// How long an instance may take until its first entry, before the next one is asked.
	ownerWithin, standbyWithin = 250 * time.Millisecond, time.Second
	// Nobody can read stores while they pass between a standby and a task, so a query tries again.
	retryEvery, retryFor = 100 * time.Millisecond, time.Second
)

// staleQuery is a query of one partition that standbys may answer.
type staleQuery struct {
	view
	in        Instance
	partition int32
	q         *state.Question
	visit     func(state.Found) bool
}

// ask asks the owner and then the standbys. At last it asks the owner as any query does, so that a
// slow owner still answers if no standby can.
//
// The owner refuses after SessionTimeout without contact with the group. Standbys and warm-ups are
// asked in turn, the local one first, and one that is too old refuses.
func (s staleQuery) ask(ctx context.Context) error {
	var refused error
	for end := time.Now().Add(atMostHalf(ctx, retryFor)); time.Now().Before(end); {
		isFinal, err := s.try(ctx, nil, ownerWithin)
		if isFinal {
			return err
		}
		standbys := s.in.Standbys(s.at.sub, s.partition)
		if len(standbys) == 0 && errors.Is(err, state.ErrUnreachable) {
			break
		}
		for _, standby := range standbys {
			if isFinal, refused = s.try(ctx, &standby, standbyWithin); isFinal {
				return refused
			}
		}
		if !retry.Sleep(ctx, min(retryEvery, time.Until(end))) {
			return context.Cause(ctx)
		}
	}
	err := s.askOwner(ctx, s.in, s.partition, s.q, s.visit)
	if err != nil && refused != nil { // callers go by the owner's error alone
		return fmt.Errorf("%w; no standby answers instead: %s", err, refused.Error())
	}
	return err
}

// try asks a standby, or the owner for nil. Unless the result is final, no entry was visited.
func (s staleQuery) try(ctx context.Context, standby *state.Owner, within time.Duration) (isFinal bool, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	late := time.AfterFunc(atMostHalf(ctx, within), func() { cancel(state.ErrUnreachable) })
	defer late.Stop()
	var hasBegun, isLate bool
	visit := func(f state.Found) bool {
		hasBegun = hasBegun || late.Stop()
		isLate = !hasBegun
		return hasBegun && s.visit(f)
	}
	switch {
	case standby == nil:
		err = s.askOwner(ctx, s.in, s.partition, s.q, visit)
	case standby.IsHere:
		err = s.in.AskStandby(ctx, s.at.sub, s.partition, s.at.slot, s.q, visit)
	default:
		err = s.s.askThere(ctx, s.in.Process(), *standby, s.at, s.partition, s.q, visit)
	}
	if isLate {
		return false, state.ErrUnreachable
	}
	return hasBegun || err == nil || errors.Is(err, state.ErrQuestion), err
}

// atMostHalf shortens d so that half of the caller's time is left for the next attempt.
func atMostHalf(ctx context.Context, d time.Duration) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return min(d, time.Until(deadline)/2)
	}
	return d
}

// allowStale returns the context for a request with the given bound, which may be empty. The reply
// tells the age of each standby that answers.
func (a *reply) allowStale(ctx context.Context, bound string) (context.Context, error) {
	maxAge, err := time.ParseDuration(cmp.Or(strings.TrimSpace(bound), "0"))
	if err != nil || maxAge < 0 {
		return nil, fmt.Errorf("%w: %s: write a duration with its unit, such as 30s", state.ErrQuestion, maxStaleParameter)
	}
	var oldest time.Duration
	return stale.Allow(ctx, maxAge, func(age time.Duration) {
		oldest = max(oldest, age)
		a.w.Header().Set(staleHeader, durationText(oldest))
		if a.w.Header().Get("Content-Type") == linesType { // the header may have been sent
			fmt.Fprintf(a, "{\"stale\":%q}\n", durationText(age))
		}
	}), nil
}

// durationText returns a duration in ASCII, for a header.
func durationText(d time.Duration) string { return strings.Replace(d.String(), "µ", "u", 1) }
