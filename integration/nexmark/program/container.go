package main

import "github.com/kolkstreams/kolk/internal/instance/container"

// With this file, the program fits its container like one that calls cli.Main.
func init() {
	container.LimitGo()
	workers = 0
}
