package kolk

import (
	"github.com/kolkstreams/kolk/internal/instance"
	"github.com/kolkstreams/kolk/internal/instance/failover"
	"github.com/kolkstreams/kolk/internal/instance/serve"
)

// failoverOf returns nil unless standbys may remove dead owners; package failover has the reasons.
// The routes are only for the built-in server. Call stop before that closes.
func failoverOf(c *Config) (_ *instance.Failover, routes []serve.Route, stop func()) {
	if c.Guarantee != ExactlyOnce || c.Standbys == 0 || c.HTTP.Listen == "" {
		return nil, nil, func() {}
	}
	f := &instance.Failover{Beacon: failover.NewBeacon(), Client: serve.NewClient(serve.Config(c.HTTP))}
	return f, []serve.Route{{Pattern: "GET " + failover.Path, Handler: f.Beacon, Added: true}}, func() {
		f.Beacon.Close()
		if c.HTTP.Transport == nil { // a user's transport may serve other clients too
			f.Client.Close()
		}
	}
}
