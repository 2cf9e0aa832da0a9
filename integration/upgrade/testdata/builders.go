package everystate

import (
	"time"

	"github.com/kolkstreams/kolk/topology"
)

// The latest release is compiled with this file in place of internal/testing/everystate/builders.go.

func Unordered() *topology.Builder { return topology.New() }

func Ordered(time.Duration) *topology.Builder {
	b := topology.New()
	b.Ordered()
	return b
}

func (p *program) timed(t topology.Topic[string, string]) topology.Topic[string, string] { return t }
