//go:build scenarios

package globals

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/report/reporttest"
	"github.com/kolkstreams/kolk/internal/instance/statedir"
	"github.com/kolkstreams/kolk/internal/instance/worker"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// host is an instance that must not fail.
type host struct {
	worker.Host
	t *testing.T
}

func (h host) Fail(err error) { h.t.Error(err) }

// A table has the rows of its topic after Open, follows the topic, and goes on from the disk. A
// copy that is damaged is made anew.
func TestTableFollowsItsTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var vn kfake.VirtualNetwork
		fake, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.Ports(9092), kfake.ListenFn(vn.Listen),
			kfake.SeedTopics(1, "words", "texts"))
		if err != nil {
			t.Fatal(err)
		}
		defer fake.Close()
		b := topology.NewUnordered()
		text := func(topic string) topology.Topic[string, string] {
			return topology.NewTopic(topic, serde.String(), serde.String())
		}
		b.Stream(text("words")).JoinGlobal(b.GlobalTable("names", text("names"), store.FiniteKeys(10)),
			func(k, _ string) (string, bool) { return k, true }, func(_, name string) string { return name }).To(text("texts"))
		top, err := b.Build()
		if err != nil {
			t.Fatal(err)
		}
		g, root := graph.GraphOf(top), t.TempDir()
		cl, err := kgo.NewClient(kgo.SeedBrokers(fake.ListenAddrs()...), kgo.Dialer(vn.DialContext))
		if err != nil {
			t.Fatal(err)
		}
		defer cl.Close()
		run := func(before, after string, wantBefore, wantAfter int64) {
			t.Helper()
			send := func(keys string) {
				for key := range strings.SplitSeq(keys, "") {
					if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "names", Key: []byte(key), Value: []byte("x")}).
						FirstErr(); err != nil {
						t.Fatal(err)
					}
				}
			}
			dir, err := statedir.Open(root, "app", g)
			if err != nil {
				t.Fatal(err)
			}
			defer dir.Close()
			observer := reporttest.New()
			cfg := cluster.Config{Application: "app", Process: dir.Process(), Graph: g, Brokers: fake.ListenAddrs(),
				Kafka:              []kgo.Opt{kgo.Dialer(vn.DialContext)},
				TransactionTimeout: time.Second, Notice: observer.Notice, Log: slog.New(slog.DiscardHandler)}
			c, err := cluster.Open(t.Context(), cfg)
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			send(before)
			tables, err := Open(&worker.Env{
				Config: worker.Config{Application: "app", Memory: 32 << 20, MinFreeDisk: 1}, Context: context.Background(),
				Graph: g, Cluster: c, Dir: dir,
				Budget: state.NewBudget(1 << 20), Limits: worker.Limits{Pending: 1 << 20}, Loads: worker.NewLoads(8 << 20),
				Host: host{t: t}, Observer: observer,
				Log: cfg.Log,
			}, g.Globals)
			if err != nil {
				tables.Close()
				t.Fatal(err)
			}
			defer tables.Close()
			if n := tables.tables[0].Stats().Entries; n != wantBefore {
				t.Errorf("%d rows after Open, want %d", n, wantBefore)
			}
			send(after)
			<-time.After(time.Minute)
			if n := tables.tables[0].Stats().Entries; n != wantAfter {
				t.Errorf("%d rows a minute later, want %d", n, wantAfter)
			}
		}
		compact := "compact"
		if _, err := kadm.NewClient(cl).CreateTopic(t.Context(), 1, 1, map[string]*string{"cleanup.policy": &compact},
			"names"); err != nil {
			t.Fatal(err)
		}
		run("ab", "bc", 2, 3)
		run("d", "a", 4, 4)
		files, err := filepath.Glob(filepath.Join(root, "app", "globals", "names", "rows", "MANIFEST"))
		if err != nil || len(files) != 1 {
			t.Fatalf("files %v, %v", files, err)
		}
		if err := os.WriteFile(files[0], []byte("damaged"), 0o600); err != nil {
			t.Fatal(err)
		}
		run("e", "f", 5, 6)
	})
}

func TestNoGlobalTables(t *testing.T) {
	tables, err := Open(nil, nil)
	if tables != nil || err != nil {
		t.Errorf("got %v, %v", tables, err)
	}
	tables.Close()
}
