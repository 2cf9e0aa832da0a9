package main

import "github.com/kolkstreams/kolk/examples/nexmark/windows"

func init() { register(windows.Queries) }
