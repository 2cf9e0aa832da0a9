//go:build brokers

package versions

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/topology"
)

// Three workers end their transactions while the partition has no leader, and never come back.
func TestDoctorRepairsLostMarkers(t *testing.T) {
	eachVersion(t, *leaderless, kafka.Config{Nodes: 3}, func(t *testing.T, c *kafka.Cluster, version string) {
		b, node, ctx := newBed(t, c), c.Nodes()[2], t.Context()
		in, out := b.topicOn("in", 1), b.topicOn("out", node.ID)
		doctor := func(code int, args string, says ...string) {
			t.Helper()
			e := &verbs.Env{Service: verbs.Service{Config: kolk.Config{Application: b.name, Brokers: c.Seeds()[:2]},
				Topology: func(*registry.Registry) (*topology.Topology, error) {
					x := topology.NewUnordered()
					x.Stream(texts(in)).To(texts(out))
					return x.Build()
				}}}
			var text strings.Builder
			root := e.Root("shop")
			root.SetOut(&text)
			root.SetErr(&text)
			got := e.Execute(ctx, root, strings.Fields("doctor "+args))
			t.Logf("doctor %s\n%s", args, &text)
			for _, want := range says {
				if got != code || !strings.Contains(text.String(), want) {
					t.Fatalf("exit code %d, want %d and %q", got, code, want)
				}
			}
		}
		worker := func(i int) *kgo.Client {
			cl := c.Client(t, kgo.TransactionalID(fmt.Sprintf("%s-%016x-%d", b.name, 1, i)),
				kgo.TransactionTimeout(5*time.Minute))
			b.until("a producer id", func() bool { _, _, err := cl.ProducerID(ctx); return err == nil })
			return cl
		}
		workers := []*kgo.Client{worker(0), worker(1), worker(2)}
		for i, cl := range workers {
			b.ok(cl.BeginTransaction())
			b.ok(cl.ProduceSync(ctx, &kgo.Record{Topic: out, Value: []byte([]string{"0", "no", "no"}[i])}).FirstErr())
		}
		doctor(0, "--execute", "open for some seconds")
		hasLeader := func() bool {
			found, err := b.adm.ListTopics(ctx, out)
			return err != nil || found[out].Partitions[0].Leader >= 0
		}
		b.ok(node.Kill())
		b.until("the loss of the leader", func() bool { return !hasLeader() })
		doctor(3, "", "no leader")
		for i, cl := range workers {
			b.ok(cl.EndTransaction(ctx, i == 0))
		}
		isAffected := version >= "4.3"
		if isAffected {
			worker(2) // its coordinator forgets the outcome
		}
		b.ok(node.Start(ctx))
		b.until("the leader", hasLeader)
		b.send(out, 1, 2, time.Now())
		if isAffected {
			doctor(3, "", "it was committed", "it was aborted", "--abort "+out+"/0@2")
			doctor(3, "--execute", "/0@0 has got a commit marker", "/0@1 has got an abort marker")
			doctor(0, "--execute --abort "+out+"/0@2", "none hangs")
		}
		b.expect(out, 2)
	})
}
