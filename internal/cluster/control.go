package cluster

import "github.com/kolkstreams/kolk/internal/cluster/control"

// Control returns how to reach the application's control topic.
func (c *Cluster) Control() control.Conn {
	return control.Conn{Application: c.Application, Options: c.Options("control"), Replicas: c.Internal.Replicas,
		Config: c.Internal.Config}
}
