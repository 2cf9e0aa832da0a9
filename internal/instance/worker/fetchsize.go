package worker

import (
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A fetch is limited in bytes as the broker stores them, and a queue in bytes of memory. Small
// records that compress well take twenty times as much there. If one fetch overfills a queue, its
// partition is paused, the client discards the next fetch, and the same records come again.

const (
	// assumedExpansion counts as if it had been measured for so many bytes.
	assumedExpansion, assumedBytes = 16, 16 << 10
	// expansionMemory is after how many fetched bytes the earlier ones count half.
	expansionMemory = 4 << 20
	batchHeader     = 61
)

// expansion measures how much memory a fetched byte takes. Any goroutine may use it.
type expansion struct {
	mu              sync.Mutex
	fetched, queued int64
	// The largest batch since the last halving, and in the period before.
	largest, formerLargest int32
}

// OnFetchBatchRead implements kgo.HookFetchBatchRead.
func (e *expansion) OnFetchBatchRead(_ kgo.BrokerMetadata, _ string, _ int32, m kgo.FetchBatchMetrics) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.fetched > 2*expansionMemory {
		e.fetched, e.queued = e.fetched/2, e.queued/2
		e.largest, e.formerLargest = 0, e.largest
	}
	e.fetched += int64(batchHeader + m.CompressedBytes)
	e.queued += int64(m.UncompressedBytes + 2*slotCost*m.NumRecords)
	e.largest = max(e.largest, int32(batchHeader+m.CompressedBytes))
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

// shareFetches limits the fetches for so many inputs.
func (w *Worker) shareFetches(inputs int) {
	in := &w.inputs
	if in.configured == (fetchSizes{}) {
		in.configured = clientFetchSizes(w.driver.Client())
	}
	// A record that waits keeps the whole answer in memory with which it came.
	all, each := int32(8*in.most), int32(in.most)
	if most := int32(w.env.Fit.Fetch()); most > 0 && !w.env.Cluster.HasFetchLimit() {
		// The client keeps an answer of each broker.
		brokers := int32(max(1, min(inputs, len(w.env.Cluster.Client.DiscoveredBrokers()))))
		all, each = min(all, most/brokers), min(each, most/max(2, brokers))
	}
	in.shared = in.configured.within(all, each)
	w.fitFetches()
}

// fitFetches follows the measured expansion. Fetching resumes below half of a queue, so a fetch
// must fit into the other half.
func (w *Worker) fitFetches() {
	in := &w.inputs
	if len(w.tasks) == 0 {
		return
	}
	sizes := in.shared.within(in.shared.all, in.expansion.fetchFor(w.queueMemory()/2))
	w.driver.Client().UpdateFetchMaxBytes(sizes.all, sizes.each)
}

// queueMemory returns how much a queue may take. A few that lag can borrow from the others, as
// isLong says. With only its own share, a hot partition would need many more round trips.
func (w *Worker) queueMemory() int {
	lagging := 0
	for _, t := range w.tasks {
		if t.Inputs().TouchesSorted() {
			return w.inputs.most
		}
		for _, i := range t.inputs {
			if t.Inputs().Lag(i) > 0 {
				lagging++
			}
		}
	}
	if lagging == 0 { // all inputs may have a backlog, as at the start
		return w.inputs.most
	}
	return min(max(w.inputs.most, int(w.env.Limits.Queued)*3/4/lagging), pauseBytes)
}
