package manual

import (
	"context"
	"fmt"
	"time"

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
