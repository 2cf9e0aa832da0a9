package broker_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/integration/wait"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A replica without the last records of an input becomes leader. The records that take their
// offsets are counted, and Health says what was lost.
func TestUncleanElection(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	c := kafka.Start(t, 3)
	app := c.Name(t)
	in, out := app+"-in", c.Topic(t, app+"-out", 1)
	cl := c.Client(t)
	adm := kadm.NewClient(cl)
	leader, follower := c.Nodes()[0], c.Nodes()[1]
	create(ctx, t, cl, in, leader.ID, follower.ID)

	b := topology.NewUnordered()
	b.Stream(topology.NewTopic(in, serde.String(), serde.String())).GroupByKey().Count("counts", store.FiniteKeys(10)).
		To(topology.NewTopic(out, serde.String(), serde.Int64()))
	running, stop := context.WithCancel(ctx)
	a, done := start(running, t, c, app, t.TempDir(), b)
	defer func() {
		stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
	}()
	results := c.Client(t, kgo.ConsumeTopics(out), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	count := func(n int, want uint64) {
		t.Helper()
		for range n {
			if err := cl.ProduceSync(ctx, &kgo.Record{Topic: in, Key: []byte("k"), Value: []byte("v")}).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		var got uint64
		err := kafka.PollThroughErrors(ctx, results, func() bool { return got == want },
			func(r *kgo.Record) { got = binary.BigEndian.Uint64(r.Value) })
		if err != nil {
			t.Fatalf("counted %d, want %d: %v; notices %+v", got, want, err, a.Health().Notices)
		}
	}

	count(3, 3)
	if err := follower.Kill(); err != nil {
		t.Fatal(err)
	}
	err := wait.For{What: follower.Addr + " to fall out of sync"}.Until(ctx, func() error {
		found, err := adm.ListTopics(ctx, in)
		if inSync := found[in].Partitions[0].ISR; err == nil && len(inSync) != 1 {
			return fmt.Errorf("nodes %v are in sync", inSync)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	count(2, 5) // only the leader has them
	if err := leader.Kill(); err != nil {
		t.Fatal(err)
	}
	if err := follower.Start(ctx); err != nil {
		t.Fatal(err)
	}
	count(4, 9)
	// If the follower takes long to start, there is also a notice about the time without a leader.
	notices := slices.DeleteFunc(a.Health().Notices, func(n kolk.Notice) bool {
		return strings.Contains(n.Problem, "its leader does not say where it ends")
	})
	if len(notices) != 1 || !strings.Contains(notices[0].Problem, "lost the records from offset 3 on") {
		t.Errorf("notices %+v", notices)
	}
}

// create makes a topic with one partition on some nodes. Any of them may become the leader.
func create(ctx context.Context, t *testing.T, cl *kgo.Client, topic string, nodes ...int32) {
	t.Helper()
	req := kmsg.NewPtrCreateTopicsRequest()
	rt := kmsg.NewCreateTopicsRequestTopic()
	rt.Topic, rt.NumPartitions, rt.ReplicationFactor = topic, -1, -1
	assignment := kmsg.NewCreateTopicsRequestTopicReplicaAssignment()
	assignment.Replicas = nodes
	rt.ReplicaAssignment = append(rt.ReplicaAssignment, assignment)
	for key, value := range map[string]string{"unclean.leader.election.enable": "true", "min.insync.replicas": "1"} {
		config := kmsg.NewCreateTopicsRequestTopicConfig()
		config.Name, config.Value = key, kmsg.StringPtr(value)
		rt.Configs = append(rt.Configs, config)
	}
	req.Topics = append(req.Topics, rt)
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		t.Fatal(err)
	}
	if e := resp.Topics[0]; e.ErrorCode != 0 {
		t.Fatalf("create %s: code %d, %v", topic, e.ErrorCode, e.ErrorMessage)
	}
}
