package main

import "github.com/kolkstreams/kolk/examples/nexmark/reports"

func init() { register(reports.Queries) }
