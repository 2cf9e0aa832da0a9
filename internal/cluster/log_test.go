//go:build scenarios

package cluster

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/testing/logtest"
)

// Without a broker, one line says so, and what to check.
func TestMissingBrokersAreLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		var logged time.Duration
		cfg := config(t, []string{"a:9092", "b:9092"})
		cfg.Kafka = []kgo.Opt{kgo.Dialer(func(context.Context, string, string) (net.Conn, error) {
			return nil, errors.New("refused")
		})}
		var log logtest.Buffer
		cfg.Log = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
			if a.Key == slog.TimeKey {
				logged = a.Value.Time().Sub(began)
			}
			return a
		}}))
		if _, err := Open(t.Context(), cfg); !errors.Is(err, ErrUnreachable) {
			t.Errorf("error %v", err)
		}
		text := log.String()
		if strings.Count(text, "\n") != 1 || !strings.Contains(text, "check Config.Brokers") ||
			!strings.Contains(text, "refused") || logged > time.Second {
			t.Errorf("the last line came after %v: %s", logged, text)
		}
	})
}

// While a broker is away, the clients repeat their warnings all the time, and the log has one a
// minute.
func TestWarningsOfClientsAreLoggedOnceAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var network kfake.VirtualNetwork
		fake, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.Ports(9092), kfake.ListenFn(network.Listen),
			kfake.SeedTopics(1, "words", "totals"))
		if err != nil {
			t.Fatal(err)
		}
		defer fake.Close()
		var isDown atomic.Bool
		var dials atomic.Int32
		cfg := config(t, fake.ListenAddrs())
		cfg.Kafka = []kgo.Opt{kgo.Dialer(func(ctx context.Context, kind, address string) (net.Conn, error) {
			if isDown.Load() {
				dials.Add(1)
				return nil, errors.New("refused")
			}
			return network.DialContext(ctx, kind, address)
		})}
		var log, all logtest.Buffer
		cfg.Log = slog.New(slog.NewTextHandler(&log, nil))
		c, err := Open(t.Context(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if log.String() != "" {
			t.Errorf("without an outage: %s", log.String())
		}
		isDown.Store(true)
		cfg.KafkaLog = slog.New(slog.NewTextHandler(&all, nil))
		other := &Cluster{Config: cfg} // all messages of its clients are wanted
		client, err := kgo.NewClient(other.Options("other")...)
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		worker, err := kgo.NewClient(c.Options("worker")...)
		if err != nil {
			t.Fatal(err)
		}
		defer worker.Close()
		for range 300 {
			for _, client := range []*kgo.Client{client, worker} {
				if client.Ping(t.Context()) == nil {
					t.Fatal("a broker answers")
				}
			}
			<-time.After(time.Second)
		}
		const line = "unable to open connection to broker"
		if n := strings.Count(log.String(), line); n != 5 {
			t.Errorf("%d lines in five minutes and %d dials: %s", n, dials.Load(), log.String())
		}
		if n := strings.Count(all.String(), line); n < 300 {
			t.Errorf("a logger for clients has %d lines, want all", n)
		}
	})
}
