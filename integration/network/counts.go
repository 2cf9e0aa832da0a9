package network

import (
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/integration/proxy"
)

// requestCounts has a number of requests for each kind.
type requestCounts [kmsg.MaxKey + 1]float64

func readCounts(p *proxy.Proxy) (c requestCounts) {
	for key := range c {
		c[key] = float64(p.Requests(kmsg.Key(key)))
	}
	return c
}

// ratesSince returns the requests a second since an earlier reading.
func (c requestCounts) ratesSince(before requestCounts, took time.Duration) (rates requestCounts) {
	for key := range c {
		rates[key] = (c[key] - before[key]) / took.Seconds()
	}
	return rates
}

func (c requestCounts) total() (sum float64) {
	for _, n := range c {
		sum += n
	}
	return sum
}

// String lists the kinds that occur.
func (c requestCounts) String() string {
	var kinds []string
	for key, n := range c {
		if n > 0 {
			kinds = append(kinds, fmt.Sprintf("%s %.1f", kmsg.Key(key).Name(), n))
		}
	}
	return strings.Join(kinds, ", ")
}

// countRequests returns a function that records the rates of requests since now.
func (r *run) countRequests() (stop func()) {
	began, before := time.Now(), readCounts(r.proxy)
	return func() {
		rates := readCounts(r.proxy).ratesSince(before, time.Since(began))
		r.record(Requests, rates.total())
		r.record(Produces, rates[kmsg.Produce])
		r.record(Commits, rates[kmsg.EndTxn])
		fmt.Fprintf(r.Progress, "%s: requests a second: %v\n", r.label, rates)
	}
}
