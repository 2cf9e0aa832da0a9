//go:build brokers

package oldoffsets

import (
	"cmp"
	"context"
	"flag"
	"log/slog"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

var (
	version = flag.String("kafka", "4.2.2", "the version of Kafka")
	tries   = flag.Int("tries", 30, "how often to try for the broker's race")
)

const patience = 5 * time.Minute

type bed struct {
	*testing.T
	seeds []string
	node  *kafka.Node
	probe *kgo.Client // does not retry
	data  *kgo.Client
	dir   string
}

func (b *bed) ok(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

func until(d time.Duration, holds func() bool) bool {
	for end := time.Now().Add(d); time.Now().Before(end); <-time.After(20 * time.Millisecond) {
		if holds() {
			return true
		}
	}
	return false
}

func (b *bed) await(what string, holds func() bool) {
	b.Helper()
	if !until(patience, holds) {
		b.Fatalf("waited %v for %s", patience, what)
	}
}

func (b *bed) offset() (int64, error) {
	all, err := kadm.NewClient(b.probe).FetchOffsets(kadm.RequireStable(b.Context()), "shop")
	return all["in"][0].At, cmp.Or(err, all.Error())
}

func (b *bed) awaitOffset() (at int64) {
	b.await("an offset", func() bool {
		var err error
		at, err = b.offset()
		return err == nil && at > 0
	})
	return at
}

// pay runs the application for one record, and checks the next sum that it sends.
func (b *bed) pay(amount, want string, meanwhile func(*kolk.App)) {
	builder := topology.NewUnordered()
	builder.Stream(topology.NewTopic("in", serde.String(), serde.String())).GroupByKey().
		Reduce("sums", store.FiniteKeys(1), func(sum, next string) string {
			x, _ := strconv.Atoi(sum)
			y, _ := strconv.Atoi(next)
			return strconv.Itoa(x + y)
		}).To(topology.NewTopic("out", serde.String(), serde.String()))
	top, err := builder.Build()
	b.ok(err)
	app, err := kolk.New(top, kolk.Config{Application: "shop", Brokers: b.seeds, StateDir: b.dir, Workers: 1,
		MinFreeDisk: 1, Logger: slog.New(slog.NewTextHandler(b.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))})
	b.ok(err)
	ctx, stop := context.WithTimeout(b.Context(), 2*patience)
	ended := make(chan error, 1)
	go func() { ended <- app.Run(ctx); stop() }()
	defer func() { stop(); b.ok(<-ended) }()
	b.ok(b.data.ProduceSync(ctx, &kgo.Record{Topic: "in", Key: []byte("k"), Value: []byte(amount)}).FirstErr())
	meanwhile(app)
	var sums []string
	for len(sums) == 0 && ctx.Err() == nil {
		b.data.PollFetches(ctx).EachRecord(func(r *kgo.Record) { sums = append(sums, string(r.Value)) })
	}
	if !slices.Equal(sums, []string{want}) {
		b.Fatalf("after %s, the sums are %q, want %s", amount, sums, want)
	}
}

// lengthenLoad fills __consumer_offsets with the commits of another group.
func (b *bed) lengthenLoad() {
	topics, err := kadm.NewClient(b.data).ListTopics(b.Context(), "in")
	b.ok(err)
	for range 30 {
		commit := kmsg.OffsetCommitRequest{Group: "other", Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{
			Topic: "in", TopicID: topics["in"].ID, Partitions: make([]kmsg.OffsetCommitRequestTopicPartition, 10_000)}}}
		_, err := commit.RequestWith(b.Context(), b.data)
		b.ok(err)
	}
}

// openTransaction begins a transaction of another group.
func (b *bed) openTransaction() (commit func() bool) {
	ctx := b.Context()
	id, err := (&kmsg.InitProducerIDRequest{TransactionalID: new("other"), TransactionTimeoutMillis: 900_000,
		ProducerID: -1, ProducerEpoch: -1}).RequestWith(ctx, b.data)
	b.ok(err)
	added, err := (&kmsg.AddOffsetsToTxnRequest{TransactionalID: "other", ProducerID: id.ProducerID,
		ProducerEpoch: id.ProducerEpoch, Group: "other"}).RequestWith(ctx, b.data)
	b.ok(err)
	b.ok(kerr.ErrorForCode(added.ErrorCode))
	return func() bool {
		end, err := (&kmsg.EndTxnRequest{TransactionalID: "other", ProducerID: id.ProducerID,
			ProducerEpoch: id.ProducerEpoch, Commit: true}).RequestWith(ctx, b.probe)
		return err == nil && end.ErrorCode == 0
	}
}

// breakLoad fences the broker during a load, so that it answers during the next one. A transaction
// marker then breaks that load off, and the offset stays below committed.
func (b *bed) breakLoad(committed int64) {
	isLoading := func() bool { _, err := b.offset(); return err == kerr.CoordinatorLoadInProgress }
	isRight := func() bool { return b.awaitOffset() == committed }
	commit := b.openTransaction()
	for try := range *tries {
		b.Log("try", try+1)
		b.ok(b.node.Fence(b.Context()))
		if !until(8*time.Second, isLoading) {
			continue
		}
		b.ok(b.node.Fence(b.Context()))
		if isRight() {
			continue
		}
		b.await("the other group's commit", commit)
		if !until(30*time.Second, isRight) {
			return
		}
		commit = b.openTransaction()
	}
	b.Fatalf("Kafka %s gave no old offset in %d tries; raise -tries, unless this version has a fix", *version, *tries)
}

func TestCoordinatorThatLoadsTwiceDoublesNoRecord(t *testing.T) {
	// A slow coordinator, a large buffer and short fences make the race easier to hit.
	t.Setenv("JDK_JAVA_OPTIONS", "-XX:CompileCommand=exclude,org.apache.kafka.coordinator.*::* "+
		"-XX:CompileCommand=exclude,org.apache.kafka.timeline.*::*")
	b := &bed{T: t, dir: t.TempDir()}
	c, err := kafka.Launch(t.Context(), kafka.Config{Version: *version, QuickStart: true,
		Properties: map[string]string{"offsets.topic.num.partitions": "1", "offsets.load.buffer.size": "134217728",
			"broker.heartbeat.interval.ms": "500"}})
	b.ok(err)
	defer c.Close()
	b.seeds, b.node = c.Seeds(), c.Nodes()[0]
	b.ok(c.CreateTopics(t.Context(), 1, "in", "out"))
	b.probe, err = kgo.NewClient(kgo.SeedBrokers(b.seeds...), kgo.RequestRetries(0))
	b.ok(err)
	defer b.probe.Close()
	b.data, err = kgo.NewClient(kgo.SeedBrokers(b.seeds...), kgo.ConsumeTopics("out"),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	b.ok(err)
	defer b.data.Close()

	b.pay("100", "100", func(*kolk.App) {})
	b.lengthenLoad()
	b.pay("20", "120", func(*kolk.App) {})
	b.breakLoad(2)
	b.pay("3", "123", func(app *kolk.App) {
		const subject = "offsets of task 0_0"
		b.await("the notice", func() bool {
			return slices.ContainsFunc(app.Health().Notices, func(n kolk.Notice) bool { return n.Subject == subject })
		})
		b.ok(b.node.Stop()) // as the notice advises
		b.ok(b.node.Start(t.Context()))
	})
}
