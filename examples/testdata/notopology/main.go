// Notopology is examples/shop without its topics, its topology and the query of its store. It
// links the same packages. "make buildtime" compares the two. It is built, but never run.
package main

import (
	"cmp"
	"context"
	"flag"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/metrics/promcollector"
	"github.com/kolkstreams/kolk/topology"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/rs/zerolog"
)

// newApp returns an instance. It creates missing topics if partitions is not 0.
func newApp(ctx context.Context, c kolk.Config, partitions int) (*kolk.App, error) {
	top, err := topology.New().Build()
	if err != nil {
		return nil, err
	}
	if partitions > 0 {
		if err := kolk.CreateTopics(ctx, top, c, partitions); err != nil {
			return nil, err
		}
	}
	app, err := kolk.New(top, c)
	if err != nil {
		return nil, err
	}
	metrics := prometheus.NewRegistry()
	metrics.MustRegister(promcollector.New(app))
	app.Handle("/metrics", promhttp.HandlerFor(metrics, promhttp.HandlerOpts{}))
	return app, nil
}

func main() {
	listen := flag.String("listen", "127.0.0.1:8080", "answer at this `address`")
	state := flag.String("state", "state", "keep the state in this `folder`; each instance needs its own")
	create := flag.Int("create", 0, "create missing topics with `n` partitions, for development")
	flag.Parse()
	log := zerolog.New(os.Stderr).With().Timestamp().Logger()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	app, err := newApp(ctx, kolk.Config{
		Application: "shop",
		Brokers:     []string{cmp.Or(os.Getenv("KAFKA"), "localhost:9092")},
		StateDir:    *state,
		InstanceID:  os.Getenv("POD_NAME"),
		CloseIdle:   time.Minute, // the results of a quiet hour do not wait for the next order
		HTTP:        kolk.HTTP{Listen: *listen, Token: os.Getenv("TOKEN")},
		Logger:      slog.New(zerolog.NewSlogHandler(log)),
	}, *create)
	if err == nil {
		err = app.Run(ctx)
	}
	if err != nil {
		log.Fatal().Err(err).Msg("the shop has stopped")
	}
}
