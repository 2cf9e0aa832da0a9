package manual

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

func Example_services() {
	logins, cities := topology.JSONTopic[string]("logins"), topology.JSONTopic[string]("cities")
	locate := func(ctx context.Context, user, postcode string) (string, error) {
		return "Oslo", nil // call your service here
	}
	calls := topology.Calls{AtOnce: 100, Timeout: 5 * time.Second, Retries: 2}
	b := topology.New()
	b.Stream(logins).LookUpAsync("locate", calls, locate).To(cities)

	d := topologytest.Must(b.Build())
	d.Input(logins).Send("ann", "0150")
	fmt.Println(d.Output(cities).Map())
	// Output:
	// map[ann:Oslo]
}

func Example_servicesFailures() {
	logins, cities := topology.JSONTopic[string]("logins"), topology.JSONTopic[string]("cities")
	b := topology.New()

	status := map[string][]int{"0150": {503, 200}, "9999": {404, 404}} // what the service responds
	locate := func(_ context.Context, _, postcode string) (string, error) {
		code := status[postcode][0]
		status[postcode] = status[postcode][1:]
		fmt.Println("call for", postcode, "returns", code)
		switch code {
		case 200:
			return "Oslo", nil
		case 503:
			return "", &serde.Outage{Err: errors.New("service unavailable")} // wait for the service
		}
		return "", errors.New("unknown postcode") // fail the record
	}
	calls := topology.Calls{AtOnce: 1, Timeout: 5 * time.Second, Retries: 1}
	b.Stream(logins).LookUpAsync("locate", calls, locate, topology.OnError(topology.DeadLetter("bad"))).To(cities)

	d := topologytest.Must(b.Build())
	d.Input(logins).Send("ann", "0150")
	d.Input(logins).Send("bo", "9999")
	fmt.Printf("%v, dead letter for %s\n", d.Output(cities).Map(), d.DeadLetters("bad")[0].Key)
	// Output:
	// call for 0150 returns 503
	// call for 0150 returns 200
	// call for 9999 returns 404
	// call for 9999 returns 404
	// map[ann:Oslo], dead letter for bo
}
