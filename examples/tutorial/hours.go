package main

import (
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

type revenue struct {
	Orders int64 `json:"orders"`
	Cents  int64 `json:"cents"`
}

var hourly = topology.NewTopic("hourly", window.JSONKeySerde[string](), serde.JSON[revenue]())

func sumHours(s topology.Stream[string, order]) {
	s.GroupByKey(topology.AnyOrder()).
		Windowed(window.Tumbling(time.Hour)).
		Aggregate("hours", serde.JSON[revenue](), func(_ string, o order, r revenue) revenue {
			return revenue{r.Orders + 1, r.Cents + o.Cents}
		}).
		Final().
		To(hourly)
}
