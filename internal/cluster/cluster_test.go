//go:build scenarios

package cluster

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// counting counts words by value, behind a repartition topic.
func counting(t *testing.T) *graph.Graph {
	t.Helper()
	b := topology.NewUnordered()
	b.Stream(topology.NewTopic("words", serde.String(), serde.String())).
		GroupBy(func(_, v string) string { return v }).Count("counts", store.FiniteKeys(10)).
		To(topology.NewTopic("totals", serde.String(), serde.Int64()))
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	return graph.GraphOf(top)
}

// open connects to a broker that has the topics of counting.
func open(t *testing.T) *Cluster {
	t.Helper()
	c, _ := openFake(t)
	return c
}

// openFake is like open, and also returns the broker.
func openFake(t *testing.T) (*Cluster, *kfake.Cluster) {
	t.Helper()
	fake, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(2, "words"), kfake.SeedTopics(3, "totals"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(fake.Close)
	c, err := Open(t.Context(), config(t, fake.ListenAddrs()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c, fake
}

// openVirtual is like openFake, in a synctest bubble.
func openVirtual(t *testing.T, more ...kfake.Opt) (*Cluster, *kfake.Cluster) {
	t.Helper()
	var net kfake.VirtualNetwork
	fake, err := kfake.NewCluster(append(more, kfake.NumBrokers(1), kfake.Ports(9092), kfake.ListenFn(net.Listen),
		kfake.SeedTopics(2, "words"), kfake.SeedTopics(3, "totals"))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(fake.Close)
	cfg := config(t, fake.ListenAddrs())
	cfg.Kafka = []kgo.Opt{kgo.Dialer(net.DialContext)}
	c, err := Open(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c, fake
}

func config(t *testing.T, brokers []string) Config {
	return Config{Application: "app", Process: "p", Graph: counting(t), Brokers: brokers,
		CommitEvery: 10 * time.Millisecond, TransactionTimeout: 10 * time.Second,
		Notice: func(notice.Notice) {}, Log: slog.New(slog.DiscardHandler)}
}

func TestOpenNamesBrokersThatDoNotAnswer(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	_, err := Open(ctx, config(t, []string{"127.0.0.1:1"}))
	if !errors.Is(err, ErrUnreachable) || !strings.Contains(err.Error(), "127.0.0.1:1") {
		t.Errorf("got %v", err)
	}
}

// A broker that shuts down still accepts connections for a moment, and closes them without an
// answer. The client takes this for a mistake in TLS or SASL if it is the first request of the
// connection.
func TestClosedConnectionsAreRetried(t *testing.T) {
	c, fake := openFake(t)
	left := 0 // connections to close
	fake.ControlKey(int16(kmsg.ListOffsets), func(kmsg.Request) (kmsg.Response, error, bool) {
		fake.KeepControl()
		if left == 0 {
			return nil, nil, false
		}
		left--
		return nil, errors.New("the broker shuts down"), true
	})
	worker, err := kgo.NewClient(c.Options("worker")...)
	if err != nil {
		t.Fatal(err)
	}
	defer worker.Close()
	for name, admin := range map[string]*kadm.Client{"cluster": c.Admin, "worker": kadm.NewClient(worker)} {
		left = 5
		err := c.Retry(t.Context(), "ends", func() error {
			_, err := admin.ListEndOffsets(t.Context(), "words")
			return err
		})
		if err != nil || left != 0 {
			t.Errorf("client of the %s: %v, %d connections are left to close", name, err, left)
		}
	}
}

func TestOpenNamesMissingTopics(t *testing.T) {
	fake, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "words"))
	if err != nil {
		t.Fatal(err)
	}
	defer fake.Close()
	_, err = Open(t.Context(), config(t, fake.ListenAddrs()))
	if e, ok := errors.AsType[*changelog.TopicError](err); !ok || e.Topic != "totals" {
		t.Errorf("got %v", err)
	}
}

func TestOpenCreatesInternalTopics(t *testing.T) {
	c := open(t)
	counts := c.Topics.Counts()
	for topic, want := range map[string]int32{"words": 2, "totals": 3, "app-counts-repartition": 2,
		"app-counts-changelog": 2} {
		if counts[topic] != want || c.Topics.Count(topic) != want || c.Topics.Partitions(topic) != want {
			t.Errorf("topic %s has %d partitions, want %d", topic, counts[topic], want)
		}
		if strings.Trim(c.Topics.HexID(topic), "0") == "" {
			t.Errorf("topic %s has no id", topic)
		}
	}
	for _, s := range c.Graph.Subs {
		if n := c.Topics.Tasks(s); n != 2 {
			t.Errorf("sub-topology %d has %d tasks, want 2", s.ID, n)
		}
	}
	if log := c.Topics.Changelogs()["app-counts-changelog"]; log.Store == nil || log.Store.Name != "counts" {
		t.Errorf("the changelog belongs to %+v", log.Store)
	}
}

// Records may name topics that the topology does not. Their partitions are looked up, and may grow.
func TestTopicsThatRecordsNameAreLookedUp(t *testing.T) {
	c := open(t)
	if n, err := c.Topics.LookUp("more"); n != 0 || err != nil {
		t.Errorf("a topic that does not exist has %d partitions, %v", n, err)
	}
	if _, err := c.Admin.CreateTopic(t.Context(), 4, 1, nil, "others"); err != nil {
		t.Fatal(err)
	}
	if n, err := c.Topics.LookUp("others"); n != 4 || err != nil {
		t.Errorf("others has %d partitions, %v", n, err)
	}
	if _, err := c.Admin.CreatePartitions(t.Context(), 2, "others"); err != nil {
		t.Fatal(err)
	}
	grown, err := c.Topics.Grown(t.Context())
	if err != nil || len(grown) != 1 || grown["others"] != 6 {
		t.Errorf("grown: %v, %v", grown, err)
	}
	c.Topics.SetCount("others", 6)
	if n := c.Topics.Count("others"); n != 6 {
		t.Errorf("others has %d partitions after SetCount", n)
	}
	if c.Topics.Forget("words") || !c.Topics.Forget("others") || c.Topics.Count("others") != 0 ||
		c.Topics.Count("words") != 2 {
		t.Error("Forget must forget the topics that the topology does not name, and no others")
	}
}

// A name that no topic can have, or a topic that the application may not see, is not an outage. The
// broker says so at once, and the record that names the topic must not wait.
func TestRefusedTopicsDoNotExist(t *testing.T) {
	c, fake := openFake(t)
	for _, refusal := range []*kerr.Error{kerr.InvalidTopicException, kerr.TopicAuthorizationFailed} {
		h := fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Metadata}, Topic: refusal.Message, Err: refusal, Count: -1})
		if n, err := c.Topics.LookUp(refusal.Message); n != 0 || err != nil || h.Hits() == 0 {
			t.Errorf("%s: %d partitions, %v, after %d requests", refusal.Message, n, err, h.Hits())
		}
	}
}

// A topic that the topology writes and reads gets more partitions. The writer must not use them:
// the state of the readers is divided by the old number.
func TestTopicsThatAreReadDoNotGrow(t *testing.T) {
	fake, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "words", "between", "totals"))
	if err != nil {
		t.Fatal(err)
	}
	defer fake.Close()
	b := topology.NewUnordered()
	between := topology.NewTopic("between", serde.String(), serde.String())
	b.Stream(topology.NewTopic("words", serde.String(), serde.String())).To(between)
	b.Stream(between).GroupByKey().Count("counts", store.FiniteKeys(10)).
		To(topology.NewTopic("totals", serde.String(), serde.Int64()))
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	cfg := config(t, fake.ListenAddrs())
	cfg.Graph = graph.GraphOf(top)
	c, err := Open(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Admin.UpdatePartitions(t.Context(), 3, "between", "totals"); err != nil {
		t.Fatal(err)
	}
	grown, err := c.Topics.Grown(t.Context())
	if err != nil || len(grown) != 1 || grown["totals"] != 3 {
		t.Errorf("grown: %v, %v", grown, err)
	}
}

func TestTopicsThatLimitTimesRefuseRecords(t *testing.T) {
	c := open(t)
	day := "86400000"
	if _, err := c.Admin.CreateTopic(t.Context(), 1, 1, map[string]*string{"message.timestamp.before.max.ms": &day},
		"fresh"); err != nil {
		t.Fatal(err)
	}
	now := time.Now().UnixMilli()
	if from, to := c.Topics.AcceptedTimes(now); from > now || to < now {
		t.Errorf("without limits records from %d to %d are accepted, and now is %d", from, to, now)
	}
	if _, err := c.Topics.LookUp("fresh"); err != nil {
		t.Fatal(err)
	}
	if from, to := c.Topics.AcceptedTimes(now); from <= to {
		t.Errorf("with a limit all topics accept records from %d to %d", from, to)
	}
	if err := c.Topics.Refusal("fresh", now, now); err != nil {
		t.Errorf("a new record is refused: %v", err)
	}
	if err := c.Topics.Refusal("fresh", now-2*86400000, now); err == nil ||
		!strings.Contains(err.Error(), "message.timestamp.before.max.ms") {
		t.Errorf("a record of two days ago: %v", err)
	}
}

// An offset without kolk's mark, where a store has state from the input, was set by somebody else.
func TestMovedOffsetsAreFound(t *testing.T) {
	c := open(t)
	check := func(want bool) {
		t.Helper()
		o, err := c.Offsets(t.Context(), false)
		if err != nil {
			t.Fatal(err)
		}
		fault, err := o.Moved(t.Context())
		if err != nil || errors.Is(fault, upgrade.ErrMovedOffsets) != want {
			t.Errorf("moved: %v, %v; want %v", fault, err, want)
		}
		if want && !strings.Contains(fault.Error(), `there is state in store "counts"`) {
			t.Errorf("the error does not name the store: %v", fault)
		}
	}
	check(false)
	var offsets kadm.Offsets
	offsets.AddOffset("words", 0, 1, -1)
	if _, err := c.Admin.CommitOffsets(t.Context(), "app", offsets); err != nil {
		t.Fatal(err)
	}
	check(false) // there is no state yet
	for _, topic := range []string{"app-counts-repartition", "app-counts-changelog"} {
		if err := c.Client.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Key: []byte("a"), Value: []byte("12345678")}).
			FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	check(true)
}
