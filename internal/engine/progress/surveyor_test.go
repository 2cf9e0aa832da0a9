package progress_test

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// A partition counts as read after it has been at its end for MaxIdle. It also does if its event
// time stands still for long while its task keeps up.
func TestPartitionsWithNothingNewCountAsRead(t *testing.T) {
	const minute, yes, no = 60, true, false
	type looks = []struct {
		after, time, next, end int64 // after is in seconds since the last look
		read                   bool
	}
	p := plan("a > @t; t > window", 2)
	for name, c := range map[string]struct {
		maxIdle time.Duration
		looks   looks
	}{
		"at its end": {0, looks{{0, 5, 9, 9, yes}, {1, 5, 9, 10, no}, {1, 6, 10, 10, yes}}},
		"at its end for MaxIdle": {minute,
			looks{{0, 5, 9, 9, no}, {59, 5, 9, 9, no}, {1, 5, 9, 9, yes}, {1, 6, 9, 10, no}, {1, 6, 10, 10, no}}},
		"old records":    {0, looks{{0, 5, 7, 9, no}, {5, 5, 9, 12, no}, {5, 5, 12, 15, yes}, {1, 7, 15, 18, no}}},
		"after a pause":  {0, looks{{0, 5, 9, 9, yes}, {3600, 5, 9, 10, no}, {9, 5, 9, 10, no}}},
		"and others ask": {0, looks{{0, 5, 9, 9, yes}, {7, 5, 9, 9, yes}, {4, 5, 9, 10, no}}},
		"old records after a pause, with MaxIdle": {minute,
			looks{{0, 5, 9, 9, no}, {3600, 5, 9, 11, no}, {60, 5, 11, 13, no}, {60, 5, 13, 15, yes}}},
		"a pause after a marker": {0, looks{{0, 5, 1, 2, no}, {20, 5, 2, 4, no}}},
		"records between two looks": {minute,
			looks{{0, 5, 9, 9, no}, {40, 6, 10, 10, no}, {40, 6, 10, 10, no}, {20, 6, 10, 10, yes}}},
		"old records between two looks": {minute,
			looks{{0, 5, 9, 9, no}, {50, 5, 10, 10, no}, {50, 5, 11, 11, no}, {50, 5, 12, 12, yes}}},
		"far behind and slow":      {0, looks{{0, 5, 8, 90, no}, {60, 5, 20, 90, no}, {60, 5, 89, 90, no}}},
		"time moves, and the task": {0, looks{{0, 5, 8, 9, no}, {60, 6, 9, 10, no}, {60, 7, 10, 11, no}}},
		"the leader is away":       {0, looks{{0, 5, 9, 9, yes}, {60, 5, 9, -1, no}, {60, 5, 9, -1, no}, {1, 5, 9, 20, no}}},
		"the leader leaves a busy partition": {0,
			looks{{0, 4, 7, 8, no}, {1, 5, 9, 10, no}, {1, 6, 11, 11, yes}, {60, 6, 11, -1, no}, {1, 6, 11, 20, no}}},
		"the leader leaves before a commit": {0,
			looks{{0, 5, 9, 10, no}, {1, 6, 10, 11, no}, {60, 6, 11, -1, no}, {1, 6, 11, 20, no}}},
	} {
		by, now := &progress.Surveyor{Plan: p.Plan, Patience: progress.Patience(c.maxIdle * 1000)}, start
		for i, l := range c.looks {
			now = now.Add(time.Duration(l.after) * time.Second)
			s := p.look(by, partitions{"a": {reads(l.time).at(l.next, l.end)}}, now)
			if read := s.Watermark(p.node("t"), 1000).At == 1000; read != l.read {
				t.Errorf("%s, look %d: read is %v", name, i, read)
			}
		}
	}
}

func TestTimeOfAPauseIsNoIdleTime(t *testing.T) {
	p := plan("a > @t; t > window", 2)
	by, of := &progress.Surveyor{Plan: p.Plan}, partitions{"a": {ended(5)}}
	p.look(by, of, start)
	p.look(by, of, start.Add(time.Second))
	by.Resume(start.Add(time.Hour))
	s := p.look(by, of, start.Add(time.Hour+time.Second))
	if _, quiet := s.Newest(progress.Lender{Node: p.node("a"), IsRemote: true}, 0); quiet != 2*time.Second {
		t.Errorf("at its end for %v, want 2s", quiet)
	}
}

// Only sources are ever idle. A task between two topics may wait for a slow source for any time.
func TestWaitForSlowSourceIsNotIdleTime(t *testing.T) {
	p := plan("a > @r; r > hold > @t; t > window", 2)
	by := &progress.Surveyor{Plan: p.Plan, Patience: 60_000}
	for hour := range int64(3) {
		of := partitions{"a": {reads(900+hour).at(hour, 9)}, "r": {ended(400).holds("t", 390)}}
		if got := p.watermark(p.look(by, of, start.Add(time.Duration(hour)*time.Hour)), "t"); got != "390 r/0 @t" {
			t.Errorf("after %d hours: %q", hour, got)
		}
	}
}
