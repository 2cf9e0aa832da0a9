package main

import "github.com/kolkstreams/kolk/examples/nexmark/sets"

func init() { register(sets.Queries) }
