package cluster

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// For most of its time a transaction has only output. If its instance dies then, it holds up no
// task, but readers of the output wait for its timeout. The metadata of the offsets does not name a
// producer that died in its first transaction, so the coordinators are asked.

// sweep ends the open transactions of processes that have left the group, in the background. Tasks
// that open together share a look.
func (c *Cluster) sweep() {
	if c.fenced.sweeps.Add(1) > 1 {
		return
	}
	go func() {
		ctx := c.Client.Context()
		for n := c.fenced.sweeps.Load(); n > 0; n = c.fenced.sweeps.Add(-n) {
			if err := c.endAbandoned(ctx); err != nil && ctx.Err() == nil {
				c.Log.Info("cannot look for transactions of instances that are gone; they end by their timeout", "error", err)
			}
		}
	}()
}

func (c *Cluster) endAbandoned(ctx context.Context) error {
	// The prefix alone would also match the ids of an application with a longer name.
	ours := regexp.MustCompile("^" + regexp.QuoteMeta(c.Fencer.Prefix) + `[0-9a-f]{16}-\d+$`)
	ctx, cancel := context.WithTimeout(ctx, c.TransactionTimeout+timeoutsLate)
	defer cancel()
	// A static member with a new disk first gets the assignment of its predecessor.
	for !slices.Contains(c.Members(), c.Process) {
		if !retry.Sleep(ctx, 100*time.Millisecond) {
			return errors.New("the members of the group are not known")
		}
	}
	return c.Retry(ctx, "open transactions", func() error {
		open, err := c.Admin.ListTransactions(ctx, nil, []string{"Ongoing"})
		for id := range open { // of the brokers that have answered
			if ours.MatchString(id) && !c.isOfMember(id) {
				err = errors.Join(err, c.endTransaction(ctx, id))
			}
		}
		return err
	})
}

// endTransaction aborts the open transaction of an id. It spares one that repairs a lost marker:
// the abort would also hit the committed records of an earlier epoch.
func (c *Cluster) endTransaction(ctx context.Context, id string) error {
	described, err := c.Admin.DescribeTransactions(ctx, id)
	txn := described[id]
	if err != nil || txn.State != "Ongoing" || !slices.Contains(c.Members(), c.Process) {
		return errors.Join(err, txn.Err)
	}
	for topic, partitions := range txn.Topics { // one at a time, because a missing ACL fails the whole call
		views, err := c.Admin.DescribeProducers(ctx, kadm.TopicsSet{topic: partitions})
		if err != nil && !errors.Is(err, kerr.TopicAuthorizationFailed) { // a repair needs the same ACL
			return err
		}
		for _, view := range views.SortedPartitions() {
			p, ok := view.ActiveProducers[txn.ProducerID]
			if view.Err != nil || ok && p.CurrentTxnStartOffset >= 0 && p.ProducerEpoch < txn.ProducerEpoch {
				return view.Err
			}
		}
	}
	done, err := c.Fencer.FenceID(ctx, id)
	if done {
		c.fenced.add(id)
		c.Log.Info("ended the transaction of an instance that has left the group", "transactional_id", id)
	}
	return err
}
