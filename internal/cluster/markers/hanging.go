package markers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The outcomes of a Transaction, beside "committed" and "aborted".
const (
	Unknown = string(unknown) // it hangs, and nothing proves how it has ended
	Ongoing = "ongoing"       // its producer or its timeout will end it
	Hidden  = "hidden"        // no coordinator shows its producer: the id has expired, or an ACL is missing
)

// Transaction is a transaction that stays open in a partition.
type Transaction struct {
	At              string `json:"at"` // topic/partition@first offset
	TransactionalID string `json:"transactional_id,omitempty"`
	Outcome         string `json:"outcome"`

	partition partition
	leader    int32
	open      producer
}

// IsProven reports whether the transaction hangs, and its outcome is known.
func (t *Transaction) IsProven() bool {
	return t.Outcome == string(committed) || t.Outcome == string(aborted)
}

// AreAffected reports whether the brokers have the bug.
func (b Brokers) AreAffected(ctx context.Context) (bool, error) { return b.areAffected(ctx) }

// openFor is how long a transaction must stay open for Survey to return it.
const openFor = 3 * time.Second

// Survey returns the transactions that stay open in some partitions, and the topics that it could
// not check. isOurs names the producers that are known to give each transaction its own epoch.
func (b Brokers) Survey(ctx context.Context, topics kadm.TopicsSet, isOurs func(id string) bool) (
	found []Transaction, unchecked map[string]error, err error) {
	var parts []partition
	topics.Each(func(topic string, i int32) { parts = append(parts, partition{topic, i}) })
	first, err := b.views(ctx, parts)
	unchecked = make(map[string]error)
	var producers []int64
	for p, v := range first {
		if v.err != nil {
			unchecked[p.Topic] = v.err
		}
		for _, by := range v.open {
			producers = append(producers, by.ProducerID)
		}
	}
	if len(producers) == 0 {
		return nil, unchecked, err
	}
	retry.Sleep(ctx, openFor)
	txns, err := b.transactionsOf(ctx, producers)
	if err != nil {
		return nil, nil, fmt.Errorf("ask the transaction coordinators: %w", err)
	}
	second, err := b.views(ctx, parts)
	for p, v := range second {
		if v.err != nil {
			unchecked[p.Topic] = v.err
		}
		for _, by := range v.open {
			isSame := func(x producer) bool { return x.CurrentTxnStartOffset == by.CurrentTxnStartOffset }
			if first[p] == nil || !slices.ContainsFunc(first[p].open, isSame) {
				continue
			}
			t := Transaction{fmt.Sprintf("%s@%d", p, by.CurrentTxnStartOffset), "", Hidden, p, v.leader, by}
			if txn, ok := txns[by.ProducerID]; ok {
				t.TransactionalID = txn.TransactionalID
				if t.Outcome, err = b.outcomeOf(ctx, &t, txn, v, isOurs(txn.TransactionalID)); err != nil {
					return nil, nil, fmt.Errorf("find the outcome of the transaction at %s: %w", t.At, err)
				}
			}
			found = append(found, t)
		}
	}
	slices.SortFunc(found, func(a, b Transaction) int { return cmp.Compare(a.At, b.At) })
	return found, unchecked, err
}

func (b Brokers) transactionsOf(ctx context.Context, producers []int64) (map[int64]transaction, error) {
	listed, err := kadm.NewClient(b.Client).ListTransactions(ctx, producers, nil)
	txns := make(map[int64]transaction)
	for id := range listed {
		txn, err := b.transaction(ctx, id)
		if err != nil && !errors.Is(err, kerr.ConcurrentTransactions) {
			return nil, err
		}
		txns[txn.ProducerID] = txn
	}
	return txns, err
}

// outcomeOf judges a transaction that was open both before and after txn was read.
func (b Brokers) outcomeOf(ctx context.Context, t *Transaction, txn transaction, v *view, isOurs bool) (string, error) {
	for _, topic := range txn.Topics {
		if topic.Topic == t.partition.Topic && slices.Contains(topic.Partitions, t.partition.Index) {
			return Ongoing, nil
		}
	}
	l := findLost(txn, t.partition, v)
	hasEpochs, err := b.areAffected(ctx)
	if l == nil || !isOurs || !hasEpochs {
		return Unknown, err
	}
	if isAlone, err := b.isAlone(ctx, l, v); !isAlone {
		return Unknown, err
	}
	return string(l.outcome), nil
}

// End writes the marker of a hanging transaction: a commit if that is proven, and else an abort.
//
// Unlike the repair of a guard, it needs ALTER on the cluster. But it is one request, so a kill
// cannot turn a commit into an abort. If the producer has written again, the old epoch is refused.
func (b Brokers) End(ctx context.Context, t Transaction) error {
	marker := kmsg.NewWriteTxnMarkersRequestMarker()
	marker.ProducerID, marker.ProducerEpoch = t.open.ProducerID, int16(t.open.ProducerEpoch)
	marker.Committed, marker.CoordinatorEpoch = t.Outcome == string(committed), max(0, t.open.CoordinatorEpoch)
	marker.Topics = []kmsg.WriteTxnMarkersRequestMarkerTopic{
		{Topic: t.partition.Topic, Partitions: []int32{t.partition.Index}}}
	req := kmsg.NewPtrWriteTxnMarkersRequest()
	req.Markers = append(req.Markers, marker)
	resp, err := req.RequestWith(ctx, b.Client.Broker(int(t.leader)))
	if err != nil {
		return err
	}
	for _, m := range resp.Markers {
		for _, topic := range m.Topics {
			if len(topic.Partitions) == 1 {
				return kerr.ErrorForCode(topic.Partitions[0].ErrorCode)
			}
		}
	}
	return errNoAnswer
}
