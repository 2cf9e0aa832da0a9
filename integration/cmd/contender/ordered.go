package main

import "github.com/kolkstreams/kolk/topology"

func init() { setOrdered = (*topology.Builder).Ordered }
