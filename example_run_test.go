package kolk_test

import (
	"context"
	"fmt"
	"log"
	"log/slog"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// An App counts words. The program sends one, reads the count that includes it, and stops the App.
func Example() {
	kafka := kfake.MustCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "words"), // stands in for your cluster
		kfake.BrokerConfigs(map[string]string{"group.initial.rebalance.delay.ms": "0"}))
	defer kafka.Close()

	words := topology.NewTopic("words", serde.String(), serde.String())
	b := topology.NewUnordered()
	counts := b.Stream(words).GroupByKey().Count("counts", store.FiniteKeys(1000), store.InMemory()).Store()
	top, err := b.Build()
	if err != nil {
		log.Fatal(err)
	}
	app, err := kolk.New(top, kolk.Config{Application: "word-count", Brokers: kafka.ListenAddrs(),
		Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		log.Fatal(err)
	}

	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error)
	go func() { ended <- app.Run(ctx) }()
	err = app.WaitReady(ctx)
	if err != nil {
		log.Fatal(err)
	}
	token, err := app.Send(ctx, words, "hello", "from anna")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(app.Store(counts).Get(store.After(ctx, token), "hello"))

	stop()
	fmt.Println(<-ended)
	// Output:
	// 1 true <nil>
	// <nil>
}
