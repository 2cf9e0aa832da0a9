package main

import "github.com/kolkstreams/kolk/topology"

func init() { newStrict = topology.NewStrict }
