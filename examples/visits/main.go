// Visits groups the clicks of a visitor into visits: how many pages does the visitor see, and how
// much does the visitor buy?
//
// The problem: nobody says when a visit ends. It is over if the visitor does not click for half an
// hour. So a visit may be a single click, or last a day. Such a window is a session. A late click
// may join two sessions to one, so the program needs a function that merges two visits.
//
// Robots never pause. MaxLength ends their sessions after twelve hours. Otherwise their state would
// grow, and their visits would never be sent.
//
// Final sends each visit once, when it is over, and deletes its state.
//
// The example needs the topics shop-clicks and visits.
package main

import (
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/cli"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

type (
	// click is a page view, and the purchase on the page if there was one.
	click struct {
		Page  string
		Cents int64
	}
	// visit is the sum of some clicks. Its key has the visitor, and the times of the first and the
	// last click.
	visit struct{ Pages, Cents int64 }
)

var (
	pauses = window.Sessions(30 * time.Minute).MaxLength(12 * time.Hour)

	clicks = topology.NewTopic("shop-clicks", serde.String(), serde.JSON[click]()) // by visitor
	visits = topology.NewTopic("visits", window.SessionKeySerde(serde.String()), serde.JSON[visit]())
)

func add(_ string, c click, v visit) visit { return visit{v.Pages + 1, v.Cents + c.Cents} }

// merge joins two visits to one.
func merge(_ string, earlier, later visit) visit {
	return visit{earlier.Pages + later.Pages, earlier.Cents + later.Cents}
}

func sessions() (*topology.Topology, error) {
	b := topology.New()
	b.Stream(clicks).
		GroupByKey(topology.AnyOrder()).
		Sessions(pauses).
		Aggregate("open-visits", serde.JSON[visit](), add, merge).
		Final().
		To(visits)
	return b.Build()
}

func main() {
	cli.Main(cli.Service{
		Topology: sessions,
		Config:   kolk.Config{Application: "visits", Brokers: []string{"localhost:9092"}, StateDir: "state"},
	})
}
