package kolk

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/testing/logtest"
)

// A person who stops a program that waits for its first broker does not get an error about brokers.
func TestStopBeforeTheFirstBrokerAnswers(t *testing.T) {
	top, err := counting().Build()
	if err != nil {
		t.Fatal(err)
	}
	interrupted := errors.New("interrupted")
	synctest.Test(t, func(t *testing.T) {
		var log logtest.Buffer
		c := Config{Application: "app", Brokers: []string{"a:9092"}, StateDir: t.TempDir(), MinFreeDisk: 1,
			Logger: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelError})),
			Kafka: []kgo.Opt{kgo.Dialer(func(context.Context, string, string) (net.Conn, error) {
				return nil, errors.New("refused")
			})}}
		stopped := func() context.Context {
			ctx, stop := context.WithCancelCause(t.Context())
			time.AfterFunc(5*time.Second, func() { stop(interrupted) })
			return ctx
		}
		app, err := New(top, c)
		if err != nil {
			t.Fatal(err)
		}
		if err := app.Run(stopped()); err != nil || app.Health().State != Stopped {
			t.Errorf("Run: state %v, error %v", app.Health().State, err)
		}
		if err := CreateTopics(stopped(), top, c, 1); !errors.Is(err, interrupted) || errors.Is(err, ErrUnreachable) {
			t.Errorf("CreateTopics: %v", err)
		}
		if log.String() != "" {
			t.Errorf("the log has errors: %s", log.String())
		}

		// When time runs out, the error also says what took so long.
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		err = CreateTopics(ctx, top, c, 1)
		if !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, ErrUnreachable) ||
			!strings.Contains(err.Error(), "refused") {
			t.Errorf("CreateTopics without time: %v", err)
		}
	})
}
