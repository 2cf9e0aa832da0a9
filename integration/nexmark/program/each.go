package main

import "github.com/kolkstreams/kolk/examples/nexmark/each"

func init() { register(each.Queries) }
