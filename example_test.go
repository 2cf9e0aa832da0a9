package kolk_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// A reader finds a key in whatever instance has it.
func ExampleApp_Store() {
	b := topology.NewUnordered()
	words := b.Stream(topology.NewTopic("words", serde.String(), serde.String())).
		GroupByKey().
		Count("words", store.FiniteKeys(1_000_000))
	top, err := b.Build()
	if err != nil {
		log.Fatal(err)
	}
	app, err := kolk.New(top, kolk.Config{
		Application: "word-count",
		Brokers:     []string{"localhost:9092"},
		StateDir:    "state",
		HTTP:        kolk.HTTP{Listen: "127.0.0.1:8080"}, // other instances ask here
	})
	if err != nil {
		log.Fatal(err)
	}
	counts := app.Store(words.Store())

	ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
	defer cancel()
	n, ok, err := counts.Get(ctx, "kolk")
	switch {
	case errors.Is(err, store.ErrRestoring) || errors.Is(err, store.ErrMoved):
		fmt.Println("ask again in a moment")
	case err != nil:
		log.Fatal(err)
	case !ok:
		fmt.Println("no such word")
	default:
		fmt.Println(n)
	}
	// Output: ask again in a moment
}
