package rebalance

import (
	"testing"

	"github.com/kolkstreams/kolk/internal/testing/defaults"
)

func TestDefaultsOfEveryReleaseHold(t *testing.T) {
	balancer, err := NewBalancer(Config{Process: "required", SubTopologies: []SubTopology{{Topics: []string{"in"}}}})
	if err != nil {
		t.Fatal(err)
	}
	config := balancer.cfg
	config.SubTopologies = nil // has no default
	var list defaults.List
	list.AddFields("Config", config)
	list.Check(t)
}
