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
// The example needs the topics claims, scored-claims and unscored-claims. It asks the service at
// the URL of --service, or else a stand-in.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/cli"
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

// standIn gives all claims the same risk.
func standIn(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, 0.25) }

func main() {
	service := flag.String("service", "", "URL of the service; without it, a stand-in answers")
	cli.Main(cli.Service{
		Topology: func() (*topology.Topology, error) {
			if *service == "" {
				*service = httptest.NewServer(http.HandlerFunc(standIn)).URL
			}
			return scores(*service)
		},
		Config: kolk.Config{Application: "scores", Brokers: []string{"localhost:9092"}, StateDir: "state"},
	})
}
