package pace

import (
	"slices"
	"testing"
	"time"
)

const defaultInterval = 100 * time.Millisecond

func TestIntervalFollowsTheCostOfACommit(t *testing.T) {
	for name, c := range map[string]struct {
		mayGrow             bool
		timeout, cost, want time.Duration
	}{
		"cheap":         {true, 10_000 * ms, ms, 100 * ms},
		"replicated":    {true, 10_000 * ms, 50 * ms, 600 * ms},
		"costly":        {true, 10_000 * ms, 400 * ms, 1000 * ms},
		"near timeout":  {true, 10_000 * ms, 4000 * ms, 100 * ms},
		"short timeout": {true, 2000 * ms, 50 * ms, 250 * ms},
		"tiny timeout":  {true, 200 * ms, 50 * ms, 100 * ms},
		"fixed":         {false, 10_000 * ms, 400 * ms, 100 * ms},
	} {
		i := newInterval(defaultInterval, c.timeout, c.mayGrow)
		for range 2 {
			i.committed(i.limit, c.cost)
		}
		for n := range time.Duration(20) {
			if want := min((n+1)*defaultInterval, c.want); i.length != want {
				t.Fatalf("%s: %v after %d extensions, want %v", name, i.length, n, want)
			}
			i.extend(i.length)
		}
	}
}

func TestThrottledTransactionStaysFarBelowItsTimeout(t *testing.T) {
	for slowdown := range time.Duration(30) {
		i := newInterval(defaultInterval, 10*time.Second, true)
		for range 5 {
			i.committed(i.limit, slowdown*i.limit)
			if open := i.limit + slowdown*i.limit; open > 4*time.Second {
				t.Fatalf("commits take %d times the interval, and a transaction is open for %v", slowdown, open)
			}
		}
	}
}

func TestIntervalIsShortAfterAnAbort(t *testing.T) {
	i := newInterval(defaultInterval, 10*time.Second, true)
	i.committed(defaultInterval, defaultInterval)
	i.extend(defaultInterval)
	i.aborted()
	for n := range shortAfterAbort {
		if i.length != defaultInterval || i.limit != defaultInterval {
			t.Fatalf("after %d commits: %+v", n, i)
		}
		i.committed(defaultInterval, defaultInterval)
	}
	if i.limit != time.Second {
		t.Errorf("the limit stays at %v", i.limit)
	}
}

func TestOnlyLastingLagIsABacklog(t *testing.T) {
	for name, c := range map[string]struct {
		ends []int64 // the task takes 10 records for each commit
		want []int   // the commits with a backlog
	}{
		"steady traffic": {[]int64{5, 15, 25, 35, 45, 55, 65}, nil},
		"bursts":         {[]int64{30, 30, 30, 60, 60, 60, 60}, nil},
		"backlog":        {[]int64{60, 60, 60, 60, 60, 60, 60}, []int{3, 4, 5}},
	} {
		var s Backlog
		var got []int
		for n, end := range c.ends {
			s.Committed(time.Time{}, Progress{Next: int64(10 * n), Lag: end - int64(10*n)})
			if s.Lasts() {
				got = append(got, n)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: a backlog at the commits %v, want %v", name, got, c.want)
		}
	}
}
