package kolk

import (
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/kolkstreams/kolk/internal/cluster"
)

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
