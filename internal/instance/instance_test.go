//go:build scenarios

package instance

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/instance/report/reporttest"
	"github.com/kolkstreams/kolk/internal/instance/worker"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// start runs a topology on an in-process broker.
func start(t *testing.T, b *topology.Builder, o *report.Status, dir string, vn *kfake.VirtualNetwork,
	brokers []string) *Instance {
	t.Helper()
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	in, err := Start(t.Context(), Config{
		Config: worker.Config{Application: "app", CommitEvery: 100 * time.Millisecond, CheckpointEvery: time.Second,
			SessionTimeout:     10 * time.Second,
			TransactionTimeout: 10 * time.Second, Memory: 32 << 20, MinFreeDisk: 1},
		Graph: graph.GraphOf(top), Brokers: brokers, StateDir: dir,
		Kafka:   []kgo.Opt{kgo.Dialer(vn.DialContext)},
		Workers: 1, CloseTimeout: time.Minute, Observer: o, Log: slog.New(slog.DiscardHandler),
	}, nil)
	if err != nil {
		t.Fatal(err)
	}
	in.Join()
	return in
}

// An instance joins a global table with records, commits, and hands its tasks over when it stops.
func TestInstanceRunsTheTasksThatItIsAssigned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var vn kfake.VirtualNetwork
		fake, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.Ports(9092), kfake.ListenFn(vn.Listen),
			kfake.SeedTopics(1, "words", "names", "texts"),
			kfake.BrokerConfigs(map[string]string{"group.initial.rebalance.delay.ms": "0"}))
		if err != nil {
			t.Fatal(err)
		}
		defer fake.Close()
		cl, err := kgo.NewClient(kgo.SeedBrokers(fake.ListenAddrs()...), kgo.Dialer(vn.DialContext))
		if err != nil {
			t.Fatal(err)
		}
		defer cl.Close()
		send := func(topic, value string) {
			t.Helper()
			if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Key: []byte("a"), Value: []byte(value)}).
				FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		send("names", "Anna")
		b := topology.NewUnordered()
		names := b.GlobalTable("names", topology.NewTopic("names", serde.String(), serde.String()), store.FiniteKeys(10))
		b.Stream(topology.NewTopic("words", serde.String(), serde.String())).
			JoinGlobal(names, func(k, _ string) (string, bool) {
				return k, true
			}, func(word, name string) string { return name + " " + word }).To(texts)
		observer := reporttest.New()
		in := start(t, b, observer, t.TempDir(), &vn, fake.ListenAddrs())
		send("words", "speaks")
		<-time.After(time.Minute)
		if got := observer.Snapshot().Tasks["1_0"].State; got != report.TaskRunning {
			t.Errorf("the task is in state %d", got)
		}
		if n := reporttest.Notices(observer); len(n) != 1 ||
			n["global table names"].Problem == "" { // its topic is not compacted
			t.Errorf("notices: %+v", n)
		}
		if err := in.Stop(true); err != nil {
			t.Error(err)
		}
		select {
		case err := <-in.Err():
			t.Error(err)
		default:
		}
		committed, err := kadm.NewClient(cl).FetchOffsets(t.Context(), "app")
		if err != nil {
			t.Fatal(err)
		}
		if o, _ := committed.Lookup("words", 0); o.At != 1 {
			t.Errorf("offset %d was committed, want 1", o.At)
		}
		cl.AddConsumePartitions(map[string]map[int32]kgo.Offset{"texts": {0: kgo.NewOffset().AtStart()}})
		if r := cl.PollRecords(t.Context(), 1).Records(); len(r) != 1 || string(r[0].Value) != "Anna speaks" {
			t.Errorf("got %+v", r)
		}
	})
}
