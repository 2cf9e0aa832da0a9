package exactlyonce

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// fenceEvery is the minimum time between two fencings of a transactional id. The new owner of many
// tasks finds the same id for each of them. If the previous owner is alive, its next transaction
// blocks nobody and should not be aborted.
const fenceEvery = time.Second

// Fencer ends the open transactions of previous owners, so that a new owner need not wait for their
// timeout. It sends InitProducerID for their transactional ids, which makes the broker abort what
// is open. A previous owner that is still alive only has to repeat that transaction.
//
// A Fencer may be used by many goroutines. Client and Prefix are required.
type Fencer struct {
	Client *kgo.Client
	// Prefix is the beginning of the application's transactional ids. Other ids are never fenced,
	// so that no other application is affected.
	Prefix string

	// Timeout is the transaction timeout in the request. Fencing an id is also retried for that
	// long. Zero means 10 s.
	Timeout time.Duration

	mu   sync.Mutex
	last map[string]time.Time
}

// Fence ends the open transactions on partitions that the caller now owns, usually of changelogs.
// It only ends transactions whose id begins with Prefix, and returns their ids. Errors of single
// ids are joined.
//
// The caller needs the rights DESCRIBE and WRITE on the transactional ids, and DESCRIBE or READ on
// the topics.
func (f *Fencer) Fence(ctx context.Context, partitions []TopicPartition) ([]string, error) {
	adm := kadm.NewClient(f.Client)
	var set kadm.TopicsSet
	for _, tp := range partitions {
		set.Add(tp.Topic, tp.Partition)
	}
	if len(set) == 0 {
		return nil, nil
	}
	described, err := adm.DescribeProducers(ctx, set)
	var faults []error
	if err != nil {
		faults = append(faults, fmt.Errorf("looking for open transactions: describing producers: %w", err))
	}
	epochs := make(map[int64]int16) // of the open transactions, by producer
	for _, p := range described.SortedProducers() {
		if p.CurrentTxnStartOffset >= 0 {
			epochs[p.ProducerID] = max(epochs[p.ProducerID], p.ProducerEpoch)
		}
	}
	if len(epochs) == 0 {
		return nil, errors.Join(faults...)
	}
	listed, err := adm.ListTransactions(ctx, slices.Collect(maps.Keys(epochs)), nil)
	if err != nil {
		faults = append(faults, fmt.Errorf("looking for open transactions: listing transactions: %w", err))
	}
	var fenced []string
	for _, t := range listed.Sorted() {
		if !strings.HasPrefix(t.TxnID, f.Prefix) || hasEnded(ctx, adm, t.TxnID, epochs[t.ProducerID]) {
			continue
		}
		done, err := f.FenceID(ctx, t.TxnID)
		if err != nil {
			faults = append(faults, err)
		}
		if done {
			fenced = append(fenced, t.TxnID)
		}
	}
	return fenced, errors.Join(faults...)
}

// hasEnded reports whether the coordinator has ended the transaction of an epoch. If a partition
// has lost its marker, a fence would make the coordinator forget the outcome, or abort the repair.
func hasEnded(ctx context.Context, adm *kadm.Client, id string, epoch int16) bool {
	described, err := adm.DescribeTransactions(ctx, id)
	return err == nil && described[id].Err == nil && described[id].ProducerEpoch > epoch
}

// FenceID ends the open transaction of one transactional id. It is for stateless tasks, which have
// no changelog that Fence could look at: the id then comes from the metadata of a committed offset.
//
// FenceID returns false if it did nothing, because the id does not begin with Prefix or was fenced
// within the last second.
func (f *Fencer) FenceID(ctx context.Context, id string) (bool, error) {
	if f.Prefix == "" {
		return false, errors.New("exactlyonce: Fencer.Prefix is empty, so other applications would be fenced")
	}
	if !strings.HasPrefix(id, f.Prefix) || !f.claim(id) {
		return false, nil
	}
	timeout := f.Timeout
	if timeout <= 0 {
		timeout = 10 * time.Second
	}
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = &id, int32(timeout.Milliseconds())
	req.ProducerID, req.ProducerEpoch = -1, -1
	for began := time.Now(); ; {
		resp, err := req.RequestWith(ctx, f.Client)
		if err == nil {
			err = kerr.ErrorForCode(resp.ErrorCode)
		}
		if err == nil {
			return true, nil
		}
		if ctx.Err() != nil {
			err = fmt.Errorf("%w: %w", stopped(ctx), err)
		}
		row := classify(reqFence, err)
		if row.do == skip {
			return true, nil
		}
		if row.do != retry || time.Since(began) >= timeout {
			return false, fmt.Errorf("fencing transactional id %q: %s: %w", id, row.why, err)
		}
		sleep(ctx, offsetsPause)
	}
}

// claim reports whether the id may be fenced now, and stores the time if so.
func (f *Fencer) claim(id string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := time.Now()
	if last, ok := f.last[id]; ok && now.Sub(last) < fenceEvery {
		return false
	}
	if f.last == nil {
		f.last = make(map[string]time.Time)
	}
	f.last[id] = now
	return true
}
