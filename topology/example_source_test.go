package topology_test

import (
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

// Count the logins of each user since New Year, in the topics of all regions.
func ExampleBuilder_StreamMatching() {
	logins := topology.NewTopic("logins", serde.String(), serde.String())
	perUser := topology.NewTopic("login-counts", serde.String(), serde.Int64())
	newYear := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

	b := topology.NewUnordered()
	b.StreamMatching(logins, `logins-.*`, 6, topology.From(topology.At(newYear))).
		GroupByKey().Count("per-user", store.FiniteKeys(100_000)).To(perUser)

	d := topologytest.Must(b.Build())
	d.Input(topology.NewTopic("logins-eu", serde.String(), serde.String())).Send("anna", "web")
	d.Input(topology.NewTopic("logins-us", serde.String(), serde.String())).Send("anna", "phone")
	fmt.Println(d.Output(perUser).Map())
	// Output: map[anna:2]
}
