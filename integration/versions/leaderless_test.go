//go:build brokers

package versions

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/integration/wait"
	"github.com/kolkstreams/kolk/topology"
)

var (
	leaderless = flag.String("leaderless", "", "versions of Kafka, with commas, on which a partition loses its leader")
	rounds     = flag.Int("rounds", 1, "how often it does")
)

// copier copies a topic. A broker dies while it has a transaction open on the broker's partition.
type copier struct {
	*bed
	aborts   bool // the transaction has another record, which cannot be written
	idles    bool // no further transaction follows while the broker is down
	restarts bool // the instance restarts while the broker is down

	in, out string
	sent    int
	config  kolk.Config
	app     *kolk.App
	stop    func() error
}

// Kafka 4.3 and 4.4 lose the markers of these transactions. Each record must come out once.
func TestPartitionWithoutLeader(t *testing.T) {
	eachVersion(t, *leaderless, kafka.Config{Nodes: 3}, func(t *testing.T, c *kafka.Cluster, version string) {
		for round := range *rounds {
			t.Run(fmt.Sprint(round+1), func(t *testing.T) {
				if repairs := loseLeader(t, c); (repairs > 0) != (version >= "4.3") {
					t.Errorf("%d markers were repaired; has Kafka %s the fault?", repairs, version)
				}
			})
		}
	})
}

func loseLeader(t *testing.T, cluster *kafka.Cluster) (repairs int32) {
	node, killed := cluster.Nodes()[2], make(chan struct{})
	all := []*copier{{aborts: true}, {}, {idles: true}, {aborts: true, restarts: true}, {restarts: true}}
	for _, c := range all {
		c.bed = newBed(t, cluster)
		c.in, c.out = c.topicOn("in", 1), c.topicOn("out", node.ID)
		c.config = kolk.Config{Brokers: cluster.Seeds()[:2], StateDir: t.TempDir(), CommitEvery: time.Second,
			TransactionTimeout: 30 * time.Second, SessionTimeout: 30 * time.Second, CloseTimeout: 5 * time.Second}
		c.run(killed)
		c.more(false)
	}
	for _, c := range all {
		c.expect(c.out, c.sent)
	}
	for _, c := range all {
		c.more(true)
	}
	for _, c := range all {
		c.until("the records before the pause", func() bool {
			ends, _ := c.adm.ListEndOffsets(t.Context(), c.out)
			return ends[c.out][0].Offset > 20
		})
	}
	all[0].ok(node.Kill())
	close(killed)
	for _, c := range all {
		if !c.idles {
			c.more(false)
		}
	}
	// Brokers without the fault end no transaction, so the time runs out.
	_ = wait.For{Limit: 90 * time.Second, Every: 200 * time.Millisecond}.UntilTrue(t.Context(), func() bool {
		return !slices.ContainsFunc(all, func(c *copier) bool {
			return !c.idles && !strings.Contains(fmt.Sprint(c.app.Health().Notices), kerr.LeaderNotAvailable.Message)
		})
	})
	for _, c := range all {
		if c.restarts {
			t.Log(c.name, "stops:", c.stop())
			c.run(killed)
		}
	}
	all[0].ok(node.Start(t.Context()))
	for _, c := range all {
		c.expect(c.out, c.sent)
		c.more(false) // duplicates would come before these
		c.expect(c.out, c.sent)
		c.ok(c.app.Health().Err)
		repairs += c.repairs.Load()
	}
	return repairs
}

func (c *copier) run(killed chan struct{}) {
	c.app, c.stop = c.start(c.config, func(x *topology.Builder) {
		x.Stream(texts(c.in)).Filter(func(key, value string) bool {
			if key == "pause" {
				select {
				case <-killed:
				case <-c.Context().Done():
				}
			}
			return value != "nothing"
		}).To(texts(c.out))
	})
}

// more sends ten records, and perhaps one at which the copier pauses until the broker is dead.
func (c *copier) more(pauses bool) {
	var all []*kgo.Record
	add := func(key string) {
		all = append(all, &kgo.Record{Topic: c.in, Key: []byte(key), Value: fmt.Append(nil, c.sent)})
		c.sent++
	}
	for range 10 {
		add("k")
	}
	if pauses && c.aborts {
		add("pause")
	} else if pauses {
		all = append(all, &kgo.Record{Topic: c.in, Key: []byte("pause"), Value: []byte("nothing")})
	}
	c.ok(c.cl.ProduceSync(c.Context(), all...).FirstErr())
}

// topicOn creates a topic whose only replica is on a node.
func (b *bed) topicOn(name string, node int32) string {
	req, topic := kmsg.NewPtrCreateTopicsRequest(), kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name+"-"+b.name, -1, -1
	topic.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{node}}}
	topic.Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: "min.insync.replicas", Value: new("1")}}
	req.Topics = append(req.Topics, topic)
	resp, err := req.RequestWith(b.Context(), b.cl)
	b.ok(err)
	b.ok(kerr.ErrorForCode(resp.Topics[0].ErrorCode))
	return topic.Topic
}
