package kolk

import (
	"fmt"
	"strings"

	"github.com/kolkstreams/kolk/internal/cluster"
)

// splitBrokers replaces Brokers by a list of bare addresses.
func (c *Config) splitBrokers(f *faults) {
	var all []string
	var wrong faults
	hasBare := false
	for i, list := range c.Brokers {
		addresses, err := c.addresses(list)
		switch {
		case strings.TrimSpace(list) == "":
			f.add("Brokers has an empty address; give host:port")
		case err != nil:
			wrong.add("Brokers[%d] %w", i, err)
		default:
			all, hasBare = append(all, addresses...), hasBare || addresses[0] == list
		}
	}
	c.Brokers = all
	if !hasBare {
		*f = append(*f, wrong...)
		return
	}
	// One good address has always been enough to start.
	for _, err := range wrong {
		c.Logger.Warn("an entry of Config.Brokers is not used", "error", err)
	}
}

func (c *Config) addresses(list string) ([]string, error) {
	addresses, demands, err := cluster.ParseBrokers(list)
	// The program's dialer may know other addresses, such as the path of a socket.
	if (err != nil || len(addresses) > 1 && !strings.ContainsAny(list, ":,")) && cluster.HasDialer(c.Kafka) {
		return []string{list}, nil
	}
	if err != nil || demands == 0 {
		return addresses, err
	}
	has, err := cluster.ProtocolOf(c.Kafka)
	if err != nil {
		return nil, fmt.Errorf("has the scheme %v, which cannot be checked: %w", demands, err)
	}
	if demands&^has != 0 {
		return nil, fmt.Errorf("has the scheme %v, but Config.Kafka only sets up %v; add kgo.DialTLS for SSL and "+
			"kgo.SASL for SASL, or use settings.Load; if your kgo.Dialer does TLS, leave the scheme out", demands, has)
	}
	return addresses, nil
}
