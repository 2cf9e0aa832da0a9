//go:build scenarios

package cluster

import (
	"context"
	"errors"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// openTwoLeaders returns a cluster in which broker 0 leads words/0, and broker 1 words/1. Its client
// cannot connect to the ports in refusing.
func openTwoLeaders(t *testing.T, refusing map[string]bool) (*Cluster, *kfake.Cluster) {
	var network kfake.VirtualNetwork
	fake, err := kfake.NewCluster(kfake.NumBrokers(2), kfake.Ports(9092, 9093), kfake.ListenFn(network.Listen),
		kfake.SeedTopics(2, "words"), kfake.SeedTopics(3, "totals"))
	must(t, err)
	t.Cleanup(fake.Close)
	must(t, fake.MoveTopicPartition("words", 0, 0))
	must(t, fake.MoveTopicPartition("words", 1, 1))
	cfg := config(t, fake.ListenAddrs())
	cfg.Kafka = []kgo.Opt{kgo.Dialer(network.DialContext)}
	c, err := Open(t.Context(), cfg)
	must(t, err)
	t.Cleanup(c.Close)

	opened := c.Client
	c.Client, err = kgo.NewClient(append(c.Options("later"),
		kgo.Dialer(func(ctx context.Context, kind, address string) (net.Conn, error) {
			_, port, _ := net.SplitHostPort(address)
			if refusing[port] {
				return nil, &net.OpError{Op: "dial", Net: kind, Err: syscall.ECONNREFUSED}
			}
			return network.DialContext(ctx, kind, address)
		}))...)
	must(t, err)
	t.Cleanup(opened.Close)
	return c, fake
}

func TestLeaderThatRefusesConnectionsDoesNotHoldUpTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := openTwoLeaders(t, map[string]bool{"9093": true})
		began := time.Now()
		l := List(t.Context(), c.Client, Stable, "words")
		if took := time.Since(began); took > time.Second {
			t.Errorf("List takes %v", took)
		}
		if end, err := l.At("words", 0); end != 0 || err != nil {
			t.Errorf("the healthy partition ends at %d, %v", end, err)
		}
		if _, err := l.At("words", 1); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("the partition of the dead leader gives %v", err)
		}

		began = time.Now()
		healthy, dead := progress.TopicPartition{Topic: "words"}, progress.TopicPartition{Topic: "words", Partition: 1}
		s, err := c.SurveyEnds(t.Context(), []progress.TopicPartition{healthy, dead})
		if took := time.Since(began); took > time.Second || !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("SurveyEnds takes %v, and gives %v", took, err)
		}
		_, hasHealthy := s.End(healthy)
		_, hasDead := s.End(dead)
		if !hasHealthy || hasDead {
			t.Errorf("the survey has the healthy partition: %v; the other: %v", hasHealthy, hasDead)
		}
	})
}

func TestQuietPartitionHasABeginningByTimeBesideADeadLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := openTwoLeaders(t, map[string]bool{"9093": true})
		offset, err := c.Beginning(t.Context(), "words", 0, graph.Start{At: time.Now().UnixMilli()})
		if offset != 0 || err != nil {
			t.Errorf("it begins at %d, %v", offset, err)
		}
	})
}

func TestSlowLeaderIsAwaited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, fake := openTwoLeaders(t, nil)
		fake.ControlKey(int16(kmsg.ListOffsets), func(kmsg.Request) (kmsg.Response, error, bool) {
			fake.SleepControl(func() { <-time.After(3 * time.Second) })
			return nil, nil, false
		})
		began := time.Now()
		err := List(t.Context(), c.Client, Stable, "words").Err()
		if took := time.Since(began); err != nil || took < 3*time.Second {
			t.Errorf("after %v: %v", took, err)
		}
	})
}
