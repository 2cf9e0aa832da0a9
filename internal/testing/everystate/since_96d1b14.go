package everystate

import "github.com/kolkstreams/kolk/topology"

// Builds against earlier releases leave this file out.

func init() { hotKeys = append(hotKeys, topology.HotKeys()) }
