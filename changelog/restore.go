package changelog

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster/fetch"
)

// Restore passes the committed records of a range to apply, in their order, until the position
// reaches the end of the range. It returns the position. All records before the position were
// applied, even if Restore returns an error. So the store can be checkpointed at this position.
//
// Restore calls apply from the caller's goroutine, with at least one record. The slice is valid
// until apply returns; see [Record] for the bytes in it. While apply runs, the next fetch is under
// way. If a restore ends early, other restores are not affected. progress may be nil.
//
// The caller should handle ErrTruncated, ErrDiverged, ErrRecreated and ErrStalled. An error of
// apply is wrapped. Each error names the topic, partition, position and end.
func (r *Reader) Restore(ctx context.Context, logRange Range, apply func([]Record) error,
	progress *Progress) (next int64, err error) {
	if progress == nil {
		progress = &Progress{}
	}
	progress.begin(logRange)
	r.active.Add(1)
	defer r.active.Add(-1)
	s := &restore{r: r, logRange: logRange, source: source{logRange: logRange}, progress: progress,
		position: logRange.From, since: time.Now(), quit: make(chan struct{})}
	defer close(s.quit)
	if err := s.run(ctx, apply); err != nil {
		return s.position, fmt.Errorf("restoring %s from %d, at %d of %d: %w", logRange, logRange.From, s.position,
			logRange.End, err)
	}
	progress.done()
	return s.position, nil
}

// restore is a running call of Restore.
type restore struct {
	r        *Reader
	logRange Range
	source   source
	progress *Progress
	position int64
	since    time.Time     // when the position last moved; the time spent waiting for memory does not count
	trouble  error         // the last error since then
	stall    *time.Timer   // fires when since must be checked
	quit     chan struct{} // closed when the restore ends; a running fetch then releases its slot itself
	batch    []Record
}

func (s *restore) run(ctx context.Context, apply func([]Record) error) error {
	s.stall = time.NewTimer(s.r.config.StallAfter)
	defer s.stall.Stop()
	if err := s.open(ctx); err != nil {
		return err
	}
	var pending chan fetched
	for failures := 0; s.position < s.logRange.End; {
		if pending == nil {
			if err := s.acquire(ctx); err != nil {
				return err
			}
			pending = s.start(s.position)
		}
		got, err := s.await(ctx, pending, nil)
		if err != nil {
			return err
		}
		pending = nil
		// A throttle is over once the broker answers. If the position then stays, the cause is
		// another one, and the error must not blame the quota.
		if got.err != nil || errors.Is(s.trouble, fetch.ErrThrottled) {
			s.trouble = got.err
		}
		if errors.Is(got.err, fetch.ErrThrottled) {
			// The client waits out the pause. The slot is kept, or the restore would queue behind all
			// others, and seem to stand still for that long.
			pending = s.start(s.position)
			continue
		}
		if got.next == s.position {
			s.release()
			if got.final {
				return got.err
			}
			failures++
			if err := s.pause(ctx, failures, got.err != nil); err != nil {
				return err
			}
			continue
		}
		failures = 0
		if got.err == nil && got.next < s.logRange.End && s.tryAcquire() {
			pending = s.start(got.next)
		}
		err = s.take(got, apply)
		s.release()
		if err != nil {
			return err
		}
	}
	return nil
}

// open finds the offset at which the restore begins. It also checks that the topic is still the one
// of the checkpoint.
func (s *restore) open(ctx context.Context) error {
	if s.logRange.ID != ([16]byte{}) && s.logRange.From >= s.logRange.End { // otherwise the first fetch compares the id
		if err := s.compareID(ctx); err != nil {
			return err
		}
	}
	if s.logRange.From < 0 {
		var start int64
		err := s.retry(ctx, func() (err error) {
			start, err = s.r.offset(ctx, s.logRange.Topic, s.logRange.Partition, earliest)
			return err
		})
		if err != nil {
			return fmt.Errorf("looking up the start of the log: %w", err)
		}
		s.position = start
		s.progress.startsAt(start)
		return nil // start may be after End, if the records up to End were deleted meanwhile
	}
	if s.logRange.From > s.logRange.End {
		return ErrDiverged
	}
	return nil
}

// compareID checks the topic's id. Usually the first fetch does so, but a restore that is already
// at its end has no fetch.
func (s *restore) compareID(ctx context.Context) error {
	return s.retry(ctx, func() error {
		id, err := s.r.TopicID(ctx, s.logRange.Topic)
		if err == nil && id != s.logRange.ID {
			return fmt.Errorf("%w: its id was %x and is %x", ErrRecreated, s.logRange.ID, id)
		}
		return err
	})
}

// retry calls f until f succeeds, fails for good, or the restore has stalled. The client repeats
// most requests itself, but gives up at once if a broker refuses the connection.
func (s *restore) retry(ctx context.Context, f func() error) error {
	for failures := 1; ; failures++ {
		err := f()
		if err == nil || final(err) {
			return err
		}
		s.trouble = err
		if err := s.pause(ctx, failures, true); err != nil {
			return err
		}
	}
}

// take applies the records of a fetch and moves the position.
func (s *restore) take(got fetched, apply func([]Record) error) error {
	s.batch = slices.Grow(s.batch[:0], len(got.records))
	var bytes int64
	for _, rec := range got.records {
		if rec.Offset >= s.logRange.End {
			break
		}
		if rec.Attrs.IsControl() && !s.logRange.IsRaw {
			continue
		}
		bytes += int64(len(rec.Key) + len(rec.Value))
		s.batch = append(s.batch, Record{Key: rec.Key, Value: rec.Value, Timestamp: rec.Timestamp.UnixMilli(),
			Offset: rec.Offset, Headers: rec.Headers, IsTransactional: rec.Attrs.IsTransactional()})
	}
	if len(s.batch) > 0 {
		if err := apply(s.batch); err != nil {
			return fmt.Errorf("applying offsets %d to %d: %w", s.batch[0].Offset, s.batch[len(s.batch)-1].Offset, err)
		}
	}
	s.position = min(got.next, s.logRange.End)
	s.since = time.Now()
	s.trouble = got.err
	s.progress.moved(s.position, len(s.batch), bytes)
	clear(s.batch) // let the memory of the fetch be freed
	return nil
}

// The first fetch of a range with at most shortRange offsets asks for shortFetch bytes.
const shortRange, shortFetch = 128, 64 << 10

// start starts a fetch in the background. The caller must have acquired a slot for it, and releases
// the slot after the records were applied. The fetch ends with the Reader and not with this
// restore: a cancelled request may close the connection that all restores share.
func (s *restore) start(offset int64) chan fetched {
	ch := make(chan fetched)
	size := s.r.fetchSize()
	if offset == s.logRange.From && s.logRange.End-offset <= shortRange {
		size = shortFetch // a full fetch would decode thousands of records after the range
	}
	run := func() {
		got := s.r.fetch(&s.source, offset, size)
		select {
		case ch <- got:
		case <-s.quit:
			s.release()
		}
	}
	s.r.spawn(run)
	return ch
}

// spawn runs f in a goroutine, and Close waits for it. After Close, spawn does nothing, and await
// returns ErrClosed.
func (r *Reader) spawn(f func()) {
	r.gate.Lock()
	defer r.gate.Unlock()
	if r.ctx.Err() == nil {
		r.wg.Go(f)
	}
}

// fetchSize returns the size of the next fetch. Every running restore may have two fetches in
// memory: one that is applied and one that is under way. They share Config.FetchBytes.
func (r *Reader) fetchSize() int32 {
	share := int64(r.config.FetchBytes) / max(1, 2*r.active.Load())
	return int32(min(max(share, fetchUnit), largestFetch))
}

// acquire takes a slot, and waits for one if needed. The waiting time does not count as a stall,
// because other restores have the slots.
func (s *restore) acquire(ctx context.Context) error {
	if s.tryAcquire() {
		return nil
	}
	before := time.Now()
	select {
	case s.r.slots <- struct{}{}:
		s.since = s.since.Add(time.Since(before))
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-s.r.ctx.Done():
		return ErrClosed
	}
}

func (s *restore) tryAcquire() bool {
	select {
	case s.r.slots <- struct{}{}:
		return true
	default:
		return false
	}
}

func (s *restore) release() { <-s.r.slots }

// await waits for a fetch or for the end of a pause. Meanwhile, it checks whether the restore has
// stalled.
func (s *restore) await(ctx context.Context, pending chan fetched, pause <-chan time.Time) (fetched, error) {
	for {
		select {
		case got := <-pending:
			return got, nil
		case <-pause:
			return fetched{}, nil
		case <-ctx.Done():
			return fetched{}, context.Cause(ctx)
		case <-s.r.ctx.Done():
			return fetched{}, ErrClosed
		case <-s.stall.C:
			wait, err := s.stalling(ctx)
			if err != nil {
				return fetched{}, err
			}
			s.stall.Reset(wait)
		}
	}
}

// stalling is called when the stall timer fires. It calls Config.Stalled if the position has not
// moved for long enough. It returns the time until the next check, or ErrStalled after
// Config.Timeout.
func (s *restore) stalling(ctx context.Context) (time.Duration, error) {
	c := s.r.config
	idle := time.Since(s.since)
	if idle >= c.Timeout {
		if s.trouble != nil {
			return 0, fmt.Errorf("%w for %s: %w", ErrStalled, c.Timeout, s.trouble)
		}
		return 0, fmt.Errorf("%w for %s: the broker has nothing beyond this position, "+
			"probably because a transaction is open there", ErrStalled, c.Timeout)
	}
	if idle < c.StallAfter {
		return c.StallAfter - idle, nil
	}
	s.progress.stalled(s.since)
	if c.Stalled != nil {
		c.Stalled(ctx, s.logRange.Topic, s.logRange.Partition, s.position, s.logRange.End)
	}
	return min(c.StallAfter, max(c.Timeout-time.Since(s.since), time.Millisecond)), nil
}

// pause waits after a fetch that returned nothing. The pause is short if a transaction is open, and
// longer if the broker has failed.
func (s *restore) pause(ctx context.Context, failures int, failed bool) error {
	wait := min(10*time.Millisecond<<min(failures-1, 10), 100*time.Millisecond)
	if failed {
		wait = retryAfter(failures - 1)
	}
	timer := time.NewTimer(wait)
	defer timer.Stop()
	_, err := s.await(ctx, nil, timer.C)
	return err
}
