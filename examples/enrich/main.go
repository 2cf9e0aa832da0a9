// Enrich adds to each click the country of the user.
//
// The problem: a click has the id of a user, and the user's profile may change at any time. Asking
// a database for each click is slow, and a cache in the program is lost at a restart. Here the
// profiles are a topic, and each task keeps its part of them in a local store.
//
// The key of a click is its session, the key of a profile is its user. A join needs equal keys, and
// equal numbers of partitions on both sides. So the clicks first get the user as key, and go
// through a repartition topic. Clicks of users without a profile are kept.
//
// The example needs the topics clicks, profiles and seen. clicks and profiles need equal numbers of
// partitions.
package main

import (
	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/cli"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

type (
	click   struct{ User, URL string }
	profile struct{ Country string }
	visit   struct{ URL, Country string }
)

var (
	clicks   = topology.NewTopic("clicks", serde.String(), serde.JSON[click]())
	profiles = topology.NewTopic("profiles", serde.String(), serde.JSON[profile]())
	seen     = topology.NewTopic("seen", serde.String(), serde.JSON[visit]())
)

func enrich() (*topology.Topology, error) {
	b := topology.New()
	known := b.Table("profiles", profiles, store.FiniteKeys(200_000))
	b.Stream(clicks).
		SelectKey(func(_ string, c click) string { return c.User }).
		Repartition("clicks-by-user").
		LeftJoinTable(known, func(c click, p *profile) visit {
			if p == nil {
				return visit{c.URL, "unknown"}
			}
			return visit{c.URL, p.Country}
		}).
		To(seen)
	return b.Build()
}

func main() {
	cli.Main(cli.Service{
		Topology: enrich,
		Config:   kolk.Config{Application: "enrich", Brokers: []string{"localhost:9092"}, StateDir: "state"},
	})
}
