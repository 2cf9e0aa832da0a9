package batch

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/instance/pause"
)

// lookEvery is how often a run that cannot start yet checks again.
const lookEvery = 250 * time.Millisecond

// shortOf returns the names of the partitions whose offsets are before their ends.
func shortOf(offsets, ends pause.Offsets) (names []string) {
	for topic, partitions := range ends {
		for partition, end := range partitions {
			if offsets[topic][partition] < end {
				names = append(names, fmt.Sprint(topic, "/", partition))
			}
		}
	}
	slices.Sort(names)
	return names
}

// await returns when look reports nothing to wait for. Until then it logs what look reports.
func (j *job) await(ctx context.Context, look func() (waits string, err error)) error {
	logged := time.Now()
	for {
		waits, err := look()
		if err != nil || waits == "" {
			return err
		}
		if time.Since(logged) >= reportEvery {
			j.log.Info("progress to the end of the input", "waits", waits)
			logged = time.Now()
		}
		if !retry.Sleep(ctx, lookEvery) {
			return ctx.Err()
		}
	}
}

// awaitTransactions moves the ends past the transactions that are open now. Such a transaction also
// hides the later records of other producers, which would be late in the next run.
func (j *job) awaitTransactions(ctx context.Context) error {
	topics := slices.Sorted(maps.Keys(j.ends))
	written, err := j.pauses.WrittenEnds(ctx, topics)
	if err != nil || len(shortOf(j.ends, written)) == 0 {
		return err
	}
	hasWaited := false
	err = j.await(ctx, func() (waits string, err error) {
		j.ends, err = j.pauses.EndsAtOnce(ctx, topics)
		if open := shortOf(j.ends, written); len(open) > 0 {
			waits, hasWaited = fmt.Sprint("a producer has a transaction open in ", open), true
		}
		return waits, err
	})
	// During a wait, further transactions may have begun to hide records.
	if !hasWaited {
		j.endedAt = time.Now()
	}
	return err
}

// awaitTurn returns when this process has the lease, or a live one has a lease that covers this
// run's input. Under any other lease, the instance would advance event time past unread records.
func (j *job) awaitTurn(ctx context.Context) error {
	watch := j.pauses.WatchLeases(pause.UntilEnd)
	return j.await(ctx, func() (waits string, err error) {
		others, areAlive, err := watch.Look(ctx)
		if err != nil {
			return "", err
		}
		cannotJoin := func(p pause.Pause) bool {
			isDone := p.End != nil && p.End.IsDone
			return isDone || !j.isCoveredBy(p)
		}
		if len(others) > 0 && areAlive && !slices.ContainsFunc(others, cannotJoin) {
			return "", nil
		}
		err = j.claim(ctx)
		if j.lease == nil {
			waits = fmt.Sprintf("an earlier run --until-end must end; if it was killed, this takes %.0f s",
				pause.LeaseTime.Seconds())
		}
		return waits, err
	})
}
