package forecast

import (
	"testing"
	"time"
)

func TestWorkFollowsTheChangelog(t *testing.T) {
	for name, c := range map[string]struct {
		log     Log
		records float64
	}{
		"each key once":  {Log{Offsets: 1e6, IsCompacted: true}, 1e6},
		"in one segment": {Log{Offsets: 5e6, IsCompacted: true}, 5e6},
		"compacted":      {Log{Offsets: 1e9, IsCompacted: true, DirtyRatio: -1}, 2e6 + 1<<30/100.0},
		"always dirty":   {Log{Offsets: 1e9, IsCompacted: true}, 1e6 + 1<<30/100.0},
		"own settings":   {Log{Offsets: 1e9, IsCompacted: true, SegmentBytes: 1e8, DirtyRatio: 0.2}, 1.25e6 + 1e6},
		"never dirty":    {Log{Offsets: 1e9, IsCompacted: true, DirtyRatio: 1}, 1e9},
		"not compacted":  {Log{Offsets: 1e9}, 1e9},
		"all expired":    {Log{Offsets: -5}, 0},
	} {
		c.log.Entries, c.log.Bytes = 1e6, 90e6
		if got, want := c.log.Work(), work(c.records, 90*c.records); (got - want).Abs() > time.Millisecond {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
	if got := (Log{Offsets: 1e6, Entries: 10, Bytes: 1e8, HasVersions: true}).Work(); got != work(1e6, 1e8) {
		t.Errorf("ten keys with a million versions take %v", got)
	}
	if got := (Log{Offsets: 1000, IsCompacted: true}).Work(); got != 1000*perRecord {
		t.Errorf("an emptied store takes %v", got)
	}
}

func TestUnmeasuredStoresStayAGuess(t *testing.T) {
	for l, want := range map[Log]bool{
		{Offsets: 1e6, Entries: 1}:                    false,
		{Offsets: 1e6, Entries: 1, HasVersions: true}: true,
		{Offsets: 1e6, Entries: 1, IsInMemory: true}:  true,
		{Offsets: 1e6}: true,
		{Offsets: 10}:  false,
	} {
		var task Task
		task.Add(Log{Offsets: 1e6, Entries: 1e6, Bytes: 1e8})
		if task.Add(l); task.IsGuess() != want {
			t.Errorf("%+v: want %v", l, want)
		}
	}
}

func TestSpeedIsTheMedianOfRecentLargeRestores(t *testing.T) {
	var s Speed
	check := func(want time.Duration, wantMeasured bool) {
		t.Helper()
		if got, isMeasured := s.Time(time.Minute); got != want || isMeasured != wantMeasured {
			t.Errorf("got %v, %v; want %v, %v", got, isMeasured, want, wantMeasured)
		}
	}
	s.Restored(10, 100, time.Second)
	check(time.Minute, false)
	for _, factor := range []time.Duration{2, 3, 500} {
		s.Restored(1e7, 1e9, factor*work(1e7, 1e9))
	}
	check(3*time.Minute, true)
	for _, factor := range []time.Duration{1, 1, 4} {
		for range remembered {
			s.Restored(1e7, 1e9, factor*work(1e7, 1e9))
		}
	}
	check(4*time.Minute, true)
}
