// Scores asks a slow service for the risk of each claim, without waiting for the answer.
//
// The problem: the service takes a second for each claim. While a function waits, no other record
// of its worker is processed. So one call after the other gives one claim a second.
//
// Here LookUpAsync asks about 100 claims at a time in each task. If the program ends meanwhile, the
// next start asks again. So the service gets some questions twice, but each claim is sent on once.
//
// While the service is down, the claims wait. A claim that it refuses goes to a dead letter topic.
//
// The example needs the topics claims, scored-claims and unscored-claims, and a service at
// localhost:8082.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"net/http"
	"net/url"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

type (
	claim  struct{ Cents int64 }
	scored struct {
		Cents int64
		Risk  float64
	}
)

var (
	claims       = topology.NewTopic("claims", serde.String(), serde.JSON[claim]())         // by claim number
	scoredClaims = topology.NewTopic("scored-claims", serde.String(), serde.JSON[scored]()) // by claim number
)

func scores(service string) (*topology.Topology, error) {
	score := func(ctx context.Context, number string, c claim) (scored, error) {
		risk, err := ask(ctx, fmt.Sprintf("%s/risk?claim=%s&cents=%d", service, url.QueryEscape(number), c.Cents))
		return scored{c.Cents, risk}, err
	}
	b := topology.New()
	b.Stream(claims).
		LookUpAsync("score", topology.Calls{AtOnce: 100, Timeout: 5 * time.Second, Retries: 2}, score,
			topology.OnError(topology.DeadLetter("unscored-claims"))).
		To(scoredClaims)
	return b.Build()
}

// ask returns the service's answer. An outage is not the fault of the claim, so kolk keeps asking.
func ask(ctx context.Context, question string) (risk float64, err error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, question, nil)
	if err != nil {
		return 0, err
	}
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		return 0, &serde.Outage{Err: err}
	}
	defer resp.Body.Close()
	switch err := fmt.Errorf("the service answers %s", resp.Status); resp.StatusCode {
	case http.StatusOK:
	case http.StatusServiceUnavailable, http.StatusTooManyRequests:
		return 0, &serde.Outage{Err: err}
	default:
		return 0, err
	}
	err = json.NewDecoder(resp.Body).Decode(&risk)
	return risk, err
}

func main() {
	top, err := scores("http://localhost:8082")
	if err != nil {
		log.Fatal(err)
	}
	app, err := kolk.New(top, kolk.Config{Application: "scores", Brokers: []string{"localhost:9092"}, StateDir: "state"})
	if err != nil {
		log.Fatal(err)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := app.Run(ctx); err != nil {
		log.Fatal(err)
	}
}
