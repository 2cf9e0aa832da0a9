package main

import "github.com/kolkstreams/kolk/examples/nexmark/joins"

func init() { register(joins.Queries) }
