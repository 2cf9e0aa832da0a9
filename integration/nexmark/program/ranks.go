package main

import "github.com/kolkstreams/kolk/examples/nexmark/ranks"

func init() { register(ranks.Queries) }
