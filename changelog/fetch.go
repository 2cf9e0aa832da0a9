package changelog

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/cluster/fetch"
)

// metadataAge is the maximum age of cached metadata, as long as no request has failed.
const metadataAge = 250 * time.Millisecond

// source is where a partition is read: its leader and the topic's id. Only the current fetch of a
// restore uses it, and there is only one at a time.
type source struct {
	logRange Range
	located  bool
	stale    bool // a request failed, so the cached metadata may be wrong
	leader   int32
	id       [16]byte
	ratio    float64 // by how much the last fetch grew when it was decompressed
}

// fetched is the result of one fetch.
type fetched struct {
	records []*kgo.Record // with transaction markers, without aborted records
	next    int64         // offset at which the next fetch begins; the requested offset if nothing came
	err     error         // why the fetch failed; nil if there were just no records
	final   bool          // trying again does not help
}

// fetch sends one request for the records from offset on. The broker answers at once, even without
// records. The requests of all partitions use one connection, one after the other. So a request
// that waited for the end of a transaction would delay all others.
func (r *Reader) fetch(s *source, offset int64, size int32) fetched {
	nothing := fetched{next: offset}
	if !s.located {
		if err := r.locate(r.ctx, s); err != nil {
			nothing.err, nothing.final = err, final(err)
			return nothing
		}
	}
	unpack := &boundedDecompressor{Decompressor: r.unpack, limit: maxGrowth * int(size)}
	if s.ratio > maxGrowth { // ask only for what will be decompressed
		size = max(1, int32(float64(unpack.limit)/s.ratio))
	}
	answer, err := r.limits.Of(s.leader).Send(r.ctx, r.client.Broker(int(s.leader)), fetch.Request{
		Topic: s.logRange.Topic, TopicID: s.id, Partition: s.logRange.Partition, Offset: offset,
		MaxBytes: size, ReadsCommitted: true})
	if err != nil {
		if !errors.Is(err, fetch.ErrThrottled) { // a throttle says nothing against the leader
			s.located, s.stale = false, true
		}
		nothing.err, nothing.final = fmt.Errorf("asking broker %d: %w", s.leader, err), final(err)
		return nothing
	}
	if err := codeError(answer.ErrorCode); err != nil {
		if errors.Is(err, kerr.OffsetOutOfRange) {
			err = r.outOfRange(s, offset)
		}
		s.located, s.stale = false, true
		nothing.err, nothing.final = err, final(err)
		return nothing
	}
	level := kgo.ReadCommitted()
	if s.logRange.IsRaw {
		level = kgo.ReadUncommitted()
	}
	got, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{
		KeepControlRecords: true,
		Offset:             offset,
		IsolationLevel:     level,
		Topic:              s.logRange.Topic,
		Partition:          s.logRange.Partition,
	}, answer, unpack, nil)
	s.ratio = float64(unpack.out) / float64(max(1, unpack.in))
	if errors.Is(got.Err, errEnough) {
		got.Err = nil
	}
	if got.Err != nil {
		got.Err = fmt.Errorf("decoding at offset %d: %w", next, got.Err)
	}
	return fetched{records: got.Records, next: max(next, offset), err: got.Err}
}

// maxGrowth is how many times its size a fetch may take when it is decompressed.
const maxGrowth = 2

var errEnough = errors.New("the rest of the fetch does not fit into memory")

// boundedDecompressor refuses further batches once it has returned limit bytes. The next fetch
// begins with the first batch that it has refused.
type boundedDecompressor struct {
	kgo.Decompressor
	limit, in, out int
}

// Decompress implements kgo.Decompressor.
func (d *boundedDecompressor) Decompress(src []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	if d.out >= d.limit {
		return nil, errEnough
	}
	b, err := d.Decompressor.Decompress(src, codec)
	d.in, d.out = d.in+len(src), d.out+len(b)
	return b, err
}

// locate finds the leader of the partition. It returns ErrRecreated if the topic has another id
// than before.
func (r *Reader) locate(ctx context.Context, s *source) error {
	t, err := r.metadata(ctx, s.logRange.Topic, s.stale)
	if err != nil {
		return fmt.Errorf("finding the leader: %w", err)
	}
	known := s.id
	if known == ([16]byte{}) {
		known = s.logRange.ID
	}
	if known != ([16]byte{}) && t.TopicID != known {
		return fmt.Errorf("%w: its id was %x and is %x", ErrRecreated, known, t.TopicID)
	}
	for _, p := range t.Partitions {
		if p.Partition != s.logRange.Partition {
			continue
		}
		if err := codeError(p.ErrorCode); err != nil {
			return fmt.Errorf("finding the leader: %w", err)
		}
		s.leader, s.id, s.located, s.stale = p.Leader, t.TopicID, true, false
		return nil
	}
	return fmt.Errorf("finding the leader: the topic has %d partitions: %w", len(t.Partitions),
		kerr.UnknownTopicOrPartition)
}

// metadata returns the metadata of one topic. If fresh is false, they may come from the client's
// cache.
func (r *Reader) metadata(ctx context.Context, topic string, fresh bool) (*kmsg.MetadataResponseTopic, error) {
	age := metadataAge
	if fresh {
		age = time.Nanosecond
	}
	t := kmsg.NewMetadataRequestTopic()
	t.Topic = kmsg.StringPtr(topic)
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = append(req.Topics, t)
	resp, err := r.client.RequestCachedMetadata(ctx, req, age)
	if err != nil {
		return nil, err
	}
	for i := range resp.Topics {
		if got := &resp.Topics[i]; got.Topic != nil && *got.Topic == topic {
			return got, codeError(got.ErrorCode)
		}
	}
	return nil, kerr.UnknownTopicOrPartition
}

// outOfRange returns the reason why the leader refused an offset: ErrTruncated if the offset is
// before the log, ErrDiverged if it is after the log.
func (r *Reader) outOfRange(s *source, offset int64) error {
	start, end, err := r.End(r.ctx, s.logRange.Topic, s.logRange.Partition)
	switch {
	case err != nil:
		return err
	case offset < start:
		return fmt.Errorf("%w: it begins at %d", ErrTruncated, start)
	case offset > end:
		return fmt.Errorf("%w: it ends at %d", ErrDiverged, end)
	}
	return kerr.OffsetOutOfRange // a new leader may not have caught up yet: try again
}

func codeError(code int16) error { return kerr.ErrorForCode(code) }

// final reports whether trying again is useless. Transport errors are temporary. So are errors
// about a topic, a leader or an offset that the cluster has not settled yet.
func final(err error) bool {
	if errors.Is(err, ErrTruncated) || errors.Is(err, ErrDiverged) || errors.Is(err, ErrRecreated) ||
		errors.Is(err, ErrClosed) {
		return true
	}
	var broker *kerr.Error
	if !errors.As(err, &broker) || broker.Retriable {
		return false
	}
	for _, settling := range []error{kerr.UnknownTopicOrPartition, kerr.UnknownTopicID, kerr.InconsistentTopicID,
		kerr.FencedLeaderEpoch, kerr.OffsetOutOfRange, kerr.UnknownServerError} {
		if errors.Is(broker, settling) {
			return false
		}
	}
	return true
}
