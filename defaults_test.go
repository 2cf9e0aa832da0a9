package kolk

import (
	"runtime/debug"
	"testing"

	"github.com/kolkstreams/kolk/internal/testing/cgrouptest"
	"github.com/kolkstreams/kolk/internal/testing/defaults"
)

func TestDefaultsOfTheLatestReleaseHold(t *testing.T) {
	top, err := counting().Build()
	if err != nil {
		t.Fatal(err)
	}
	filled := func(c Config) Config {
		c.Application, c.Brokers, c.StateDir = "required", []string{"localhost:9092"}, "required"
		app, err := New(top, c)
		if err != nil {
			t.Fatal(err)
		}
		return app.config
	}
	var list defaults.List
	cgrouptest.Enter(t, 0, 0)
	list.AddFields("Config", filled(Config{}))
	list.AddFields("with AtLeastOnce, Config", filled(Config{Guarantee: AtLeastOnce}))
	list.Add("with an InstanceID, Config.SessionTimeout", filled(Config{InstanceID: "a"}).SessionTimeout)

	debug.SetMemoryLimit(4 << 30)
	list.Add("with a GOMEMLIMIT of 4 GiB, Config.Memory", filled(Config{}).Memory)

	cgrouptest.Enter(t, 256<<20, 4)
	contained := filled(Config{})
	list.Add("in a container with 256 MiB and 4 CPUs, Config.Memory", contained.Memory)
	list.Add("in a container with 256 MiB and 4 CPUs, Config.Workers", contained.Workers)
	list.Check(t, "kolk")
}
