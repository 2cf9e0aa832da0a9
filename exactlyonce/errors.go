package exactlyonce

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Errors that a caller can act on. Outcome.Err wraps them.
var (
	// ErrSharedID means that another running process uses the same transactional id. Usually a
	// state directory was copied, or two processes share one. The driver reports ErrSharedID when
	// it was fenced repeatedly although the worker's membership did not change.
	ErrSharedID = errors.New(
		"another running process uses the same transactional id; give each process a state directory of its own")

	// ErrRefused means that the group does not accept commits of this member, which may have lost
	// its tasks. The worker must not process records until the group has sent a new assignment and
	// the worker has called Driver.Resume.
	ErrRefused = errors.New("the group does not accept this member's commits: stopped until the group assigns again")

	// ErrNoOffsets means that records were produced, but Participant.Offsets returned nothing. The
	// driver aborts such a transaction, because only the offset commit proves that the worker still
	// owns its tasks.
	ErrNoOffsets = errors.New("records were produced but no task gave offsets to commit with them")

	// ErrStage means that Participant.Stage returned an error, which is wrapped too.
	ErrStage = errors.New("staging the changes of the tasks failed")

	// ErrClosed means that the driver was closed, or has stopped after a fatal error.
	ErrClosed = errors.New("the driver is closed")

	// errStopped means that the caller's context has ended. The driver reports it instead of the
	// client's error.
	errStopped = errors.New("stopped by the caller")

	// errProducerChanged means that the client has got a new producer id or epoch in the middle of
	// a transaction, which aborts the transaction.
	errProducerChanged = errors.New("the client's producer id or epoch changed within the transaction")

	// errFlushTimeout means that the flush has reached its time limit.
	errFlushTimeout = errors.New("records were not acknowledged in time")

	// errOptions means that kgo.NewClient has rejected the options.
	errOptions = errors.New("the client's options are not valid")
)

// ProduceError names the record that could not be produced. If Outcome.Kind is Rejected, the record
// itself is the cause and would fail again after a replay.
type ProduceError struct {
	Topic      string
	Partition  int32
	KeySize    int // in bytes
	RecordSize int // in bytes: key, value and headers, before compression
	Err        error
}

// Error implements error.
func (e *ProduceError) Error() string {
	return fmt.Sprintf("producing to %s partition %d (key %d bytes, record %d bytes): %v",
		e.Topic, e.Partition, e.KeySize, e.RecordSize, e.Err)
}

// Unwrap returns the cause. This is a *kerr.Error if a broker refused the record.
func (e *ProduceError) Unwrap() error { return e.Err }

// IsTooLarge reports whether a broker has refused a batch or a record because of its size.
func IsTooLarge(err error) bool {
	return errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge)
}

func produceError(r *kgo.Record, err error) *ProduceError {
	if len(r.Topic) > 249 { // the client refuses the name without a code, which would mean "try again"
		err = fmt.Errorf("%w: %w", kerr.InvalidTopicException, err)
	}
	size := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += len(h.Key) + len(h.Value)
	}
	return &ProduceError{Topic: r.Topic, Partition: r.Partition, KeySize: len(r.Key), RecordSize: size, Err: err}
}

// PartitionError names the partition that failed in a request for several partitions.
type PartitionError struct {
	Doing     string // the action, such as "committing the offset"
	Topic     string
	Partition int32
	Err       error // a *kerr.Error
}

// Error implements error.
func (e *PartitionError) Error() string {
	return fmt.Sprintf("%s of %s partition %d: %v", e.Doing, e.Topic, e.Partition, e.Err)
}

// Unwrap returns the cause.
func (e *PartitionError) Unwrap() error { return e.Err }
