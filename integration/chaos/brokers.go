package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/singleflight"

	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/integration/wait"
)

// KafkaVersion is the newest version that keeps the transaction markers of a partition without a
// leader (KAFKA-20734). "make brokers" tries the later ones.
const KafkaVersion = "4.2.2"

// Outages orders the faults of brokers that several runs share.
type Outages struct {
	singleflight.Group
	// leaders is locked while partitions have no leader. No instance can get ready or commit then,
	// so the steps of a run that expect this hold the read lock.
	leaders sync.RWMutex
}

// withLeaders calls f while no run takes leaders away.
func (r *run) withLeaders(f func() error) error {
	r.Outages.leaders.RLock()
	defer r.Outages.leaders.RUnlock()
	return f()
}

// broker causes a fault to a broker and waits until the broker runs again. Two of three brokers
// must always run. So if another run is causing such a fault, this run takes part in it.
func (r *run) broker(k Kind) (string, error) {
	if len(r.Nodes) == 0 {
		return "", errors.New("these brokers are not ours to harm")
	}
	n, down := r.Nodes[r.random.IntN(len(r.Nodes))], r.between(0, 2*time.Second)
	what, err, _ := r.Outages.Do("", func() (any, error) {
		if k == Leaderless {
			return r.leaderless(n, r.random.Int32N(r.Partitions), 2*down)
		}
		if len(r.Nodes) == 1 {
			// Without the lock, a run that starts meanwhile fails to create its topics.
			r.Outages.leaders.Lock()
			defer r.Outages.leaders.Unlock()
			return r.outageWithOffsets(k, n, down)
		}
		return r.outage(k, n, down)
	})
	return what.(string), err
}

// outage ends a broker, starts it again, and describes that.
func (r *run) outage(k Kind, n *kafka.Node, down time.Duration) (string, error) {
	end := n.Stop
	if k == BrokerKill {
		end = n.Kill
	}
	began := time.Now()
	if err := end(); err != nil {
		return "", err
	}
	time.Sleep(down)
	if err := n.Start(r.ctx); err != nil {
		return "", err
	}
	gone := time.Since(began)
	if err := r.caughtUp(nil); err != nil {
		return "", err
	}
	return fmt.Sprintf("node %d was gone for %.1f s, and had caught up after %.1f s",
		n.ID, gone.Seconds(), time.Since(began).Seconds()), nil
}

// caughtUp returns when all replicas of all topics are in sync, and reassigned partitions have
// their new replicas.
func (r *run) caughtUp(reassigned kadm.AlterPartitionAssignmentsReq) error {
	ctx, cancel := context.WithTimeout(r.ctx, patience)
	defer cancel()
	return wait.For{What: "the brokers to catch up", Every: 200 * time.Millisecond}.Until(ctx, func() error {
		all, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, r.client)
		if err != nil {
			return err
		}
		for _, t := range all.Topics {
			for _, p := range t.Partitions {
				want := reassigned[*t.Topic][p.Partition]
				isMoving := want != nil && len(want) != len(p.Replicas)
				if p.Leader < 0 || len(p.ISR) < len(p.Replicas) || isMoving {
					return fmt.Errorf("%s/%d has replicas %v, in sync %v", *t.Topic, p.Partition, p.Replicas, p.ISR)
				}
			}
		}
		return nil
	})
}

// leaderless makes a broker the only replica of one partition of about half of the topics, and stops
// it for a while. Then the partitions get their replicas back.
func (r *run) leaderless(n *kafka.Node, partition int32, down time.Duration) (string, error) {
	r.Outages.leaders.Lock()
	defer r.Outages.leaders.Unlock()
	topics, err := r.adm.ListTopics(r.ctx)
	if err != nil {
		return "", err
	}
	var alone, before kadm.AlterPartitionAssignmentsReq
	for _, t := range topics.Sorted() {
		p := t.Partitions[partition]
		if slices.Contains(p.Replicas, n.ID) && (len(alone) == 0 || r.random.IntN(2) == 0) {
			alone.Assign(t.Topic, partition, []int32{n.ID})
			before.Assign(t.Topic, partition, p.Replicas)
		}
	}
	if err := r.reassign(alone); err != nil {
		return "", err
	}
	what, err := r.outage(BrokerStop, n, down) // after a kill, the controller would not elect it again
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("partition %d of %d topics: %s", partition, len(alone), what), r.reassign(before)
}

// reassign returns when the partitions have the given replicas, all in sync.
func (r *run) reassign(to kadm.AlterPartitionAssignmentsReq) error {
	done, err := r.adm.AlterPartitionAssignments(r.ctx, to)
	if err == nil {
		err = done.Error()
	}
	if err != nil {
		return fmt.Errorf("reassign %v: %w", to, err)
	}
	return r.caughtUp(to)
}

// instanceSeeds returns the addresses at which the instances reach the brokers.
func (o Options) instanceSeeds() []string {
	if len(o.Proxies) > 0 {
		return o.Proxies
	}
	return o.Seeds
}
