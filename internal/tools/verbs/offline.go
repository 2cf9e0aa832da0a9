package verbs

import (
	"os"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/tools/setup"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/topology"
)

// offlineSettings is Settings for verbs that use neither the cluster nor its secrets.
func (e *Env) offlineSettings() (kolk.Config, error) {
	c := e.Config
	c.Logger = e.Log
	c, err := setup.LoadOffline(c, setup.Sources{Files: e.properties, Environ: os.Environ(), Flags: e.settings})
	if err != nil {
		return c, exitError{err, Usage}
	}
	return c, nil
}

// offline adds the topology, whose serdes have no schema registry.
func (e *Env) offline() (kolk.Config, *topology.Topology, error) {
	c, err := e.offlineSettings()
	if err != nil {
		return c, nil, err
	}
	top, err := e.Build(new(registry.Registry))
	return c, top, err
}
