package fetcher

import (
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/fetch"
)

// A fetch is limited in bytes as the broker stores them, and a queue in bytes of memory. Small
// records that compress well take twenty times as much there. If one fetch overfills a queue, its
// partition is paused, the client discards the next fetch, and the same records come again.

const (
	// assumedExpansion counts as if it had been measured for so many bytes.
	assumedExpansion, assumedBytes = 16, 16 << 10
	// expansionMemory is after how many fetched bytes the earlier ones count half.
	expansionMemory = 4 << 20
)

// expansion measures how much memory a fetched byte takes. Any goroutine may use it.
type expansion struct {
	mu              sync.Mutex
	fetched, queued int64
	// The largest batch since the last halving, and in the period before.
	largest, formerLargest int32
	largestNew             int32 // since the last call of takeLargest
}

// OnFetchBatchRead implements kgo.HookFetchBatchRead.
func (e *expansion) OnFetchBatchRead(_ kgo.BrokerMetadata, _ string, _ int32, m kgo.FetchBatchMetrics) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.fetched > 2*expansionMemory {
		e.fetched, e.queued = e.fetched/2, e.queued/2
		e.largest, e.formerLargest = 0, e.largest
	}
	stored := int32(cluster.BatchHeader + m.CompressedBytes)
	e.fetched += int64(stored)
	e.queued += int64(m.UncompressedBytes + 2*slotCost*m.NumRecords)
	e.largest = max(e.largest, stored)
	e.largestNew = max(e.largestNew, stored)
}

// takeLargest returns the size of the largest batch since its last call.
func (e *expansion) takeLargest() int32 {
	e.mu.Lock()
	defer e.mu.Unlock()
	largest := e.largestNew
	e.largestNew = 0
	return largest
}

// fetchFor returns how many bytes of a partition fit into so much memory. It is at least one batch:
// for less, a broker would answer with the records of a single partition.
func (e *expansion) fetchFor(memory int) int32 {
	e.mu.Lock()
	defer e.mu.Unlock()
	ratio := float64(e.queued+assumedExpansion*assumedBytes) / float64(e.fetched+assumedBytes)
	return max(int32(float64(memory)/max(1, ratio)), e.largest, e.formerLargest)
}

// fetchSizes are limits of a fetch, in bytes.
type fetchSizes struct {
	all, each, least int32 // in all; from a partition; the least that each may become
}

// clientFetchSizes returns the settings of a client whose sizes were never updated.
func clientFetchSizes(client *kgo.Client) fetchSizes {
	return fetchSizes{all: client.OptValue(kgo.FetchMaxBytes).(int32),
		each: client.OptValue(kgo.FetchMaxPartitionBytes).(int32),
		// The broker waits until it has FetchMinBytes, and one partition must be enough for them.
		least: client.OptValue(kgo.FetchMinBytes).(int32)}
}

// within returns sizes that are no larger than all and each, as far as least allows.
func (s fetchSizes) within(all, each int32) fetchSizes {
	s.each = min(s.each, max(each, s.least))
	s.all = min(s.all, max(all, s.each))
	return s
}

// sizes has what the limits of a fetch follow from.
type sizes struct {
	configured fetchSizes // by the client's settings
	shared     fetchSizes // also by the number of inputs
	expansion  expansion
	sizer      fetch.Sizer // lowers them further under a quota
}

// share takes the limits that follow from the number of inputs.
func (s *sizes) share(client *kgo.Client, all, each int32) {
	if s.configured == (fetchSizes{}) {
		s.configured = clientFetchSizes(client)
	}
	s.shared = s.configured.within(all, each)
}

// fitting returns the limits with which the records of a partition fit into so much memory.
func (s *sizes) fitting(memory int) fetchSizes {
	return s.shared.within(s.shared.all, s.expansion.fetchFor(memory))
}

// shareFetches limits the fetches for so many inputs.
func (f *Fetcher) shareFetches(inputs int) {
	// A record that waits keeps the whole answer in memory with which it came.
	all, each := int32(8*f.share), int32(f.share)
	if most := f.config.FetchMemory; most > 0 {
		// The client keeps an answer of each broker.
		brokers := int32(max(1, min(inputs, f.config.Brokers())))
		all, each = min(all, most/brokers), min(each, most/max(2, brokers))
	}
	f.sizes.share(f.config.Client(), all, each)
	f.fitFetches()
}

// fitFetches follows the measured expansion. Fetching resumes below half of a queue, so a fetch
// must fit into the other half.
func (f *Fetcher) fitFetches() {
	if len(f.readers) == 0 {
		return
	}
	sizes := f.sizes.fitting(f.expectedShare() / 2)
	each := f.sizes.sizer.Resize(f.config.Client(), sizes.all, sizes.each)
	f.session.update(each, f.sizes.expansion.takeLargest())
}
