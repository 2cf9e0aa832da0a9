package sender

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestWhenAQueueReleasesRecords(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		lastTook time.Duration      // the last Produce; a round trip takes 2 ms
		writes   int                // requests that follow the first call
		then     func(*leaderQueue) // runs 3 ms after two more calls have come
		want     time.Duration      // how long those wait
	}{
		"the broker writes":       {lastTook: 12 * ms, writes: 1, want: 10 * ms},
		"writes take no time":     {lastTook: 2 * ms, writes: 1, want: 0},
		"a slow broker has died":  {lastTook: time.Minute, writes: 1, want: longestGap},
		"no request has followed": {lastTook: 12 * ms, writes: 0, want: writeWithin},
		"the client sends anyway": {lastTook: 12 * ms, writes: 1, then: (*leaderQueue).written, want: 3 * ms},
		"the client is closed":    {lastTook: 12 * ms, writes: 1, then: (*leaderQueue).stopHolding, want: 3 * ms},
		"the answer comes early": {lastTook: 50 * ms, writes: 1, want: 3 * ms,
			then: func(q *leaderQueue) { q.answered(kmsg.Produce, 3*ms) }},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began, released := time.Now(), make(chan time.Duration, 3)
				q := newLeaderQueue(func(shares []share) {
					for range shares {
						released <- time.Since(began)
					}
				})
				q.answered(kmsg.ApiVersions, 2*ms)
				q.answered(kmsg.Produce, c.lastTook)
				q.add(share{})
				for range c.writes {
					q.written()
				}
				q.add(share{})
				q.add(share{})
				if c.then != nil {
					<-time.After(3 * ms)
					c.then(q)
				}
				got, want := []time.Duration{<-released, <-released, <-released}, []time.Duration{0, c.want, c.want}
				if !slices.Equal(got, want) {
					t.Errorf("the calls have waited %v, want %v", got, want)
				}
			})
		})
	}
}
