package kafka

import (
	"cmp"
	"fmt"
	"slices"
)

// ProxiedSeeds returns the addresses of Config.Proxy. A client that starts with them sends all its
// requests through the proxy. Clients of Seeds, and the brokers themselves, connect directly.
func (c *Cluster) ProxiedSeeds() []string { return slices.Clone(c.proxied) }

// startProxies puts a proxy in front of each port, if the configuration has one.
func (c *Cluster) startProxies(cfg Config, ports []int) error {
	if cfg.Proxy == nil {
		return nil
	}
	for _, port := range ports {
		addr, err := cfg.Proxy(fmt.Sprintf("127.0.0.1:%d", port))
		if err != nil {
			return err
		}
		c.proxied = append(c.proxied, addr)
	}
	return nil
}

// addProxied adds a listener that advertises a proxy to a node's properties.
func addProxied(props map[string]string, port int, proxy string) {
	const protocols = "listener.security.protocol.map"
	props["listeners"] += fmt.Sprintf(",PROXIED://127.0.0.1:%d", port)
	props["advertised.listeners"] += ",PROXIED://" + proxy
	props[protocols] = cmp.Or(props[protocols], "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT") + ",PROXIED:PLAINTEXT"
}
