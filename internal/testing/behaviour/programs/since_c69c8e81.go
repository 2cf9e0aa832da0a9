//go:build scenarios

package programs

import "github.com/kolkstreams/kolk/topology"

func init() { order = (*topology.Builder).Ordered }
