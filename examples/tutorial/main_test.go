package main

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

func TestHourSurvivesALostDisk(t *testing.T) {
	top, err := build()
	if err != nil {
		t.Fatal(err)
	}
	d := topologytest.New(t, top, topologytest.Partitions(4))
	in, out := d.Input(orders), d.Output(hourly)
	nine := time.Date(2020, 3, 1, 9, 0, 0, 0, time.UTC)

	d.Input(shops).Send("dock", shop{"Delft", nine.Add(-time.Hour)})
	d.Input(shops).Send("mill", shop{"Delft", nine.Add(-time.Hour)})
	in.Send("a", order{"dock", 300, nine})
	d.Restart() // state comes back from the changelogs
	in.Send("b", order{"mill", 500, nine.Add(time.Minute)})
	out.None()

	d.End() // closes the hour
	out.Next(window.Of("Delft", nine, nine.Add(time.Hour)), revenue{2, 800})
}
