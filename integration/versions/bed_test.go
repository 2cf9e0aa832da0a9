//go:build brokers

package versions

import (
	"context"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/integration/wait"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

// eachVersion runs a test on a cluster of each version in a list with commas.
func eachVersion(t *testing.T, list string, cfg kafka.Config, test func(t *testing.T, c *kafka.Cluster, version string)) {
	for version := range strings.FieldsFuncSeq(list, func(r rune) bool { return r == ',' }) {
		t.Run(version, func(t *testing.T) {
			cfg.Version, cfg.Heap, cfg.QuickStart = version, "512m", true
			c, err := kafka.Launch(t.Context(), cfg)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() {
				if err := c.Close(); err != nil {
					t.Error(err)
				}
			})
			test(t, c, version)
		})
	}
}

// bed is one application on a cluster.
type bed struct {
	*testing.T
	cluster *kafka.Cluster
	name    string
	cl      *kgo.Client
	adm     *kadm.Client
	repairs atomic.Int32 // of transaction markers
}

var applications atomic.Int32

func newBed(t *testing.T, c *kafka.Cluster) *bed {
	cl := c.Client(t, kgo.MetadataMinAge(200*time.Millisecond), kgo.UnknownTopicRetries(100))
	return &bed{T: t, cluster: c, name: fmt.Sprint("app", applications.Add(1)), cl: cl, adm: kadm.NewClient(cl)}
}

func (b *bed) ok(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(b.name, ": ", err)
	}
}

func texts(name string) topology.Topic[string, string] {
	return topology.NewTopic(name, serde.String(), serde.String())
}

// send writes records whose key and value are the numbers from first to before end.
func (b *bed) send(topic string, first, end int, at time.Time) {
	var all []*kgo.Record
	for i := first; i < end; i++ {
		n := []byte(strconv.Itoa(i))
		all = append(all, &kgo.Record{Topic: topic, Key: n, Value: n, Timestamp: at})
	}
	b.ok(b.cl.ProduceSync(b.Context(), all...).FirstErr())
}

// expect checks that the committed values of a topic begin with the numbers from 0 to before end.
func (b *bed) expect(topic string, end int) {
	b.Helper()
	cl := b.cluster.Client(b, kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer cl.Close()
	ctx, cancel := context.WithTimeout(b.Context(), patience)
	defer cancel()
	n := 0
	err := kafka.PollThroughErrors(ctx, cl, func() bool { return n >= end }, func(r *kgo.Record) {
		if string(r.Value) != strconv.Itoa(n) {
			b.Fatalf("record %d of %s is %s", n, topic, r.Value)
		}
		n++
	})
	if err != nil {
		b.Fatalf("%s has %d of %d records: %v", topic, n, end, err)
	}
}

const patience = 3 * time.Minute

func (b *bed) until(what string, holds func() bool) {
	b.Helper()
	wait.For{What: what + " in " + b.name, Limit: patience, Every: 200 * time.Millisecond}.RequireTrue(b, holds)
}

// Write takes a line of the application's log.
func (b *bed) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "wrote a transaction marker") {
		b.repairs.Add(1)
	}
	return b.Output().Write(line)
}

// start runs the application. stop returns the error of Run.
func (b *bed) start(c kolk.Config, declare func(*topology.Builder)) (app *kolk.App, stop func() error) {
	builder := topology.NewUnordered()
	declare(builder)
	top, err := builder.Build()
	b.ok(err)
	c.Application, c.Workers, c.MinFreeDisk = b.name, max(c.Workers, 1), 1
	c.Logger = slog.New(slog.NewTextHandler(b, &slog.HandlerOptions{Level: slog.LevelWarn}))
	c.KafkaLogger = slog.New(slog.DiscardHandler)
	app, err = kolk.New(top, c)
	b.ok(err)
	ctx, cancel := context.WithCancel(b.Context())
	done := make(chan struct{})
	go func() { err = app.Run(ctx); close(done) }()
	b.Cleanup(func() { <-done })
	return app, func() error { cancel(); <-done; return err }
}
