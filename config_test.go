package kolk

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

func built(t *testing.T, b *topology.Builder) *topology.Topology {
	t.Helper()
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	return top
}

// Everything that is wrong is said at once, with what to do.
func TestConfigFaults(t *testing.T) {
	top := built(t, counting())
	_, err := New(top, Config{
		CommitEvery: -1, CheckpointEvery: -1, SessionTimeout: -1, TransactionTimeout: time.Millisecond, CloseTimeout: -1,
		Workers: -1, Standbys: -1, Memory: -1, MinFreeDisk: -1,
		MaxIdle: -2, MaxAhead: -1, CloseIdle: time.Microsecond, Guarantee: 7,
		InternalTopics: InternalTopics{Replicas: -1, Config: map[string]string{"cleanup.policy": "delete"}},
		Kafka:          []kgo.Opt{kgo.TransactionalID("mine")},
	})
	if err == nil {
		t.Fatal("accepted")
	}
	for _, part := range []string{"Application is empty", "Brokers is empty", `StateDir is empty, but store "counts"`,
		"CommitEvery", "CheckpointEvery", "SessionTimeout", "CloseTimeout", "Workers", "Standbys is -1",
		"Memory", "MinFreeDisk", "MaxIdle", "MaxAhead", "CloseIdle is 1µs; give at least 1ms", "Guarantee is 7", "Replicas",
		"cleanup.policy=delete", "kgo.TransactionalID"} {
		if !strings.Contains(err.Error(), part) {
			t.Errorf("%q is not in:\n%v", part, err)
		}
	}
	_, err = New(top, Config{Application: "a/b", Brokers: []string{" "}, StateDir: "x", CommitEvery: time.Minute})
	for _, part := range []string{"Application", "empty address",
		"TransactionTimeout is 10s, not longer than CommitEvery, 1m0s"} {
		if err == nil || !strings.Contains(err.Error(), part) {
			t.Errorf("%q is not in:\n%v", part, err)
		}
	}
	if _, err := New(nil, Config{}); err == nil || !strings.Contains(err.Error(), "topology is nil") {
		t.Errorf("nil topology: %v", err)
	}
}

func TestConfigDefaults(t *testing.T) {
	c := Config{Application: "a", Brokers: []string{"b:1"}}
	c.fill()
	if c.CommitEvery != 100*time.Millisecond || c.SessionTimeout != 15*time.Second ||
		c.TransactionTimeout != 10*time.Second || c.CheckpointEvery != 10*time.Second || c.Workers < 1 || c.Memory <= 0 {
		t.Errorf("exactly once: %+v", c)
	}
	c = Config{Application: "a", Brokers: []string{"b:1"}, Guarantee: AtLeastOnce, InstanceID: "i"}
	c.fill()
	if c.CommitEvery != 30*time.Second || c.SessionTimeout != 45*time.Second {
		t.Errorf("at least once, static: %+v", c)
	}
	// At least once has no transaction that could time out.
	c.StateDir = "x"
	if err := c.validate(new(graph.Graph)); err != nil {
		t.Error(err)
	}
}

// An application with nothing on disk needs no StateDir.
func TestNoStateDirNeeded(t *testing.T) {
	if _, err := New(built(t, counting(store.InMemory())),
		Config{Application: "a", Brokers: []string{"b:1"}}); err != nil {
		t.Error(err)
	}
}

func TestStoresWhoseFoldersDifferOnlyInCase(t *testing.T) {
	for second, isRefused := range map[string]bool{"Means": true, "sums": false} {
		b := topology.NewUnordered()
		b.DefaultJSON()
		b.Table("means", topology.JSONTopic[int]("a"), store.FiniteKeys(1)).Store()
		b.Table(second, topology.JSONTopic[int]("b"), store.FiniteKeys(1)).Store()
		err := checkFolders(graph.GraphOf(built(t, b)))
		if (err != nil) != isRefused || isRefused && !strings.Contains(err.Error(), `"means" and "Means"`) {
			t.Errorf("beside %s: %v", second, err)
		}
	}
}

func TestBrokersAsPeopleTypeThem(t *testing.T) {
	top := built(t, counting())
	tls, sasl, dialer := kgo.DialTLS(), kgo.SASL(plain.Auth{}.AsMechanism()), kgo.Dialer(new(net.Dialer).DialContext)
	for _, c := range []struct {
		typed, want string
		opts        []kgo.Opt
	}{
		{"a:1,b:2", `["a:1" "b:2"]`, nil}, {" a:1, b:2,\n", `["a:1" "b:2"]`, nil}, {`"a:1" b`, `["a:1" "b"]`, nil},
		{"PLAINTEXT://a_b:1/", `["a_b:1"]`, nil}, {"[::1]:1;::1 :1", `["[::1]:1" "::1" ":1"]`, nil},
		{"sasl_ssl://a:1", `["a:1"]`, []kgo.Opt{tls, sasl}}, {"kafka+ssl://a:1", `["a:1"]`, []kgo.Opt{tls}},
		{"SASL_SSL://a:1", "only sets up PLAINTEXT", nil}, {"b:2,SASL_SSL://a:1", "only sets up SASL_PLAINTEXT", []kgo.Opt{sasl}},
		{"SSL://a:1", "only sets up PLAINTEXT", []kgo.Opt{tls, kgo.DialTLSConfig(nil)}},
		{"SSL://a:1", "leave the scheme out", []kgo.Opt{dialer}}, {"a:1", `["a:1"]`, []kgo.Opt{dialer}},
		{"/run/kafka.sock", `["/run/kafka.sock"]`, []kgo.Opt{dialer}}, {"/run/kafka.sock", "host:port", nil},
		{"jump@a:1", `["jump@a:1"]`, []kgo.Opt{dialer}}, {"in memory", `["in memory"]`, []kgo.Opt{dialer}},
		{"mem://a:1", `["mem://a:1"]`, []kgo.Opt{dialer}}, {"a:1 b:2", `["a:1" "b:2"]`, []kgo.Opt{dialer}},
		{"::1%lo", `["::1%lo"]`, nil},
		{"https://a:1", "unknown scheme", nil}, {"app:madeup@a:1", "host:port", nil}, {",", "empty address", nil},
	} {
		app, err := New(top, Config{Application: "a", StateDir: "x", Brokers: []string{c.typed}, Kafka: c.opts})
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprintf("%q", app.settings().Brokers)
		}
		if !strings.Contains(got, c.want) || strings.Contains(got, "madeup") {
			t.Errorf("%q: %s, want %s", c.typed, got, c.want)
		}
	}

	var log strings.Builder
	app, err := New(top, Config{Application: "a", StateDir: "x", Brokers: []string{"SSL://a:1", "b:2"},
		Logger: slog.New(slog.NewTextHandler(&log, nil))})
	if err != nil || !slices.Equal(app.settings().Brokers, []string{"b:2"}) || !strings.Contains(log.String(), "only sets up PLAINTEXT") {
		t.Errorf("a list that the releases could use: %v, %s", err, &log)
	}
}

func FuzzBrokers(f *testing.F) {
	f.Add("SSL://a:1, [::1]:2")
	f.Fuzz(func(t *testing.T, list string) {
		addresses, demands, err := cluster.ParseBrokers(list)
		again, _, _ := cluster.ParseBrokers(strings.Join(addresses, ","))
		if !slices.Equal(addresses, again) || err == nil && strings.Contains(list, "SSL://") && demands&cluster.TLS == 0 {
			t.Errorf("%q with %v, then %q", addresses, demands, again)
		}
	})
}

func TestRewordedErrorsKeepTheirCauses(t *testing.T) {
	for _, cause := range []error{fmt.Errorf("%w; run `plan`", ErrIncompatible), &TopicError{Remedy: "run `plan`"}} {
		err := reworded(cause, strings.NewReplacer("`plan`", "`shop plan`").Replace)
		if !errors.Is(err, cause) || !strings.HasSuffix(err.Error(), "run `shop plan`") {
			t.Errorf("%v has become %v", cause, err)
		}
	}
}
