package main

import "github.com/kolkstreams/kolk/topology"

func init() { newStrict, newUnordered = topology.NewStrict, topology.NewUnordered }
