package changelog

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/kolkstreams/kolk/internal/cluster/fetch"
)

// FromStart is the value of Range.From for a store without a checkpoint. The restore then reads the
// whole log. Offset 0 is different: it is a checkpoint before the first record. A restore from
// offset 0 fails with ErrTruncated if the log no longer begins there.
const FromStart int64 = -1

// The reasons why a restore cannot continue. After ErrTruncated, ErrDiverged and ErrRecreated, the
// rows on disk do not fit the changelog.
var (
	// ErrTruncated means that the log begins after the position. The records in between are gone,
	// and deletes may have been among them. Wipe the store and restore FromStart.
	ErrTruncated = errors.New("the log begins after this position")
	// ErrDiverged means that the log ends before the position, so it has lost records that were
	// restored earlier. Wipe the store and restore FromStart.
	ErrDiverged = errors.New("the log ends before this position")
	// ErrRecreated means that the topic was deleted and created again after the checkpoint. The
	// state from before exists only on disk.
	ErrRecreated = errors.New("the topic was deleted and created anew")
	// ErrStalled means that the position did not move for Config.Timeout.
	ErrStalled = errors.New("no progress")
	// ErrClosed means that the Reader was closed.
	ErrClosed = errors.New("reader is closed")
)

// Record is a committed record of a changelog. Key, Value and Headers must not be modified. They
// share memory with the whole batch that was fetched. So copy what you keep for long; otherwise the
// memory of the batch cannot be freed.
type Record struct {
	Key, Value []byte // a nil Value is a tombstone, an empty Value is not
	Timestamp  int64  // in ms since 1970
	Offset     int64
	Headers    []kgo.RecordHeader
	// IsTransactional is set if a transaction wrote the record.
	IsTransactional bool
}

// Range describes which part of a changelog to restore.
type Range struct {
	Topic     string
	Partition int32
	// ID is the topic's id according to the checkpoint. If the topic has another id, Restore
	// returns ErrRecreated. A zero ID matches every topic.
	ID [16]byte
	// From is the offset at which the restore begins: the next offset according to the checkpoint,
	// or FromStart.
	From int64
	// End is the offset at which the restore is complete, as returned by Reader.End. The record at
	// End, and later ones, are not restored. If a source topic is also the changelog of its table,
	// End is the committed input offset.
	End int64
	// IsRaw adds transaction markers and aborted records, so that only compaction leaves gaps.
	IsRaw bool
}

// String returns the topic and the partition, for messages.
func (r Range) String() string { return fmt.Sprintf("%s/%d", r.Topic, r.Partition) }

// Config configures a Reader. Only Opts must be set, to name a broker.
type Config struct {
	// Opts are options for the Kafka client, such as seed brokers, TLS, SASL, dialer and logger.
	// They override the Reader's own options.
	Opts []kgo.Opt
	// FetchBytes limits the memory for the fetched records of all restores, in bytes. Requests that
	// are under way count too. Records count with their compressed size, and take up to twice as
	// much once they are decompressed. Zero means 8 MiB; the minimum is 1 MiB.
	//
	// A fetch asks for 1 MiB, or for up to 4 MiB if there are few restores. A larger batch is
	// still fetched. Fetches become smaller while a quota of the broker throttles them.
	FetchBytes int
	// StallAfter is how long the position may stand still before Stalled is called. While the
	// position does not move, Stalled is called again after every StallAfter. Zero means 300 ms.
	StallAfter time.Duration
	// Timeout is how long the position may stand still before the restore fails. The time in which
	// apply runs, or in which the restore waits for memory, does not count. Zero means 2 minutes.
	// This is enough for the open transaction of a dead producer: the broker aborts the transaction
	// within 20 s.
	Timeout time.Duration
	// Stalled is called while a restore stands still, and may be nil. It can abort the transaction
	// of a dead producer. It runs on the goroutine of the restore; other restores continue. ctx is
	// the context of the restore.
	Stalled func(ctx context.Context, topic string, partition int32, position, end int64)
}

const (
	fetchUnit    = 1 << 20
	largestFetch = 4 << 20
)

// Reader restores stores from their changelogs. One Reader per process is enough. It runs many
// restores at once, which share one Kafka client and one memory limit. Each restore runs in the
// goroutine of its caller. All methods are safe for concurrent use.
type Reader struct {
	config Config
	client *kgo.Client
	unpack kgo.Decompressor // pools its buffers; safe for concurrent use
	ctx    context.Context  // cancelled by Close
	cancel context.CancelFunc
	slots  chan struct{}  // has one element for each fetch in memory
	limits fetch.Limits   // what the quotas of the brokers allow
	active atomic.Int64   // number of running restores
	wg     sync.WaitGroup // running fetches
	gate   sync.Mutex     // guards wg.Add against Close
}

// NewReader returns a Reader. It does no I/O.
func NewReader(c Config) (*Reader, error) {
	if c.StallAfter < 0 || c.Timeout < 0 || c.FetchBytes < 0 {
		return nil, fmt.Errorf("restore reader: negative setting (StallAfter %s, Timeout %s, FetchBytes %d)", c.StallAfter,
			c.Timeout, c.FetchBytes)
	}
	if c.FetchBytes == 0 {
		c.FetchBytes = 8 << 20
	}
	c.FetchBytes = max(c.FetchBytes, fetchUnit)
	if c.StallAfter == 0 {
		c.StallAfter = 300 * time.Millisecond
	}
	if c.Timeout == 0 {
		c.Timeout = 2 * time.Minute
	}
	opts := append([]kgo.Opt{
		kgo.MetadataMinAge(250 * time.Millisecond),
		kgo.RetryBackoffFn(retryAfter),
		kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.MaxVersions(kversion.V4_4_0()), // the newest that the hand-made requests are tested with
	}, c.Opts...)
	client, err := kgo.NewClient(opts...)
	if err != nil {
		return nil, fmt.Errorf("restore reader: %w", err)
	}
	r := &Reader{config: c, client: client, unpack: kgo.DefaultDecompressor(),
		slots: make(chan struct{}, c.FetchBytes/fetchUnit)}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	return r, nil
}

// Close ends all restores with ErrClosed and closes the client.
func (r *Reader) Close() {
	r.gate.Lock()
	r.cancel()
	r.gate.Unlock()
	r.wg.Wait()
	r.client.Close()
}

// End returns the first offset of a partition and its high watermark. A restore has to read up to
// the high watermark; the package comment says why. Call End only after the input offset is stable.
// If the topic does not exist, the error is kerr.UnknownTopicOrPartition.
func (r *Reader) End(ctx context.Context, topic string, partition int32) (start, end int64, err error) {
	var startErr error
	var asking sync.WaitGroup
	asking.Go(func() { start, startErr = r.offset(ctx, topic, partition, earliest) })
	end, err = r.offset(ctx, topic, partition, latest)
	asking.Wait()
	if startErr != nil {
		return 0, 0, fmt.Errorf("look up the first offset of %s/%d: %w", topic, partition, startErr)
	}
	if err == nil && end < start { // the log grew and was truncated between the two responses
		end, err = r.offset(ctx, topic, partition, latest)
	}
	if err != nil {
		return 0, 0, fmt.Errorf("look up the end of %s/%d: %w", topic, partition, err)
	}
	return start, end, nil
}

// TopicID returns the current id of a topic. Store it in the checkpoint, and compare it later. It
// is zero if the brokers are older than Kafka 2.8.
func (r *Reader) TopicID(ctx context.Context, topic string) ([16]byte, error) {
	t, err := r.metadata(ctx, topic, false)
	if err != nil {
		return [16]byte{}, fmt.Errorf("look up the id of topic %s: %w", topic, err)
	}
	return t.TopicID, nil
}

// Special timestamps in a request for offsets.
const (
	latest   = -1
	earliest = -2
)

// offset returns the first offset of a partition or its high watermark. The client finds the leader
// and repeats failed requests.
func (r *Reader) offset(ctx context.Context, topic string, partition int32, which int64) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, r.config.Timeout)
	defer cancel()
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Partition = partition
	p.Timestamp = which
	t := kmsg.NewListOffsetsRequestTopic()
	t.Topic = topic
	t.Partitions = append(t.Partitions, p)
	req := kmsg.NewPtrListOffsetsRequest()
	req.Topics = append(req.Topics, t)
	resp, err := req.RequestWith(ctx, r.client)
	if err != nil {
		if r.ctx.Err() != nil {
			return 0, ErrClosed
		}
		return 0, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return 0, errors.New("the broker did not answer for the partition")
	}
	got := resp.Topics[0].Partitions[0]
	if err := codeError(got.ErrorCode); err != nil {
		return 0, err
	}
	return got.Offset, nil
}

// retryAfter returns how long to wait after this number of failures in a row.
func retryAfter(failures int) time.Duration {
	return min(20*time.Millisecond<<min(failures, 10), time.Second)
}
