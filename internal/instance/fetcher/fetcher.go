// Package fetcher keeps the input queues of a worker's tasks filled, within their share of memory.
// It decides which partitions the worker's client fetches, how large a fetch may be, and how far
// ahead of the tasks the client is polled. It knows the queues of a task, and not the task.
//
// The worker puts the records into the queues, and deals with the errors of a fetch. Package pace
// says when it is time to fetch.
//
// A queue with more than its share of bytes pauses its partition, and fetching resumes below half
// of that. A pause discards what the client has fetched of the partition, so the fetcher avoids it
// where it can: it stops polling when the queues have enough, and fits the size of a fetch to them.
//
// Only the worker's goroutine may use a Fetcher.
package fetcher

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/input"
)

// Config is what a Fetcher needs from its worker.
type Config struct {
	// Client returns the worker's client. It must have the option Fetcher.Hooks.
	Client func() *kgo.Client
	// Uptime returns the time that the queues go by, in milliseconds.
	Uptime func() int64
	// BeforePoll and AfterPoll enclose each poll. No queue is used between them.
	BeforePoll, AfterPoll func()
	// Take gets the result of each poll. It calls Fetcher.Received for each queue that it adds to.
	Take func(kgo.Fetches)

	// QueueMemory is the number of bytes that all queues may take together.
	QueueMemory int64
	// FetchMemory is the same for the responses that the client keeps, or 0 if it has no limit.
	FetchMemory int32
	// Brokers returns the number of brokers. The client keeps a response of each.
	Brokers func() int
}

// Reader is a task, as far as fetching depends on it.
type Reader interface {
	Inputs() *input.Queues
	// WaitsFor returns why the reader takes no record at a time of Config.Uptime.
	WaitsFor(now int64) engine.Wait
	// Failed reports whether the reader takes no records until it is rolled back.
	Failed() bool
	// ResumeAt returns the offset of the first record that the queue of an input lacks.
	ResumeAt(input int) kgo.Offset
}

// Input is a partition that fills one queue of a Reader.
type Input struct {
	Topic     string
	Partition int32
	Index     int  // in Reader.Inputs
	IsSorted  bool // its queue is sorted by time
	IsAnchor  bool // it stands for a pattern, and never has records
}

// Fetcher fetches the inputs of some readers.
type Fetcher struct {
	config   Config
	readers  []*reader
	byReader map[Reader]*reader
	paused   map[*queue]bool // because the queue is long
	share    int             // the bytes that a queue may have before its partition is paused

	sizes      sizes
	session    session
	lastPoll   lastPoll
	omitted    omissions
	prefetcher prefetcher
}

type reader struct {
	Reader
	queues []*queue
}

// queue is the queue of one input.
type queue struct {
	Input
	reader *reader
}

// New returns a Fetcher without readers.
func New(c Config) *Fetcher {
	return &Fetcher{config: c, byReader: make(map[Reader]*reader), paused: make(map[*queue]bool),
		omitted: omissions{queues: make(map[*queue]bool)}}
}

// Hooks returns the hooks through which the client reports its batches and throttles.
func (f *Fetcher) Hooks() kgo.Opt { return kgo.WithHooks(&f.sizes.expansion, &f.sizes.sizer) }

// Add begins to fetch the inputs of a reader, from the ends of its queues.
func (f *Fetcher) Add(r Reader, inputs []Input) {
	added := &reader{Reader: r}
	for _, in := range inputs {
		added.queues = append(added.queues, &queue{Input: in, reader: added})
	}
	f.readers = append(f.readers, added)
	f.byReader[r] = added
	f.shareMemory()
	f.start(added)
}

// Remove undoes Add.
func (f *Fetcher) Remove(r Reader) {
	removed := f.byReader[r]
	f.stop(removed)
	for _, q := range removed.queues {
		f.omitted.forget(q)
	}
	delete(f.byReader, r)
	f.readers = slices.DeleteFunc(f.readers, func(other *reader) bool { return other == removed })
	f.shareMemory()
}

// Rewind discards what the client has fetched for a reader, and goes on from the ends of its
// queues. Call it when records were removed from them.
func (f *Fetcher) Rewind(r Reader) {
	f.stop(f.byReader[r])
	f.start(f.byReader[r])
}

// RewindAll is Rewind for all readers. A client that was opened anew does not fetch anything yet.
func (f *Fetcher) RewindAll(isNewClient bool) {
	f.shareMemory()
	for _, r := range f.readers {
		if !isNewClient {
			f.stop(r)
		}
		for _, q := range r.queues {
			delete(f.paused, q)
		}
		f.start(r)
	}
}

// RewindTopic is Rewind for all partitions of a topic that may have been made anew. The client
// has to forget the topic first, because it would never accept another id for it.
func (f *Fetcher) RewindTopic(topic string) {
	client := f.config.Client()
	client.PurgeTopicsFromConsuming(topic)
	for _, r := range f.readers {
		for _, q := range r.queues {
			if q.Topic == topic {
				f.prefetcher.forget(topic, q.Partition)
				client.AddConsumePartitions(map[string]map[int32]kgo.Offset{topic: {q.Partition: r.ResumeAt(q.Index)}})
			}
		}
	}
}

func (f *Fetcher) start(r *reader) {
	add := make(map[string]map[int32]kgo.Offset)
	for _, q := range r.queues {
		f.prefetcher.forget(q.Topic, q.Partition)
		add[q.Topic] = map[int32]kgo.Offset{q.Partition: r.ResumeAt(q.Index)}
	}
	f.config.Client().AddConsumePartitions(add)
}

func (f *Fetcher) stop(r *reader) {
	remove := make(map[string][]int32)
	for _, q := range r.queues {
		f.prefetcher.forget(q.Topic, q.Partition)
		remove[q.Topic] = append(remove[q.Topic], q.Partition)
		f.resume(q)
	}
	f.config.Client().RemoveConsumePartitions(remove)
}

// EndFetch cancels the fetches in flight, and discards those that the client has buffered. topic
// is any that the client fetches. The client has no call for this, but does it for each removal,
// even of a partition that it lacks.
func (f *Fetcher) EndFetch(topic string) {
	f.config.Client().RemoveConsumePartitions(map[string][]int32{topic: {-1}})
}

// queueOf returns the queue of an input.
func (f *Fetcher) queueOf(r Reader, input int) *queue {
	queues := f.byReader[r].queues
	return queues[slices.IndexFunc(queues, func(q *queue) bool { return q.Index == input })]
}
