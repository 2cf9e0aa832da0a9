package markers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var errLost = errors.New("the brokers lost a transaction marker (KAFKA-20734)")

// outcome is how the coordinator has ended a transaction.
type outcome string

const (
	committed outcome = "committed"
	aborted   outcome = "aborted"
	unknown   outcome = "unknown"
)

// lost is a transaction that is open in a partition although its coordinator has ended it.
type lost struct {
	partition partition
	txn       transaction
	open      producer
	outcome   outcome
	isBegun   bool // txn is a repair that has not ended
}

// findLost returns the lost transaction of a producer in a partition, or nil. txn must have been
// read before v.
func findLost(txn transaction, p partition, v *view) *lost {
	for _, open := range v.open {
		if open.ProducerID != txn.ProducerID || open.ProducerEpoch >= int32(txn.ProducerEpoch) {
			continue
		}
		l := &lost{partition: p, txn: txn, open: open, outcome: unknown}
		if open.ProducerEpoch+1 == int32(txn.ProducerEpoch) { // the coordinator knows only the last outcome
			switch txn.State {
			case "CompleteCommit":
				l.outcome = committed
			case "CompleteAbort":
				l.outcome = aborted
			}
		}
		return l
	}
	return nil
}

// first returns the first open record, as it is if only one transaction is open.
func (l *lost) first() record {
	return record{l.open.CurrentTxnStartOffset, l.open.ProducerID, int16(l.open.ProducerEpoch)}
}

// isAlone reports whether only one transaction waits for the marker. If the first record is of an
// earlier epoch, several do, and their outcomes may differ.
func (b Brokers) isAlone(ctx context.Context, l *lost, v *view) (bool, error) {
	first := l.first()
	got, err := b.fetchBatch(ctx, l.partition, v, first.Offset, readUncommitted)
	if err == nil && got.ErrorCode != kerr.OffsetOutOfRange.Code {
		err = kerr.ErrorForCode(got.ErrorCode)
	}
	if err != nil {
		return false, err
	}
	if got.ErrorCode == 0 && got.HighWatermark <= first.Offset { // as with too few replicas in sync
		return false, kerr.OffsetNotAvailable
	}
	read, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: first.Offset}, got,
		kgo.DefaultDecompressor(), nil)
	return len(read.Records) > 0 && recordOf(read.Records[0]) == first, nil
}

func (l *lost) problem() error {
	return fmt.Errorf("%w: a transaction of %q has ended (outcome: %s), but is open in %s from offset %d, "+
		"where readers wait", errLost, l.txn.TransactionalID, l.outcome, l.partition, l.open.CurrentTxnStartOffset)
}

func (l *lost) remedy() string {
	cost := "an abort loses its records there if it was committed, and only a reset of the application writes them again"
	if l.outcome == aborted {
		cost = "an abort loses nothing"
	}
	return fmt.Sprintf("the command `doctor` shows the repair; %s; "+
		"to abort, run kafka-transactions.sh --bootstrap-server BROKER:9092 abort --topic %s "+
		"--partition %d --start-offset %d", cost, l.partition.Topic, l.partition.Index, l.open.CurrentTxnStartOffset)
}

func (l *lost) err() error { return fmt.Errorf("%w; %s", l.problem(), l.remedy()) }

const repairGrace = 3 * time.Second

// repair writes the marker by an empty transaction, which needs no ACL on the cluster. This fences
// the worker's client, so the worker repeats its next transaction. begun gets the epoch of the
// transaction, before an abort of it could reach the partition.
func (b Brokers) repair(stop context.Context, l *lost, begun func(epoch int16)) error {
	// A repair that is left halfway would end as an abort, so it goes on a little after a stop.
	ctx, cancel := context.WithCancel(context.WithoutCancel(stop))
	defer cancel()
	defer context.AfterFunc(stop, func() { time.AfterFunc(repairGrace, cancel) })()
	id, pid := l.txn.TransactionalID, l.txn.ProducerID
	begin := kmsg.NewPtrInitProducerIDRequest()
	begin.TransactionalID, begin.TransactionTimeoutMillis = &id, l.txn.TimeoutMillis
	epoch := l.txn.ProducerEpoch
	err := patiently.Do(ctx, func() error {
		if l.isBegun { // a new epoch would abort it
			return nil
		}
		resp, err := begin.RequestWith(ctx, b.Client)
		if err != nil {
			return err
		}
		if epoch = resp.ProducerEpoch; resp.ErrorCode == 0 && resp.ProducerID != pid { // the epochs have run out
			return kerr.InvalidProducerIDMapping
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
	if err != nil {
		return err
	}
	begun(epoch)
	if err := add(ctx, b.Client, id, pid, epoch, []partition{l.partition}); err != nil {
		return err
	}
	return b.end(ctx,
		&kmsg.EndTxnRequest{TransactionalID: id, ProducerID: pid, ProducerEpoch: epoch, Commit: l.outcome == committed})
}

func (b Brokers) end(ctx context.Context, req *kmsg.EndTxnRequest) error {
	return patiently.Do(ctx, func() error {
		resp, err := req.RequestWith(ctx, b.Client)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
}

// add adds partitions to a transaction, so that they get its marker.
func add(ctx context.Context, client *kgo.Client, id string, producer int64, epoch int16, parts []partition) error {
	req := &kmsg.AddPartitionsToTxnRequest{TransactionalID: id, ProducerID: producer, ProducerEpoch: epoch}
	for topic, indexes := range byTopic(parts) {
		req.Topics = append(req.Topics, kmsg.AddPartitionsToTxnRequestTopic{Topic: topic, Partitions: indexes})
	}
	return patiently.Do(ctx, func() error {
		resp, err := req.RequestWith(ctx, client)
		if err != nil || len(resp.Topics) == 0 || len(resp.Topics[0].Partitions) == 0 {
			return cmp.Or(err, errNoAnswer)
		}
		return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode) // all are added, or none
	})
}
